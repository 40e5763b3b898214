// Creates the workers and the evaluator of a run that exchanges messages. The coordinator's thread runs this code.

internal import Datasets
internal import Measurement
internal import Messaging
internal import Platform
internal import SwitchModel

extension FabricRunner {
    /// A worker for each rank. Those of other processes only hold what their processes report. `placement` is that of
    /// this process's ranks.
    static func makeWorkers(
        _ algorithm: any MessageAlgorithm, _ plan: RunPlan, _ rows: RowPartitions?, ranks: Int, placement: Placement?
    ) throws(InputError) -> [RankWorker] {
        let options = plan.options
        var made: [RankWorker] = []
        var places: [(range: Range<Int>, node: Int)] = []
        let parameters = plan.problem.parameterCount
        // Algorithms of other packages may read x_0 in `prepare`. Ours do not, so x can stay untouched until `fill`.
        let isOurs = Algorithm.builtIn.contains { $0 == type(of: algorithm) }
        let start = isOurs ? [] : try plan.startParameters()
        let chunks = options.algorithm.facts.evaluates == .window ? algorithm.chunks(parameters: parameters) : []
        let local = options.clock.processes?.ranks(among: ranks) ?? 0..<ranks
        let server = ranks > plan.workers ? plan.workers : 0
        for rank in 0..<ranks {
            let partitions = algorithm.partitions(rank: rank, of: ranks, workers: plan.workers)
            guard local.contains(rank) else {
                made.append(
                    try RankWorker(
                        rank: rank, server: server, isServer: partitions.isEmpty, samplers: [], source: nil,
                        parameters: 0, keepsLost: false, chunks: chunks, traceCapacity: traceCapacity(algorithm, plan),
                        plan: plan))
                continue
            }
            let node = placement?.workers[rank - local.lowerBound].memoryNode
            let samplers = try partitions.map { worker throws(InputError) in try sampler(plan, rows, worker: worker) }
            // Rows that are assigned one by one share memory pages with rows of other workers, so they are not placed.
            if rows == nil, let node {
                // Rows that several ranks read are placed with the rank whose partition they belong to.
                let own = zip(partitions, samplers).filter { $0.0 % ranks == rank }.map(\.1)
                places += own.flatMap(\.partition.chunks).map { (range: $0, node: node) }
            }
            let worker = try RankWorker(
                rank: rank, server: server, isServer: samplers.isEmpty, samplers: samplers,
                source: samplers.isEmpty ? nil : try makeGradients(plan, batchSize: options.batchSize),
                parameters: plan.hasVectors(algorithm) ? parameters : 0, keepsLost: plan.keepsRoundingErrors,
                chunks: chunks,
                traceCapacity: traceCapacity(algorithm, plan), memoryNode: node, plan: plan)
            if !isOurs { worker.x.begin(at: start) }
            // The algorithm may also state what its program allocates later.
            try MemoryCount.counting(atLeast: algorithm.memoryBytes(rank: rank)) { () throws(InputError) in
                try algorithm.prepare(worker)
            }
            made.append(worker)
        }
        plan.problem.place(NodeRanges(places))
        return made
    }

    static func makeGradients(_ plan: RunPlan, batchSize: Int) throws(InputError) -> any MinibatchGradients {
        let stated = Int(min(0x1p60, plan.problem.gradientBytes(batchSize: batchSize)))
        return try MemoryCount.counting(atLeast: stated) { () throws(InputError) in
            try plan.problem.makeGradients(batchSize: batchSize)
        }
    }

    /// `withGradient` says that the run computes the gradient over all rows.
    static func makeEvaluator(
        _ plan: RunPlan, team: WorkerTeam, withGradient: Bool
    ) throws(InputError) -> any ProblemEvaluator {
        let stated = plan.problem.evaluatorBytes(workers: team.count, withGradient: withGradient)
        return try MemoryCount.counting(atLeast: stated) { () throws(InputError) in
            let evaluator = try plan.problem.makeEvaluator(team: team)
            if withGradient { try evaluator.layOutGradient() }
            return evaluator
        }
    }

    /// How many updates of a segment a worker can record at each window, to reconstruct the order of all updates; 0 if
    /// no update can be delayed.
    static func traceCapacity(_ algorithm: any MessageAlgorithm, _ plan: RunPlan) -> Int {
        let options = plan.options
        let isDelayed = plan.workers > 1 || (algorithm.exchange.servers?.pipelined ?? 1) > 1
        guard options.algorithm.facts.evaluates == .window, options.staleness != .off, isDelayed else { return 0 }
        // Each gradient of an update is recorded.
        let updates = stepsPerEpoch(algorithm, plan) / max(1, options.evaluationsPerEpoch) + 1
        return WindowObserver.capacity(
            steps: min(1 << 40, updates.multiplied(by: algorithm.gradientsPerUpdate)), workers: plan.workers,
            windows: algorithm.chunks(parameters: plan.problem.parameterCount).count)
    }
}
