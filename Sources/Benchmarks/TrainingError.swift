// Measures the error of codecs as training uses them, for `relaxed bench codecs`. The main thread uses this code.

internal import Collectives
package import Compression
package import Datasets
internal import Platform

/// Measures a codec's error in the first step of `ec-sgd` with its default collective. The tensors, joined into one
/// vector, serve as every worker's gradient.
///
/// Training cuts that vector into one chunk per worker, regardless of the layers. Every worker encodes every chunk. The
/// decoded chunks are averaged, and the average is encoded once more. A real exchange would hold 16 copies of the
/// vector, so this class processes one chunk at a time.
package final class TrainingError {
    private let file: Checkpoint
    private let tensors: [(tensor: StoredTensor, range: Range<Int>)]
    private let chunks: [Range<Int>]
    private let seed: UInt64
    private let input: PageBuffer<Float>
    private let output: PageBuffer<Float>

    /// The largest number of floats that are encoded at once.
    package static func longestPart(of tensors: [StoredTensor], workers: Int) -> Int {
        tensors.reduce(tensors.reduce(0) { $0 + $1.count } / workers + 1) { max($0, $1.count) }
    }

    /// The tensors must be finite.
    package init(_ tensors: [StoredTensor], of file: Checkpoint, workers: Int, seed: UInt64) throws {
        let longest = Self.longestPart(of: tensors, workers: workers)
        input = try PageBuffer(count: longest)
        output = try PageBuffer(count: longest)
        var total = 0
        self.tensors = tensors.map {
            total += $0.count
            return ($0, total - $0.count..<total)
        }
        chunks = (0..<workers).map { total * $0 / workers..<total * ($0 + 1) / workers }
        self.file = file
        self.seed = seed
    }

    /// Returns |step - y|^2 / |y|^2, where y is the exact gradient and `step` the result of the compressed exchange.
    /// Throws if the codec refuses the length or the values of a chunk.
    package func relativeError(of configuration: CodecConfiguration) throws -> Double {
        let isLayered = try tensors.contains { try configuration.layered([$0.tensor.shape]) != nil }
        var error = 0.0
        var norm = 0.0
        for (site, range) in (isLayered ? tensors.map(\.range) : chunks).enumerated() where !range.isEmpty {
            try load(range)
            if isLayered {
                try passLayer(tensors[site].tensor, configuration)
            } else {
                try passChunk(site, configuration)
            }
            for i in 0..<range.count {
                let exact = unsafe Double(input.pointer[i])
                let found = unsafe Double(output.pointer[i])
                error += (found - exact) * (found - exact)
                norm += exact * exact
            }
        }
        // Report a tiny error as 0: even with a lossless codec, averaging causes rounding errors.
        return error <= 1e-13 * norm ? 0 : error / norm
    }

    private func load(_ range: Range<Int>) throws {
        for (tensor, own) in tensors where own.overlaps(range) {
            var values = unsafe MutableSpan(_unsafeStart: output.pointer, count: tensor.count)
            if let fault = try file.file(of: tensor).convert(tensor, into: &values) { throw fault }
            let part = own.clamped(to: range)
            unsafe (input.pointer + (part.lowerBound - range.lowerBound)).update(
                from: output.pointer + (part.lowerBound - own.lowerBound), count: part.count)
        }
    }

    /// Encodes and decodes one tensor with a codec that compresses layer by layer, such as PowerSGD. With these codecs,
    /// workers sum the encoded form directly, so the tensor is encoded only once. If the codec does not compress this
    /// tensor, it is copied unchanged.
    private func passLayer(_ tensor: StoredTensor, _ configuration: CodecConfiguration) throws {
        guard let codec = try configuration.layered([tensor.shape])?.makeCodec(count: tensor.count) else {
            return unsafe output.pointer.update(from: input.pointer, count: tensor.count)
        }
        let message = try PageBuffer<UInt8>(count: codec.maximumEncodedBytes)
        let length = try encode(input, by: codec, CodecDraw(seed: seed, step: 0), into: message)
        try unsafe codec.decode(message.pointer, length, into: output.pointer)
    }

    private func passChunk(_ site: Int, _ configuration: CodecConfiguration) throws {
        let workers = chunks.count
        let count = chunks[site].count
        var codec = try configuration.makeCodec(count: count)
        let message = try PageBuffer<UInt8>(count: codec.maximumEncodedBytes)
        unsafe output.pointer.update(repeating: 0, count: count)
        for rank in 0..<workers {
            let draw = CompressedAverage.draw(seed: seed, rank: rank, site: site, step: 0)
            let length = try encode(input, by: codec, draw, into: message)
            try unsafe codec.decode(message.pointer, length, adding: 1 / Float(workers), to: output.pointer)
            if codec.hasMemory { codec = try configuration.makeCodec(count: count) }
        }
        let draw = CompressedAverage.draw(seed: seed, rank: site, site: workers, step: 0)
        try unsafe codec.decode(message.pointer, encode(output, by: codec, draw, into: message), into: output.pointer)
    }

    private func encode(
        _ vector: borrowing PageBuffer<Float>, by codec: any Codec, _ draw: CodecDraw,
        into message: borrowing PageBuffer<UInt8>
    ) throws -> Int {
        var bytes = unsafe MutableRawSpan(_unsafeStart: message.pointer, byteCount: message.count)
        return try unsafe codec.encode(Span(_unsafeStart: vector.pointer, count: codec.count), draw: draw, into: &bytes)
    }
}
