// Applies the L2 penalty in sparse steps. Each worker's thread calls this code.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform

/// A row's share of the penalty: see `SparsePenalty`. Each worker has its own instance.
/// It works run by run. A run is a range of adjacent parameters: those of one feature, or those that every row has.
@safe final class RowPenalty {
    /// Keeps the memory of `shares` alive.
    private let owner: SparsePenalty
    /// M / n_j for each feature j that n_j of the M rows have.
    private let shares: UnsafePointer<Float>
    private let l2: Float
    /// The number of parameters that belong to features. They come first in the model.
    private let tableCount: Int
    /// The penalised ranges of the other parameters, counted from `tableCount`. Every row has their whole penalty,
    /// times `denseShare`.
    private let denseWeights: [Range<Int>]
    private let denseShare: Float
    /// The state of the random rounding.
    private var dither: UInt64 = 0

    fileprivate init?(
        _ penalty: SparsePenalty?, l2: Double, tableCount: Int, denseWeights: [Range<Int>] = [], denseShare: Float = 1
    ) {
        guard let penalty else { return nil }
        owner = penalty
        unsafe shares = UnsafePointer(penalty.weights.pointer)
        self.l2 = Float(l2)
        self.tableCount = tableCount
        self.denseWeights = denseWeights
        self.denseShare = denseShare
    }

    /// Adds `weight` times the penalty's gradient for one run. `x` and `gradient` begin at that run.
    ///
    /// The share of a rare feature is large. So for features, this suits only optimizers whose steps are bounded.
    @inline(__always)
    func add(_ run: ParameterRun, at x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>, weight: Float) {
        forEachShare(of: run) { share, range in
            let factor = weight * l2 * share
            for k in range { unsafe gradient[k].addProduct(factor, x[k]) }
        }
    }

    /// Takes the penalty's implicit step on one run of a row, which is stable for any share. `x` begins at that run.
    func shrink(_ run: ParameterRun, at x: UnsafeMutablePointer<Float>, stepSize: Float) {
        forEachShare(of: run) { share, range in
            // To the kernel, the range is a model with one feature. With a scale of 0, any finite derivatives will do.
            let weights = unsafe x + range.lowerBound
            var feature: UInt32 = 0
            var value: Float = 0
            var share = share
            unsafe addDecayingClassSteps(
                weights, scale: 0, to: atomics(weights), isShared: false, &feature, &value, 1, classes: range.count,
                decay: stepSize * l2, weights: &share, dither: &dither)
        }
    }

    @inline(__always) func isOfFeature(_ run: ParameterRun) -> Bool { run.first < tableCount }

    func prefetch(_ runs: UnsafeBufferPointer<ParameterRun>) {
        for i in 0..<runs.count { unsafe prefetchForReading(shares + Self.feature(of: runs[i])) }
    }

    /// All features have runs of the same length. The test only saves a division by 1.
    @inline(__always) private static func feature(of run: ParameterRun) -> Int {
        run.count > 1 ? run.first / run.count : run.first
    }

    /// Calls `body` with each range of `run` that has a penalty, and with the row's share of that penalty.
    @inline(__always) private func forEachShare(of run: ParameterRun, _ body: (_ share: Float, Range<Int>) -> Void) {
        if isOfFeature(run) { return unsafe body(shares[Self.feature(of: run)], 0..<run.count) }
        for range in denseWeights { body(denseShare, range) }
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
        return RowPenalty(
            penalty, l2: l2, tableCount: network.tableCount, denseWeights: weights, denseShare: denseShare)
    }
}

extension RatingsProblem {
    /// The penalty is part of each rating's loss.
    func makeRowPenalty() -> RowPenalty? { nil }
}
