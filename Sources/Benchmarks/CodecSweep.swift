// Measures the speed and the error of one codec at one size, and the memory bandwidth for comparison. The main thread
// creates a sweep, and one pinned worker runs it.

package import Compression
import Glibc
import Kernels
package import Measurement
package import Platform

/// The vectors that all codecs of a run share, in memory of the worker that measures.
package final class CodecArena: Sendable {
    /// The number of places in the input where timed vectors start, `windowStep` elements apart.
    /// If every call encoded the same vector, the processor would learn to predict its branches.
    static let windows = 16
    static let windowStep = 64

    let input: PageBuffer<Float>
    let target: PageBuffer<Float>
    let other: PageBuffer<Float>

    /// Allocates vectors of up to `count` elements. Call it on the worker, so that they lie on its memory node.
    package init(count: Int, input source: CodecInput, seed: UInt64) throws(InputError) {
        input = try PageBuffer(count: count + Self.windows * Self.windowStep, hugePages: true)
        target = try PageBuffer(count: count, hugePages: true)
        other = try PageBuffer(count: count, hugePages: true)
        unsafe source.fill(input.pointer, count: input.count, seed: seed)
    }
}

/// Measures one codec at one size.
package struct CodecSweep: Sendable {
    let configuration: CodecConfiguration
    /// The number of elements of a vector.
    let count: Int
    let seed: UInt64
    /// The number of timed rounds. Nil means as many as take a quarter of a second, but at least 5 and at most 5,000.
    let rounds: Int?
    let warmups: Int
    /// The number of independent encodings from which errors are estimated. It must be even.
    let draws: Int
    let isChecked: Bool

    package init(
        configuration: CodecConfiguration, count: Int, seed: UInt64, rounds: Int?, warmups: Int, draws: Int,
        isChecked: Bool
    ) {
        (self.configuration, self.count, self.seed) = (configuration, count, seed)
        (self.rounds, self.warmups, self.draws, self.isChecked) = (rounds, warmups, draws, isChecked)
    }

    package struct Outcome: Sendable {
        package let configuration: CodecConfiguration
        /// The codec's name with all its settings, defaults included.
        package let name: String
        package let isUnbiased: Bool
        /// The number of elements of the vector.
        package let count: Int
        package let draws: Int
        package let speed: Speed
        package let accuracy: Accuracy
        /// The number of inconsistent results that `check` found; nil if it did not run.
        package let wrong: Int?
    }

    /// Times of one call of each operation.
    package struct Speed: Sendable {
        package let encode: Samples
        package let decode: Samples
        package let decodeAdd: Samples
        package let copy: Samples
        package let copyPastCaches: Samples
        package let read: Samples
    }

    /// The codec's error and message size, from all draws.
    package struct Accuracy: Sendable {
        /// The mean size of a message.
        package let encodedBytes: Double
        /// |y|^2.
        package let squaredNorm: Double
        /// Estimate of E|Q(y) - y|^2.
        package let squaredError: EstimatedConstant
        /// Estimate of |E Q(y) - y|^2: the inner product of the errors of two draws, averaged over pairs of draws. The
        /// estimate is unbiased, because the two errors are independent.
        package let squaredBias: EstimatedConstant
        /// The codec's own bound on E|Q(y) - y|^2.
        package let bound: Double?
    }

    package func run(on arena: CodecArena) throws -> Outcome {
        let codec = try configuration.makeCodec(count: count)
        let message = try PageBuffer<UInt8>(count: codec.maximumEncodedBytes, hugePages: true)
        let speed = try unsafe measureSpeed(codec, arena, message: message.pointer)
        let accuracy = try unsafe measureAccuracy(codec, arena, message: message.pointer)
        let wrong = isChecked ? try unsafe check(arena, message: message.pointer) : nil
        return Outcome(
            configuration: configuration, name: codec.name, isUnbiased: codec.isUnbiased, count: count, draws: draws,
            speed: speed, accuracy: accuracy, wrong: wrong)
    }

    // MARK: Speed

    private func measureSpeed(_ codec: any Codec, _ arena: CodecArena, message: UnsafeMutablePointer<UInt8>) throws
        -> Speed
    {
        func window(_ call: Int) -> UnsafePointer<Float> {
            unsafe UnsafePointer(arena.input.pointer) + CodecArena.windowStep * (call % CodecArena.windows)
        }
        let count = count
        let target = unsafe arena.target.pointer
        var length = 0
        var total: Float = 0
        let seconds = try time([
            { call in
                length = try unsafe codec.encode(window(call), step: UInt64(call), seed: seed, into: message)
            },
            { _ in try unsafe codec.decode(message, length, into: target) },
            { _ in try unsafe codec.decode(message, length, adding: 1, to: target) },
            { call in unsafe UnsafeMutableRawPointer(target).copyMemory(from: window(call), byteCount: 4 * count) },
            { call in unsafe copyPastCaches(into: target, from: window(call), count: count) },
            { call in unsafe total += sum(window(call), count: count) },
        ])
        // Without a use of `total`, the compiler would remove the reads.
        unsafe target[0] = total
        return Speed(
            encode: seconds[0], decode: seconds[1], decodeAdd: seconds[2], copy: seconds[3],
            copyPastCaches: seconds[4], read: seconds[5])
    }

    /// The times of one call of each operation. The operations take turns. Each call gets its number as an argument.
    private func time(_ operations: [(Int) throws -> Void]) throws -> [Samples] {
        // A sample times a batch of calls that take at least 20 microseconds, so that the cost of reading the clock is
        // negligible.
        var batches = [Int](repeating: 1, count: operations.count)
        for (k, operation) in operations.enumerated() {
            for call in 0..<warmups { try operation(call) }
            let start = monotonicNanoseconds()
            try operation(0)
            batches[k] = Int(20_000 / max(1, monotonicNanoseconds() - start)) + 1
        }
        var seconds = [[Double]](repeating: [], count: operations.count)
        let begin = monotonicNanoseconds()
        var round = 0
        while round < rounds ?? 5_000 {
            if rounds == nil && round >= 5 && monotonicNanoseconds() - begin > 250_000_000 { break }
            for (k, operation) in operations.enumerated() {
                let start = monotonicNanoseconds()
                for call in 0..<batches[k] { try operation(round &* batches[k] &+ call) }
                seconds[k].append(Double(monotonicNanoseconds() - start) / 1e9 / Double(batches[k]))
            }
            round += 1
        }
        return seconds.map(Samples.init)
    }

    // MARK: Accuracy

    private func measureAccuracy(_ codec: any Codec, _ arena: CodecArena, message: UnsafeMutablePointer<UInt8>) throws
        -> Accuracy
    {
        let input = unsafe UnsafePointer(arena.input.pointer)
        var lengths = 0
        func draw(_ step: Int, into target: UnsafeMutablePointer<Float>) throws {
            let length = try unsafe codec.encode(input, step: UInt64(step), seed: seed, into: message)
            try unsafe codec.decode(message, length, into: target)
            lengths += length
        }
        var squaredNorm = 0.0
        for i in 0..<count { unsafe squaredNorm += Double(input[i]) * Double(input[i]) }
        var errors: [Double] = []
        var products: [Double] = []
        let (first, second) = unsafe (arena.target.pointer, arena.other.pointer)
        for step in stride(from: 0, to: draws, by: 2) {
            try unsafe draw(step, into: first)
            try unsafe draw(step + 1, into: second)
            var (ofFirst, ofSecond, product) = (0.0, 0.0, 0.0)
            for i in 0..<count {
                let a = unsafe Double(first[i]) - Double(input[i])
                let b = unsafe Double(second[i]) - Double(input[i])
                ofFirst += a * a
                ofSecond += b * b
                product += a * b
            }
            errors += [ofFirst, ofSecond]
            products.append(product)
        }
        return Accuracy(
            encodedBytes: Double(lengths) / Double(draws), squaredNorm: squaredNorm,
            squaredError: EstimatedConstant(meanOf: errors),
            squaredBias: EstimatedConstant(meanOf: products),
            bound: unsafe codec.errorBound(for: Span(_unsafeStart: input, count: count)))
    }

    /// Counts the results that contradict each other. They do if
    /// - two instances encode the same vector with the same draw, and the messages differ in size or in decoded values,
    /// - `decode(_:adding:to:)` differs from decoding and then adding, or
    /// - a message does not have the size that the codec states.
    ///
    /// It uses new instances, because a codec may remember vectors that it encoded before.
    private func check(_ arena: CodecArena, message: UnsafeMutablePointer<UInt8>) throws -> Int {
        let (codec, twin) = (try configuration.makeCodec(count: count), try configuration.makeCodec(count: count))
        let input = unsafe UnsafePointer(arena.input.pointer)
        let (decoded, other) = unsafe (arena.target.pointer, arena.other.pointer)
        let length = try unsafe codec.encode(input, step: 0, seed: seed, into: message)
        try unsafe codec.decode(message, length, into: decoded)
        let again = try unsafe twin.encode(input, step: 0, seed: seed, into: message)
        try unsafe codec.decode(message, again, into: other)
        var wrong = again != length || codec.hasFixedSize && length != codec.maximumEncodedBytes ? 1 : 0
        for i in 0..<count where unsafe decoded[i].bitPattern != other[i].bitPattern { wrong += 1 }

        let scale: Float = -0.75
        unsafe other.update(from: input, count: count)
        try unsafe codec.decode(message, again, adding: scale, to: other)
        for i in 0..<count {
            let product = unsafe scale * decoded[i]
            let sum = unsafe input[i] + product
            // Allows for a fused multiply-add, which does not round the product.
            let slack = (abs(product) + abs(sum)) * .ulpOfOne + .leastNormalMagnitude
            let isAdded = unsafe abs(other[i] - sum) <= slack
            if !isAdded { wrong += 1 }
        }
        return wrong
    }
}

