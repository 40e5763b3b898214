// Computes the gradient that one worker would send. Any one thread may use this code.

internal import Kernels
package import Platform

extension MinibatchProblem {
    /// The gradient at `x` of `batchSize` random rows. Each `rank` gets other rows.
    package func minibatchGradient(at x: [Float], batchSize: Int, seed: UInt64, rank: Int) throws(InputError) -> [Float]
    {
        var stream = RandomStream(seed: seed, for: .theory, rank: UInt32(rank), step: 1)
        let rows = (0..<batchSize).map { batchSize == rowCount ? $0 : Int(stream.next(upperBound: UInt64(rowCount))) }
        var gradient = [Float](repeating: 0, count: parameterCount)
        var span = gradient.mutableSpan
        _ = try makeGradients(batchSize: batchSize).gradient(at: x.span, chosen: rows.span, into: &span)
        return gradient
    }
}
