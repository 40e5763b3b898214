// Measures the error of a compressed average. The thread of each rank uses this code.

package import Messaging

extension CompressedAverage {
    /// Averages `vector` as in the first step of training, and returns |result - mean|^2 / |mean|^2. The result is nil
    /// if the mean is 0. `spare` is as long as `vector`, and is overwritten.
    package func errorOfFirstStep(_ vector: Vector, spare: Vector, over communicator: Communicator) throws -> Double? {
        reset()
        // A dedicated server has no gradient.
        if rank < workers { spare.copy(from: vector) } else { spare.fill(with: 0) }
        try communicator.allReduce(spare, by: .tree)
        try unsafe average(vector.floats, step: 0, over: communicator)
        let result = unsafe vector.floats
        let sum = unsafe spare.floats
        var error = 0.0
        var norm = 0.0
        for i in 0..<vector.count {
            let mean = unsafe Double(sum[i]) / Double(workers)
            let difference = unsafe Double(result[i]) - mean
            error += difference * difference
            norm += mean * mean
        }
        return norm > 0 ? error / norm : nil
    }
}
