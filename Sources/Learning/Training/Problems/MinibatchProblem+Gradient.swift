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

    /// The names of the tensors in `parameterShapes`, as model files have them. They sort in the order of the parameters
    /// if the problem is a program's own.
    package var parameterNames: [String] {
        let indices = parameterShapes.indices
        if self is RatingsProblem { return ["users.factors", "items.factors", "users.bias", "items.bias"] }
        guard self is any SampledProblem else {
            return indices.map {
                "tensor" + String(repeating: "0", count: "\(indices.last!)".count - "\($0)".count) + "\($0)"
            }
        }
        // A network on sparse rows may end with unused floats.
        let hasPadding = self is SparseNetworkProblem && !indices.count.isMultiple(of: 2)
        return indices.map {
            hasPadding && $0 == indices.last
                ? "padding" : "layers.\($0 / 2).\($0.isMultiple(of: 2) ? "weight" : "bias")"
        }
    }
}
