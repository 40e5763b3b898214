// Lets a codec use the layers of a model. Only one thread at a time uses an instance.

public import Platform

/// A codec that treats the tensors of a model one by one, such as PowerSGD.
public protocol LayeredCodec: Codec {
    /// The codec with the same settings for a vector that consists of row-major tensors with these shapes, one after
    /// the other. Nil if the shapes make no difference.
    func layered(_ shapes: [[Int]]) throws(InputError) -> (any Codec)?
}

extension CodecConfiguration {
    /// Returns a configuration whose codecs compress a model with these tensor shapes layer by layer; nil if the shapes
    /// make no difference.
    package func layered(_ shapes: [[Int]]) throws(InputError) -> CodecConfiguration? {
        let modelCount = shapes.reduce(0) { $0 + $1.reduce(1, *) }
        let supportsLayers = (try? makeCodec(count: 1)) is any LayeredCodec
        guard supportsLayers else { return nil }
        let layeredCodec = try (makeCodec(count: modelCount) as? any LayeredCodec)?.layered(shapes)
        guard layeredCodec != nil else { return nil }
        var layered = CodecConfiguration(description) { count throws(InputError) in
            let codec = try makeCodec(count: count)
            // The shapes describe only a vector of the whole model.
            guard count == modelCount else { return codec }
            return try (codec as? any LayeredCodec)?.layered(shapes) ?? codec
        }
        layered.isLayered = true
        layered.declaredSecondsPerMegabyte = declaredSecondsPerMegabyte
        return layered
    }
}
