// Sums the gradient of a perceptron layer by layer, for `--overlap` and `--layerwise` (sections 2.3 and 6.5). The
// thread of each rank uses it.

internal import Measurement
internal import Messaging
internal import Platform
internal import SwitchModel

/// One exchange for each layer, the last layer first, as backpropagation finishes them.
///
/// The overlap is in the modelled time. The processor computes the whole gradient first, and the clock lets each
/// exchange begin when its layer would have been ready: see `LayerSizes`.
struct LayerwiseSum: Sendable {
    /// The options that an algorithm with this exchange has.
    static let settings: Set<Setting> = [.overlap, .layerwise]

    private let ranges: [Range<Int>]
    private let shares: [Double]
    private let overlaps: Bool
    private let summation: Summation
    private let plan: RunPlan

    /// Nil if the run has none of `options`. Throws if the model has only one layer.
    init?(_ summation: Summation, for plan: RunPlan) throws(InputError) {
        guard let option = plan.options.exchange.layerwise?.setting else { return nil }
        if let other = plan.options.exchange.robustSetting {
            throw InputError(at: option.description, "cannot be combined with \(other)")
        }
        guard let layers = plan.capabilities.layers, layers.parameters.count > 1 else {
            throw InputError(at: option.description, "needs a model with several layers: \(Setting.hidden)")
        }
        overlaps = plan.options.exchange.layerwise == .overlapping
        (self.summation, self.plan) = (summation, plan)
        (ranges, shares) = (layers.ranges, layers.shares(overlaps: overlaps))
    }

    var shape: ExchangeShape {
        var shape = summation.shape(for: plan)
        let parts = ranges.compactMap { summation.shape(for: plan, elements: $0.count).programs }
        if !parts.isEmpty { shape.programs = { worker, coding in parts.flatMap { $0(worker, coding) } } }
        shape.computeShares = shares
        shape.note = "\(ranges.count) layers are exchanged one by one, \(overlaps ? "during" : "after") backpropagation"
        return shape
    }

    /// Computes the worker's gradient, and replaces it by the sum of all workers' gradients.
    func computeAndSum(_ worker: RankWorker, _ stages: IterationStages, over communicator: Communicator) throws {
        func sum(_ part: Int) throws { try summation.sum(worker.gradient, in: ranges[part], over: communicator) }
        guard overlaps, !worker.isServer else {
            try stages.computeGradient(of: worker)
            return try stages.communicate("sum gradients") { try ranges.indices.forEach(sum) }
        }
        try stages.fetch()
        try stages.communicate("compute and sum gradients") {
            try communicator.compute(
                seconds: worker.schedule.computeSeconds, shares: shares, worker.computeGradientUnpriced, meanwhile: sum)
        }
    }
}

extension RankWorker {
    /// Does the work of `computeGradient`, for a caller that charges the time itself.
    fileprivate func computeGradientUnpriced() {
        recorder.beginGradient()
        note(finite: minibatches.timedGradient(at: x, into: gradient))
    }
}
