// Measures the speed of a codec for the advice.

public import Compression
internal import Kernels
internal import Measurement
public import Platform

/// The measured speed of a codec on this machine, with its standard error.
@_documentation(visibility: internal)
public struct CodingTime: Sendable, Equatable {
    /// The mean of the seconds to encode and to decode a megabyte of floats (10^6 bytes, 4 per float).
    public let secondsPerMegabyte: Double
    public let standardError: Double
}

extension CodecConfiguration {
    /// Measures the mean of the seconds to encode and to decode a megabyte of floats (10^6 bytes, 4 per float).
    public func measuredSecondsPerMegabyte(elements: Int) throws(InputError) -> Double {
        try measuredCodingTime(elements: elements).secondsPerMegabyte
    }

    /// Measures the time to encode and decode vectors of normally distributed numbers.
    ///
    /// The vectors have `elements` numbers, at most 2^18. Short trials are run in groups, and the result is the mean of
    /// each group's fastest trial. The fastest is used because other programs can only slow a trial down.
    public func measuredCodingTime(elements: Int) throws(InputError) -> CodingTime {
        try codingTime(elements: elements) { monotonicNanoseconds() }
    }

    /// The most floats that a trial encodes at once.
    private static let longestTrial = 1 << 18

    /// Measures the coding time as it is in training with N `workers`.
    ///
    /// There, a worker encodes its vector in N chunks, and a biased codec has error feedback. The chunks and residuals
    /// of a large model come from memory, which can take longer than the arithmetic. So the trials take turns on up to
    /// 32 vectors, which exceed the caches.
    package func codingTime(parameters: Int, workers: Int, now: () -> UInt64) throws(InputError) -> CodingTime {
        let count = min(max(1, parameters / workers), Self.longestTrial)
        return try codingTime(
            elements: count, vectors: min(max(1, parameters / count), 32),
            hasFeedback: !makeCodec(count: count).isUnbiased, now: now)
    }

    /// Measures the coding time with the clock `now`, which returns nanoseconds. Tests pass a fake clock.
    package func codingTime(
        elements: Int, vectors: Int = 1, hasFeedback: Bool = false, now: () -> UInt64
    ) throws(InputError) -> CodingTime {
        let groups = 8
        let tries = 5
        let count = min(elements, Self.longestTrial)
        let codec = try makeCodec(count: count)
        var stream = RandomStream(seed: 1, for: .theory, rank: 5)
        let numbers = (0..<count).map { _ in Float(stream.nextNormal()) }
        let chunks = try (0..<vectors).map { index throws(InputError) in
            // Equal chunks would let the processor learn the codec's branches.
            let start = count * index / vectors
            return try TimedChunk(Array(numbers[start...] + numbers[..<start]), codec, hasFeedback: hasFeedback)
        }
        // A trial encodes a short vector several times, so that it lasts long enough to be timed.
        let repeats = max(1, (1 << 16) / count)
        var fastest: [Double] = []
        do throws(CodecError) {
            for chunk in chunks { try chunk.code(CodecDraw(seed: 1)) }
            var next = 0
            // The first group is a warm-up.
            for group in 0...groups {
                var least = Double.infinity
                for step in 0..<tries {
                    let draw = CodecDraw(seed: 1, step: UInt64(group * tries + step))
                    let begin = now()
                    for _ in 0..<repeats {
                        try chunks[next].code(draw)
                        next = (next + 1) % vectors
                    }
                    least = min(least, Double(now() - begin) / 1e9)
                }
                if group > 0 { fastest.append(least / Double(2 * repeats) / (Double(4 * count) / 1e6)) }
            }
        } catch {
            throw InputError(
                at: "\(Setting.codec) \(self)", found: "\(error)",
                expected: "a codec that can encode normally distributed numbers")
        }
        let time = EstimatedConstant(meanOf: fastest)
        return CodingTime(secondsPerMegabyte: time.value, standardError: time.standardError)
    }
}

/// A vector with its own message, residual and result.
private final class TimedChunk {
    private let vector: [Float]
    private let codec: any Codec
    private let feedback: ErrorFeedback?
    private var message: [UInt8]
    private var decoded: [Float]

    init(_ vector: [Float], _ codec: any Codec, hasFeedback: Bool) throws(InputError) {
        self.vector = vector
        self.codec = codec
        feedback = hasFeedback ? try ErrorFeedback(codec) : nil
        message = [UInt8](repeating: 0, count: codec.maximumEncodedBytes)
        decoded = vector
    }

    /// Encodes the vector, and decodes its message.
    func code(_ draw: CodecDraw) throws(CodecError) {
        let length = try encode(vector, draw, into: &message)
        try decode(message, length: length, into: &decoded)
    }

    private func encode(_ vector: [Float], _ draw: CodecDraw, into bytes: inout [UInt8]) throws(CodecError) -> Int {
        var space = bytes.mutableSpan
        var raw = unsafe space.mutableBytes
        if let feedback { return try feedback.encode(vector.span, draw: draw, into: &raw) }
        return try codec.encode(vector.span, draw: draw, into: &raw)
    }

    private func decode(_ bytes: [UInt8], length: Int, into vector: inout [Float]) throws(CodecError) {
        var target = vector.mutableSpan
        try unsafe codec.decode(bytes.span.bytes.extracting(first: length), into: &target)
    }
}
