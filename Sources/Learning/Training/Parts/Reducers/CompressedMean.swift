// Averages vectors through a codec. This includes sparse gradients that are sent without their zeros. The coordinator's
// thread prepares the exchange, and the thread of each rank runs it.

public import Collectives
internal import Compression
internal import Kernels
internal import Measurement
internal import Messaging
internal import Platform
internal import SwitchModel

/// A codec, and the collective that averages compressed vectors.
struct CompressedMean: Reducer {
    let scheme: CompressedExchange
    var collective: CompressedCollective { scheme.route.collective }
    var codec: CodecConfiguration { scheme.codec }
    var hasFeedback: Bool { scheme.hasFeedback }
    /// See `PlainSum.isChosen`.
    private let isChosen: Bool
    private let plan: RunPlan
    private var elements: Int

    /// Throws if the codec does not suit the collective.
    init(
        _ codec: CodecConfiguration, by route: ExchangeRoute, in hierarchy: Hierarchy? = nil, hasFeedback: Bool,
        isChosen: Bool = false, for plan: RunPlan
    ) throws(InputError) {
        scheme = CompressedExchange(
            try plan.layered(codec) ?? codec, by: route, in: hierarchy, hasFeedback: hasFeedback)
        elements = plan.problem.parameterCount
        self.isChosen = isChosen
        self.plan = plan
        if collective == .natural { _ = try newAverage(rank: nil) }
    }

    var terms: Int { 1 }
    var isExact: Bool { false }
    func ranks(workers: Int) -> Int { scheme.route.ranks(workers: workers) }

    func resized(to elements: Int) -> any Reducer {
        var resized = self
        resized.elements = elements
        return resized
    }

    /// Without a `rank`, the average only describes its messages, and takes no memory for them.
    private func newAverage(rank: Int?) throws(InputError) -> CompressedAverage {
        try CompressedAverage(
            scheme, elements: elements, rank: rank ?? 0, workers: plan.workers, seed: plan.options.seed,
            codecTime: plan.codecTime(of: codec), isOnlyPriced: rank == nil)
    }

    var compressed: CompressedMean? { self }

    func makeReduction(for worker: RankWorker) throws(InputError) -> any Reduction {
        let average = try makeAverage(for: worker)
        guard let steps = worker.sparse else { return average }
        return CodedLists(steps: steps, lists: ListAverage(average, width: steps.own.width))
    }

    /// Like `makeReduction`, but returns the concrete type, for algorithms that need more than a `Reduction` offers.
    func makeAverage(for worker: RankWorker) throws(InputError) -> CompressedAverage {
        let average = try newAverage(rank: worker.rank)
        worker.coded = average
        worker.average = average
        // Count the memory in which `figures` sums the residuals in double precision.
        if hasFeedback && worker.rank == 0 { try MemoryCount.add(MemoryLayout<Double>.size, times: elements) }
        return average
    }

    /// Reports the squared norm of Omega, the error that error feedback has not sent by the end of the run (Lemma 3.4.1
    /// of the book). The model x differs by gamma Omega from a sequence of iterates that follows plain SGD.
    func figures(of workers: [RankWorker]) -> [AlgorithmFigure] {
        guard hasFeedback else { return [] }
        var omega = [Double](repeating: 0, count: plan.problem.parameterCount)
        for worker in workers { worker.average?.addResiduals(to: &omega) }
        // Add the residuals that other processes have reported.
        for other in workers.map(\.reported.residuals) where !other.isEmpty { omega = zip(omega, other).map(+) }
        let squares = omega.reduce(0) { $0 + $1 * $1 }
        guard squares.isFinite else { return [] }
        return [
            AlgorithmFigure(
                "omegaNormSquared", squares, in: .exchange,
                text: "error feedback ends with an unsent error of squared norm \(.number(squares, digits: 3))")
        ]
    }

    var exchange: ExchangeShape { shape(isPush: false, then: []) }

    func exchange(toServersThen pull: any RankPrograms) -> ExchangeShape { shape(isPush: true, then: [pull]) }

    /// With `isPush`, the result only reaches the servers. Before a run, messages are assumed to have typical sizes.
    private func shape(isPush: Bool, then laterPrograms: [any RankPrograms]) -> ExchangeShape {
        var shape = ExchangeShape(name: scheme.route.name, pattern: scheme.route.pattern)
        shape.chosenCollective = isChosen ? scheme.route.name : nil
        if case .hierarchical = scheme.route { shape.pairs = (scheme.codedGroups?.groups.count ?? 2) * plan.workers }
        shape.bytes = (try? newAverage(rank: nil).largestEncodedBytes) ?? 4 * plan.problem.parameterCount
        shape.varies = true
        let chunks = scheme.codedGroups?.workers ?? collective.pattern?.chunks(workers: plan.workers) ?? 1
        let longestChunk = (elements + chunks - 1) / chunks
        shape.coding = MessageCoding(codec: codec, length: longestChunk, hasFeedback: hasFeedback)
        shape.coding?.hasTwoStages = scheme.stages > 1
        shape.programs = { worker, coding in
            if worker == nil, !isPush, let algorithm = AllReduceAlgorithm(rawValue: scheme.route.name),
                let lists = plan.listSizes
            {
                return [lists.programs(of: .flat(algorithm))]
            }
            guard let average = worker?.average ?? (try? newAverage(rank: nil)) else { return laterPrograms }
            let programs = average.programs(
                isPush: isPush, codecSecondsPerMegabyte: coding.secondsPerMegabyte, factors: coding.factors,
                isTypical: worker == nil)
            return [programs] + laterPrograms
        }
        return shape
    }
}

/// The compressed mean for a rank that takes sparse steps.
private struct CodedLists: SteppingReduction {
    let steps: SparseDescent
    let lists: ListAverage

    func descendAlongResult(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws {
        steps.gradient = try lists.average(steps.own, step: step.t, stepSize: Double(step.size), over: communicator)
        worker.descend(step.size)
    }
}

extension CompressedAverage: Reduction {
    func reduce(
        _ vector: Vector, of worker: RankWorker, step t: UInt64, stepSize: Float, over communicator: Communicator
    ) throws {
        try unsafe average(vector.floats, step: t, stepSize: Double(stepSize), over: communicator)
    }

    func descendAlongResult(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws {
        guard canDescend && worker.descendsPlainly else {
            try reduceGradient(worker, step, over: communicator)
            return worker.descend(step.size)
        }
        try unsafe descend(
            worker.x.floats, alongMeanOf: worker.gradient.floats, step: step.t, stepSize: step.size, over: communicator)
    }

    func reduceToServers(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws {
        try unsafe reduceToServers(
            worker.gradient.floats, step: step.t, stepSize: Double(step.size), over: communicator)
    }

    func averageModels(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws {
        try unsafe average(worker.x.floats, step: step.t, over: communicator)
    }
}
