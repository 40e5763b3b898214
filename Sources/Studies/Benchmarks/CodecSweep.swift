// Measures the speed and the error of one codec at one size, and the memory bandwidth for comparison. The main thread
// creates a sweep, and all workers run it at once.

package import Compression
import Glibc
import Kernels
package import Measurement
import Platform
import Training

/// Measures one codec at one size.
package struct CodecSweep: Sendable {
    let configuration: CodecConfiguration
    /// The shape of the tensor; a vector has one extent.
    let shape: [Int]
    /// The number of elements.
    let count: Int
    let seed: UInt64
    let effort: CodecEffort
    /// After this request, the sweep throws `CancellationError`.
    var stop = StopRequest()
    /// The clock of the benchmark's time limit. It may pause while errors are measured.
    var limitClock = LimitClock()

    package init(configuration: CodecConfiguration, shape: [Int], seed: UInt64, effort: CodecEffort) {
        self.configuration = configuration
        self.shape = shape
        self.seed = seed
        self.effort = effort
        count = shape.reduce(1, *)
    }

    /// The speed and the accuracy that a sweep has measured.
    package struct Outcome: Sendable {
        package let configuration: CodecConfiguration
        /// The codec's name with all its settings, defaults included.
        package let name: String
        package let isUnbiased: Bool
        /// The number of elements of the vector.
        package let count: Int
        /// The number of workers that were timed at once.
        package let workers: Int
        /// The number of encodings from which `accuracy` was estimated.
        package let draws: Int
        package private(set) var speed: Speed
        package let accuracy: Accuracy
        /// The number of inconsistent results that `check` found; nil if it did not run.
        package let wrong: Int?
        /// The median time to encode and to decode, for each round.
        package private(set) var roundSeconds: [(encode: Double, decode: Double)] = []
        private(set) var rounds: [Times] = []

        /// Adds the times of a round. `speed` then covers all rounds that were added.
        mutating func add(_ measured: Times, on machine: BenchMachine) {
            // `machine` returns the times unchanged, unless a test prescribes them.
            let times = measured.enumerated().map { operation, seconds in
                machine.seconds(
                    seconds, of: "\(configuration)", bytes: 4 * count, round: rounds.count, operation: operation)
            }
            let roundSpeed = Speed(times)
            rounds.append(times)
            roundSeconds.append((roundSpeed.encode.p50Seconds, roundSpeed.decode.p50Seconds))
            speed = Speed(times.indices.map { operation in rounds.flatMap { $0[operation] } })
        }

        /// The mean of |Q(y) - y|^2 / |y|^2 over the draws. An error of 0 gives 0, even for a vector of zeros.
        package var relativeError: Double {
            accuracy.squaredError.value == 0 ? 0 : accuracy.squaredError.value / accuracy.squaredNorm
        }
    }

    /// For each operation of `Speed`, in the order of its properties: the seconds per call in each sample.
    typealias Times = [[Double]]

    /// For each operation, the time until all workers have finished one call. The last three use no codec: they
    /// show the speed of memory, with memcpy, a non-temporal copy and a sum.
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
        /// |y|^2, the squared norm of the input vector y.
        package let squaredNorm: Double
        /// An estimate of the mean squared error E|Q(y) - y|^2, where Q(y) is the input y after encoding and decoding.
        package let squaredError: EstimatedConstant
        /// Estimate of |E Q(y) - y|^2: the inner product of the errors of two draws, averaged over pairs of draws. The
        /// estimate is unbiased, because the two errors are independent.
        package let squaredBias: EstimatedConstant
        /// The codec's own bound on E|Q(y) - y|^2; nil if it has none, or if it was not computed.
        package let bound: Double?
    }

    /// Every worker times the codec. With `findsErrors`, worker 0 then measures its errors. The outcome is nil
    /// otherwise.
    func run(on arena: CodecArena, rank: Int, in lockstep: Lockstep, findsErrors: Bool) throws -> (Times, Outcome?) {
        var codec: (any Codec)?
        var message: Message?
        // The time is unused. A step of `lockstep` makes all workers throw if one does.
        try lockstep.time(rank: rank) {
            codec = try configuration.makeCodec(shape: shape)
            message = try Message(byteCount: codec!.maximumEncodedBytes)
        }
        defer { withExtendedLifetime(message) {} }
        let name = codec!.name
        let isUnbiased = codec!.isUnbiased
        let bytes = unsafe message!.buffer.pointer
        let times = try unsafe measureSpeed(codec!, arena, message: bytes, rank: rank, in: lockstep)
        guard rank == 0, findsErrors else { return (times, nil) }
        // `take()` hands the codec over, so that its buffers are freed before `check` creates more codec instances.
        let (accuracy, draws) = try limitClock.measuringErrors {
            try unsafe measureAccuracy(codec.take()!, arena, message: bytes)
        }
        let wrong = effort.isChecked ? try unsafe check(arena, message: bytes) : nil
        let outcome = Outcome(
            configuration: configuration, name: name, isUnbiased: isUnbiased, count: count, workers: lockstep.count,
            draws: draws, speed: Speed(times), accuracy: accuracy, wrong: wrong)
        return (times, outcome)
    }

    // MARK: Speed

    private func measureSpeed(
        _ codec: any Codec, _ arena: CodecArena, message: UnsafeMutablePointer<UInt8>, rank: Int, in lockstep: Lockstep
    ) throws -> Times {
        let count = count
        let seed = seed
        let input = unsafe UnsafePointer(arena.input.pointer)
        let target = unsafe arena.target.pointer
        func shiftedInput(_ call: Int) -> UnsafePointer<Float> {
            unsafe input + CodecArena.offsetStep * (call % CodecArena.offsetCount)
        }
        // The decoders read the last message that the encoder has written.
        var messageLength = 0
        // Each operation has its own loop, and uses only constants in it. On a short vector, a call through a closure
        // would add a fifth to the time.
        let operations: [(Range<Int>) throws -> Void] = [
            { calls in
                var bytes = unsafe MutableRawSpan(_unsafeStart: message, byteCount: codec.maximumEncodedBytes)
                var length = 0
                for call in calls {
                    length = try unsafe codec.encode(
                        Span(_unsafeStart: shiftedInput(call), count: count),
                        draw: CodecDraw(seed: seed, step: UInt64(call)),
                        into: &bytes)
                }
                messageLength = length
            },
            { calls in
                let bytes = unsafe RawSpan(_unsafeStart: message, byteCount: messageLength)
                var vector = unsafe MutableSpan(_unsafeStart: target, count: count)
                for _ in calls { try codec.decode(bytes, into: &vector) }
            },
            { calls in
                let bytes = unsafe RawSpan(_unsafeStart: message, byteCount: messageLength)
                var vector = unsafe MutableSpan(_unsafeStart: target, count: count)
                for _ in calls { try codec.decode(bytes, adding: 1, to: &vector) }
            },
            { calls in
                for call in calls {
                    unsafe UnsafeMutableRawPointer(target).copyMemory(from: shiftedInput(call), byteCount: 4 * count)
                }
            },
            { calls in
                for call in calls { unsafe copyPastCaches(into: target, from: shiftedInput(call), count: count) }
            },
            { calls in
                // Store each sum, because the compiler would remove reads whose result is unused.
                for call in calls { unsafe target[0] = sum(shiftedInput(call), count: count) }
            },
        ]
        // Encoding and decoding decide the answer, so they get most of the time.
        let shares = [0.35, 0.25, 0.1, 0.1, 0.1, 0.1]
        return try zip(operations, shares).map { try time($0, of: codec, share: $1, rank: rank, in: lockstep) }
    }

    /// Measures the time per call of one operation, which makes the calls whose indices it gets. By default, the
    /// samples take `share` of the sweep's time.
    ///
    /// Nothing else runs between the warm-up and the last sample. Otherwise an operation would find the caches as
    /// another one has left them: the non-temporal copy, for example, evicts the vector into which a decoder writes.
    private func time(
        _ operation: (Range<Int>) throws -> Void, of codec: any Codec, share: Double, rank: Int, in lockstep: Lockstep
    ) throws
        -> [Double]
    {
        func time(calls: Range<Int>) throws -> UInt64 {
            let nanoseconds = try lockstep.time(rank: rank) { try operation(calls) }
            // All workers must decide alike, so the request goes through a step of its own, outside the timed one.
            try lockstep.time(rank: rank) { if stop.isRequested { throw CancellationError() } }
            return max(1, nanoseconds)
        }
        // Each sample times a batch of calls that lasts at least about this many nanoseconds, so that the cost of
        // reading the clock is negligible. With several workers the batch is longer, because they need microseconds to
        // leave the barrier.
        let shortestBatchNanoseconds: UInt64 = lockstep.count == 1 ? 20_000 : 200_000
        _ = try time(calls: 0..<effort.warmups)
        var batch = 1
        var nanoseconds: UInt64
        repeat {
            nanoseconds = try time(calls: 0..<batch)
            // Scale the batch to the shortest duration. A trial of at least half that duration is precise enough.
            batch = Int(UInt64(batch) * shortestBatchNanoseconds / nanoseconds) + 1
        } while nanoseconds < shortestBatchNanoseconds / 2
        var seconds: [Double] = []
        var elapsed = 0.0
        // The time of a program's own codec leaves out our calls and copies.
        let delegate = codec as? any DelegatingCodec
        // In `effort`, a "round" is one sample.
        for sample in 0..<(effort.rounds ?? 5_000) {
            if effort.rounds == nil && sample >= effort.leastRounds && elapsed > share * effort.seconds { break }
            let ownBefore = delegate?.ownSeconds ?? 0
            let batchSeconds = Double(try time(calls: sample * batch..<(sample + 1) * batch)) / 1e9
            let own = ((delegate?.ownSeconds ?? 0) - ownBefore) / Double(lockstep.count)
            seconds.append((own > 0 ? own : batchSeconds) / Double(batch))
            elapsed += batchSeconds
        }
        return seconds
    }

    // MARK: Accuracy

    private func measureAccuracy(_ codec: any Codec, _ arena: CodecArena, message: UnsafeMutablePointer<UInt8>) throws
        -> (Accuracy, draws: Int)
    {
        let input = unsafe UnsafePointer(arena.input.pointer)
        var totalBytes = 0
        func draw(_ step: Int, into target: UnsafeMutablePointer<Float>) throws {
            if stop.isRequested { throw CancellationError() }
            let codec = effort.startsAnew && codec.hasMemory ? try configuration.makeCodec(shape: shape) : codec
            let length = try unsafe codec.encode(input, step: UInt64(step), seed: seed, into: message)
            try unsafe codec.decode(message, length, into: target)
            totalBytes += length
        }
        var errors: [Double] = []
        var errorProducts: [Double] = []
        let first = unsafe arena.target.pointer
        let second = unsafe arena.other.pointer
        let deadline = monotonicNanoseconds(in: effort.errorSeconds)
        for step in stride(from: 0, to: effort.draws, by: 2) where step == 0 || monotonicNanoseconds() < deadline {
            try unsafe draw(step, into: first)
            try unsafe draw(step + 1, into: second)
            var firstSquaredError = 0.0
            var secondSquaredError = 0.0
            var product = 0.0
            for i in 0..<count {
                let a = unsafe Double(first[i]) - Double(input[i])
                let b = unsafe Double(second[i]) - Double(input[i])
                firstSquaredError += a * a
                secondSquaredError += b * b
                product += a * b
            }
            errors += [firstSquaredError, secondSquaredError]
            errorProducts.append(product)
        }
        let findsBound = effort.findsBound && monotonicNanoseconds() < deadline
        let accuracy = Accuracy(
            encodedBytes: Double(totalBytes) / Double(errors.count),
            squaredNorm: unsafe sumOfSquares(input, count: count),
            squaredError: EstimatedConstant(meanOf: errors),
            squaredBias: EstimatedConstant(meanOf: errorProducts),
            bound: findsBound ? unsafe codec.errorBound(for: Span(_unsafeStart: input, count: count)) : nil)
        return (accuracy, errors.count)
    }

    /// Counts inconsistent results. A result is inconsistent if
    /// - two instances encode the same vector with the same draw, and the messages differ in size or in decoded values,
    /// - `decode(_:adding:to:)` differs from decoding and then adding, or
    /// - a message does not have the size that the codec states.
    ///
    /// The check uses new instances, because a codec may remember vectors that it encoded before.
    private func check(_ arena: CodecArena, message: UnsafeMutablePointer<UInt8>) throws -> Int {
        let input = unsafe UnsafePointer(arena.input.pointer)
        let decoded = unsafe arena.target.pointer
        let other = unsafe arena.other.pointer
        // The first codec instance is freed after this call, so that only one instance holds large buffers at a time.
        let length = try unsafe configuration.makeCodec(shape: shape).encode(input, step: 0, seed: seed, into: message)
        let codec = try configuration.makeCodec(shape: shape)
        try unsafe codec.decode(message, length, into: decoded)
        let secondLength = try unsafe codec.encode(input, step: 0, seed: seed, into: message)
        try unsafe codec.decode(message, secondLength, into: other)
        let hasWrongSize = secondLength != length || (codec.hasFixedSize && length != codec.maximumEncodedBytes)
        var wrong = hasWrongSize ? 1 : 0
        for i in 0..<count where unsafe decoded[i].bitPattern != other[i].bitPattern { wrong += 1 }

        let scale: Float = -0.75
        unsafe other.update(from: input, count: count)
        try unsafe codec.decode(message, secondLength, adding: scale, to: other)
        for i in 0..<count {
            let product = unsafe scale * decoded[i]
            let sum = unsafe input[i] + product
            // The tolerance allows for a decoder that uses a fused multiply-add, which does not round the product.
            let slack = (abs(product) + abs(sum)) * .ulpOfOne + .leastNormalMagnitude
            let isAdded = unsafe abs(other[i] - sum) <= slack
            if !isAdded { wrong += 1 }
        }
        return wrong
    }
}

