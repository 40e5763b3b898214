// Lets a codec use the shape of a tensor. Only one thread at a time uses an instance.

package import Platform

/// A codec whose result depends on how the elements are arranged.
protocol ShapedCodec: Codec {
    /// The codec with the same settings for a row-major tensor of `count` elements in this shape. Its `name` must be
    /// enough to decode its messages.
    func shaped(_ shape: [Int]) throws(InputError) -> any Codec
}

extension CodecConfiguration {
    /// Returns a new instance for row-major tensors of this shape. Throws `InputError` if the settings do not suit it.
    package func makeCodec(shape: [Int]) throws(InputError) -> any Codec {
        let codec = try makeCodec(count: shape.reduce(1) { $0.multiplied(by: $1) })
        return try (codec as? any ShapedCodec)?.shaped(shape) ?? codec
    }
}
