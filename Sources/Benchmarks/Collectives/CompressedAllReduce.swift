// Performs AllReduce with a codec, and measures the error of its result. Each worker's thread has instances of its own.

import Collectives
import Compression
import Kernels
import Messaging
import Platform

/// Averages the workers' compressed vectors. The vectors hold heavy-tailed random numbers, which resemble gradients.
@safe final class CompressedAllReduce: TimedCollective {
    /// The random numbers repeat after this many elements, because drawing more would take longer than the benchmark.
    /// The period is prime, so that no two buckets or rows of a codec are equal.
    private static let period = 65_521

    private let average: CompressedAverage
    private let communicator: Communicator
    private let vector: FloatVector
    private let spare: FloatVector
    private let numbers: [Float]

    /// `spare` is as long as `vector`.
    init(
        _ average: CompressedAverage, seed: UInt64, _ communicator: Communicator, vector: FloatVector,
        spare: FloatVector
    ) {
        (self.average, self.communicator) = (average, communicator)
        unsafe self.vector = vector
        unsafe self.spare = spare
        var stream = RandomStream(seed: seed &* 65_537 &+ UInt64(communicator.rank))
        // A dedicated server has no gradient.
        let scale = communicator.rank < average.workers ? 1e-3 : 0
        numbers = (0..<min(Self.period, vector.count + 1_024)).map { _ in Float(scale * stream.nextStudentT()) }
    }

    var compressionRatio: Double? {
        average.encodedBytes > 0 ? Double(average.uncompressedBytes) / Double(average.encodedBytes) : nil
    }

    /// Each iteration starts at a different offset in the random numbers. Otherwise the processor would learn to
    /// predict the codec's branches.
    func prepare(iteration: Int) {
        unsafe numbers.withUnsafeBufferPointer { numbers in
            var (from, to) = (61 * (iteration & 15), 0)
            while unsafe to < vector.count {
                let count = unsafe min(numbers.count - from, vector.count - to)
                unsafe copy(into: vector.baseAddress! + to, from: numbers.baseAddress! + from, count: count)
                (from, to) = (0, to + count)
            }
        }
    }

    func perform(from start: Double, iteration: Int) throws -> Double {
        try unsafe average.average(vector, step: UInt64(iteration), over: communicator)
        return communicator.now
    }

    /// Counts the elements that are not finite or that differ from rank 0's result.
    func check() throws -> CollectiveCheck {
        let (vector, spare) = unsafe (vector, spare)
        prepare(iteration: 0)
        _ = unsafe spare.update(fromContentsOf: vector)
        try unsafe communicator.allReduce(spare, by: .tree)
        _ = try perform(from: 0, iteration: 0)
        var (error, norm) = (0.0, 0.0)
        for i in 0..<vector.count {
            let mean = unsafe Double(spare[i]) / Double(average.workers)
            let difference = unsafe Double(vector[i]) - mean
            (error, norm) = (error + difference * difference, norm + mean * mean)
        }
        _ = unsafe spare.update(fromContentsOf: vector)
        try unsafe communicator.broadcast(spare)
        // Skip the comparison on a dedicated server. The server keeps the mean as it was before being compressed for
        // the workers, so its vector differs from theirs.
        if communicator.rank == average.workers { return CollectiveCheck(wrong: 0) }
        let wrong = (0..<vector.count).count { i in unsafe !vector[i].isFinite || vector[i] != spare[i] }
        return CollectiveCheck(wrong: wrong, relativeSquaredError: norm > 0 ? error / norm : nil)
    }
}
