// Makes the vectors that collectives with a codec exchange. Each worker's thread has instances of its own.

import Collectives
import Kernels
import Messaging

/// Heavy-tailed random numbers, which resemble gradients.
struct HeavyTailedInput {
    /// The numbers repeat after this many elements, because drawing more would take longer than the benchmark. The
    /// period is prime, so that no two buckets or rows of a codec are equal.
    private static let period = 65_521

    private let numbers: [Float]

    /// The numbers of one rank, for vectors of `count` floats.
    init(count: Int, seed: UInt64, rank: Int, scale: Double = 1e-3) {
        var stream = RandomStream(seed: seed &* 65_537 &+ UInt64(rank))
        numbers = (0..<min(Self.period, count + 1_024)).map { _ in Float(scale * stream.nextStudentT()) }
    }

    /// Each iteration starts at a different offset in the numbers. Otherwise the processor would learn to predict the
    /// codec's branches.
    func fill(_ vector: Vector, iteration: Int) {
        unsafe numbers.withUnsafeBufferPointer { numbers in
            var from = 61 * (iteration & 15)
            var to = 0
            while to < vector.count {
                let count = min(numbers.count - from, vector.count - to)
                unsafe copy(into: vector.floats.baseAddress! + to, from: numbers.baseAddress! + from, count: count)
                from = 0
                to += count
            }
        }
    }
}

extension CodedMessages {
    /// The bytes of the floats that were encoded, divided by the bytes of their messages; nil before the first message.
    var compressionRatio: Double? { encodedBytes > 0 ? Double(uncompressedBytes) / Double(encodedBytes) : nil }
}
