// Sums the gradient of a perceptron layer by layer, for `--overlap` and `--layerwise` (sections 2.3 and 6.5 of the
// book). Runs on the thread of each rank.

internal import Measurement
internal import Messaging
internal import Platform
internal import SwitchModel

/// One exchange for each layer, the last layer first, as backpropagation finishes them.
///
/// Exchanges overlap with computation only in modelled time. The processor computes the whole gradient first, and the
/// clock lets each exchange begin when its layer would have been ready: see `LayerSizes`.
struct LayerwiseSum: Reducer, Reduction {
    private let ranges: [Range<Int>]
    /// For each exchange, the share of the gradient's computing time that it waits for, after that of the one before.
    private let shares: [Double]
    private let overlaps: Bool
    private let whole: PlainSum

    init(_ whole: PlainSum, layers: LayerSizes, overlaps: Bool) {
        self.whole = whole
        self.overlaps = overlaps
        ranges = layers.ranges
        shares = layers.shares(overlaps: overlaps)
    }

    var terms: Int { whole.terms }
    var isExact: Bool { true }
    func ranks(workers: Int) -> Int { whole.ranks(workers: workers) }
    func makeReduction(for worker: RankWorker) -> any Reduction { self }

    var exchange: ExchangeShape {
        var shape = whole.exchange
        let layers = ranges.compactMap { whole.shape(elements: $0.count).programs }
        if !layers.isEmpty { shape.programs = { worker, coding in layers.flatMap { $0(worker, coding) ?? [] } } }
        shape.computeShares = shares
        shape.note = "\(ranges.count) layers are exchanged one by one, \(overlaps ? "during" : "after") backpropagation"
        return shape
    }

    func reduce(
        _ vector: Vector, of worker: RankWorker, step t: UInt64, stepSize: Float, over communicator: Communicator
    ) throws {
        for range in ranges { try whole.sum(vector, in: range, over: communicator) }
    }

    func reduceToServers(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws {
        try whole.reduceToServers(worker, step, over: communicator)
    }

    func averageModels(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws {
        try whole.averageModels(worker, step, over: communicator)
    }

    func computeAndReduce(
        _ worker: RankWorker, _ step: RankWorker.Step, _ stages: IterationStages, over communicator: Communicator
    ) throws {
        func sum(_ part: Int) throws { try whole.sum(worker.gradient, in: ranges[part], over: communicator) }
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
