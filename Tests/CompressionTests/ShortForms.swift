// Short forms that only these tests need.

import Compression
import Platform

extension TensorContainer {
    /// A container of one row-major tensor. Throws like `ContainerWriter.append`.
    static func encode(
        _ values: Span<Float>, shape: [Int], codec: CodecConfiguration, draw: CodecDraw
    ) throws -> [UInt8] {
        var writer = try ContainerWriter(tensorCount: 1, to: [UInt8]())
        try writer.append(values, name: "tensor", type: "F32", shape: shape, codec: codec, draw: draw)
        return try writer.finish()
    }

    /// The shape and the row-major values of a container with one tensor of floats.
    static func decode(_ bytes: RawSpan, name: String, of kinds: [CodecKind] = CodecKind.builtIn)
        throws(InputError) -> (shape: [Int], values: [Float])
    {
        let container = try TensorContainer(parsing: bytes, name: name)
        let entry = try container.onlyEntry()
        if entry.count == 0 { return (entry.shape, []) }
        var estimate = MemoryEstimate()
        estimate.add(4, times: entry.count)
        try estimate.requireFit(at: name, "a tensor in the shape \(entry.shape)")
        var values = [Float](repeating: 0, count: entry.count)
        var span = values.mutableSpan
        try container.decode(entry, from: bytes, into: &span, of: kinds)
        return (entry.shape, values)
    }
}
