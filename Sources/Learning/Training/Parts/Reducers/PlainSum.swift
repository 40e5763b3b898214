// Sums a vector of all workers by the collective that `--collective` names. The thread of each rank uses this code.

internal import Collectives
internal import Messaging
internal import Platform
internal import SwitchModel

/// The sum of whole vectors, by one of the AllReduce algorithms or by the hierarchical exchange.
struct PlainSum: Reducer, Reduction {
    let collective: SumCollective
    /// Whether the run has chosen `collective` for its modelled network.
    let isChosen: Bool
    /// Whether a modelled clock charges for the nonzeros of each message, if their list is shorter.
    var pricesLists = false
    private let plan: RunPlan
    /// The number of workers, N.
    let terms: Int
    var isExact: Bool { true }

    init(_ collective: SumCollective, isChosen: Bool = false, for plan: RunPlan) {
        self.collective = collective
        self.isChosen = isChosen
        self.plan = plan
        terms = plan.workers
    }

    var name: String { collective.name }

    func ranks(workers: Int) -> Int { collective.ranks(workers: workers) }

    var exchange: ExchangeShape {
        var shape = shape(elements: plan.problem.parameterCount)
        shape.chosenCollective = isChosen ? name : nil
        if pricesLists {
            shape.varies = true
            shape.sendsLists = true
            shape.programs = { [plan, collective] _, _ in plan.listSizes.map { [$0.programs(of: collective)] } }
        }
        return shape
    }

    func shape(elements: Int) -> ExchangeShape {
        let workers = terms
        switch collective {
        case .flat(let algorithm): return .plain(name, algorithm.pattern, elements: elements, workers: workers)
        case .hierarchical(let hierarchy):
            var shape = ExchangeShape(name: name, bytes: 4 * elements)
            shape.pairs = 2 * workers
            shape.programs = { _, _ in [hierarchy.programs(VectorChunks(elements: elements, count: workers))] }
            return shape
        }
    }

    func makeReduction(for worker: RankWorker) -> any Reduction { self }

    /// Replaces the floats in `range` by their sums over all workers.
    @inline(__always) func sum(_ vector: Vector, in range: Range<Int>, over communicator: Communicator) throws {
        let floats = unsafe FloatVector(rebasing: vector.floats[range])
        if pricesLists { return try unsafe collective.sumPricedAsLists(floats, over: communicator) }
        try unsafe collective.sum(floats, over: communicator)
    }

    func reduce(
        _ vector: Vector, of worker: RankWorker, step t: UInt64, stepSize: Float, over communicator: Communicator
    ) throws {
        try sum(vector, in: 0..<vector.count, over: communicator)
    }

    func reduceToServers(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws {
        if case .flat(.parameterServer) = collective {
            try unsafe communicator.parameterServerReduce(worker.gradient.floats)
        } else {
            try unsafe communicator.multiServerReduceScatter(worker.gradient.floats)
        }
    }

    func averageModels(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws {
        if worker.sparse != nil { worker.countPass() }  // Sparse runs count their passes over the whole model.
        worker.weigh(worker.x)
        try sum(worker.x, in: 0..<worker.x.count, over: communicator)
        worker.x.scale(by: share)
    }
}