/// The codec's methods with pointers in place of spans. The sizes are those of the codec.
extension Codec {
    fileprivate func encode(
        _ vector: UnsafePointer<Float>, step: UInt64, seed: UInt64, into message: UnsafeMutablePointer<UInt8>
    ) throws(CodecError) -> Int {
        var bytes = unsafe MutableRawSpan(_unsafeStart: message, byteCount: maximumEncodedBytes)
        return try unsafe encode(
            Span(_unsafeStart: vector, count: count), draw: CodecDraw(seed: seed, step: step), into: &bytes)
    }

    fileprivate func decode(_ message: UnsafePointer<UInt8>, _ length: Int, into target: UnsafeMutablePointer<Float>)
        throws(CodecError)
    {
        var vector = unsafe MutableSpan(_unsafeStart: target, count: count)
        try unsafe decode(RawSpan(_unsafeStart: message, byteCount: length), into: &vector)
    }

    fileprivate func decode(
        _ message: UnsafePointer<UInt8>, _ length: Int, adding scale: Float, to target: UnsafeMutablePointer<Float>
    ) throws(CodecError) {
        var vector = unsafe MutableSpan(_unsafeStart: target, count: count)
        try unsafe decode(RawSpan(_unsafeStart: message, byteCount: length), adding: scale, to: &vector)
    }
}
