// Adds the L2 penalty to sparse gradients. Each worker's thread calls this code.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform

/// The gradient of a row's share of the penalty: see `SparsePenalty`.
///
/// The share of a rare feature is large. So this suits only adaptive optimizers, whose steps are bounded.
@safe final class RowPenalty {
    private let owner: SparsePenalty
    private let shares: UnsafePointer<Float>
    private let l2: Float
    /// The number of parameters that belong to features. They come first in the model.
    private let tableCount: Int
    /// The weights among the other parameters, counted from the first of those. Every row has their whole penalty.
    private let denseWeights: [Range<Int>]

    fileprivate init?(_ penalty: SparsePenalty?, l2: Double, tableCount: Int, denseWeights: [Range<Int>] = []) {
        guard let penalty else { return nil }
        owner = penalty
        unsafe shares = UnsafePointer(penalty.weights.pointer)
        self.l2 = Float(l2)
        self.tableCount = tableCount
        self.denseWeights = denseWeights
    }

    /// Adds `weight` times the gradient for one run of a row. `x` and `gradient` begin at that run.
    func add(_ run: ParameterRun, at x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>, weight: Float) {
        func add(_ factor: Float, in range: Range<Int>) {
            for k in range { unsafe gradient[k].addProduct(factor, x[k]) }
        }
        if run.first < tableCount {
            unsafe add(weight * l2 * shares[run.first / run.count], in: 0..<run.count)
        } else {
            for range in denseWeights { add(weight * l2, in: range) }
        }
    }
}

extension LinearProblem {
    func makeRowPenalty() throws(InputError) -> RowPenalty? {
        RowPenalty(try rowPenalty(), l2: objective.l2, tableCount: train.featureCount)
    }
}

extension SoftmaxProblem {
    func makeRowPenalty() -> RowPenalty? {
        RowPenalty(penalty, l2: objective.l2, tableCount: train.featureCount * objective.classes)
    }
}

extension SparseNetworkProblem {
    func makeRowPenalty() -> RowPenalty? {
        var weights: [Range<Int>] = []
        unsafe network.densePart.forEachWeightRange { weights.append($0) }
        return RowPenalty(penalty, l2: l2, tableCount: network.tableCount, denseWeights: weights)
    }
}

extension RatingsProblem {
    /// The penalty is part of each rating's loss.
    func makeRowPenalty() -> RowPenalty? { nil }
}