extension CodecSweep.Speed {
    init(_ times: CodecSweep.Times) {
        let all = times.map(Samples.init)
        self.init(encode: all[0], decode: all[1], decodeAdd: all[2], copy: all[3], copyPastCaches: all[4], read: all[5])
    }
}

/// A buffer for one encoded message.
private final class Message {
    let buffer: PageBuffer<UInt8>

    init(byteCount: Int) throws { buffer = try PageBuffer(count: byteCount, hugePages: true) }
}

/// Variants of the codec's methods that take pointers instead of spans. The codec determines the buffer sizes.
extension Codec {
    fileprivate func encode(
        _ vector: UnsafePointer<Float>, step: UInt64, seed: UInt64, into message: UnsafeMutablePointer<UInt8>
    ) throws(CodecError) -> Int {
        var bytes = unsafe MutableRawSpan(_unsafeStart: message, byteCount: maximumEncodedBytes)
        return try unsafe encode(
            Span(_unsafeStart: vector, count: count), draw: CodecDraw(seed: seed, step: step), into: &bytes)
    }

    func decode(_ message: UnsafePointer<UInt8>, _ length: Int, into target: UnsafeMutablePointer<Float>)
        throws(CodecError)
    {
        var vector = unsafe MutableSpan(_unsafeStart: target, count: count)
        try unsafe decode(RawSpan(_unsafeStart: message, byteCount: length), into: &vector)
    }

    func decode(
        _ message: UnsafePointer<UInt8>, _ length: Int, adding scale: Float, to target: UnsafeMutablePointer<Float>
    ) throws(CodecError) {
        var vector = unsafe MutableSpan(_unsafeStart: target, count: count)
        try unsafe decode(RawSpan(_unsafeStart: message, byteCount: length), adding: scale, to: &vector)
    }
}
