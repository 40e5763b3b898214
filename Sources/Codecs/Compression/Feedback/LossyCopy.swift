// Measures the compression error of a codec. Only one thread may use an instance.

package import Platform

/// Encodes and decodes vectors, to measure the codec's error.
package struct LossyCopy {
    let codec: any Codec

    init(_ codec: any Codec) { self.codec = codec }

    package init(_ configuration: CodecConfiguration, count: Int) throws(InputError) {
        codec = try configuration.makeCodec(count: count)
    }

    /// The compression error v - Q(v) of a vector v. All elements are infinite if v is too large for the codec.
    package func loss(of vector: [Float], seed: UInt64, step: Int) -> [Float] {
        var bytes = [UInt8](repeating: 0, count: codec.maximumEncodedBytes)
        var difference = vector
        do throws(CodecError) {
            var space = bytes.mutableSpan
            var raw = unsafe space.mutableBytes
            let length = try codec.encode(vector.span, draw: CodecDraw(seed: seed, step: UInt64(step)), into: &raw)
            var differenceSpan = difference.mutableSpan
            try unsafe codec.decode(bytes.span.bytes.extracting(first: length), adding: -1, to: &differenceSpan)
        } catch {
            return vector.map { _ in .infinity }
        }
        return difference
    }
}
