// Measures the error of a compressed average. The thread of each rank uses this code.

package import Messaging
internal import SwitchModel

extension CompressedAverage {
    /// Averages `vector` as in the first step of training, and returns |result - mean|^2 / |mean|^2. The result is nil
    /// if the mean is 0. `spare` is as long as `vector`, and is overwritten.
    ///
    /// The instance must be new, because codecs and residuals remember earlier vectors.
    package func errorOfFirstStep(_ vector: Vector, spare: Vector, over communicator: Communicator) throws -> Double? {
        // A dedicated server has no gradient.
        if rank < workers { spare.copy(from: vector) } else { spare.fill(with: 0) }
        try communicator.allReduce(spare, by: .tree)
        try unsafe average(vector.floats, step: 0, over: communicator)
        let result = unsafe vector.floats
        let sum = unsafe spare.floats
        var squaredError = 0.0
        var squaredNorm = 0.0
        for i in 0..<vector.count {
            let mean = unsafe Double(sum[i]) / Double(workers)
            let difference = unsafe Double(result[i]) - mean
            squaredError += difference * difference
            squaredNorm += mean * mean
        }
        return squaredNorm > 0 ? squaredError / squaredNorm : nil
    }
}

extension CompressedExchange {
    /// Runs the first step of N `workers` on the calling thread, and returns the error that rank 0 measures. `gradient`
    /// returns the numbers of a rank.
    package func errorOfFirstStep(
        elements: Int, workers: Int, seed: UInt64, gradient: @Sendable (_ rank: Int) throws -> SampleGradient
    ) throws -> Double? {
        try Fabric(count: route.ranks(workers: workers), clock: .virtual(.free)).run { communicator in
            let average = try CompressedAverage(
                self, elements: elements, rank: communicator.rank, workers: workers, seed: seed, codecTime: .none)
            let vector = try Vector(count: elements)
            try gradient(communicator.rank).fill(vector, iteration: 0)
            return try average.errorOfFirstStep(vector, spare: Vector(count: elements), over: communicator)
        }[0]
    }
}
