// Counts the memory that a run allocates only after it has begun. The coordinator's thread runs this code.

internal import Measurement
internal import Messaging
internal import Platform
internal import SwitchModel

extension FabricRunner {
    /// Counts arrays, logs, and messages in flight. Throws if they do not fit into memory.
    static func countLater(
        _ algorithm: any MessageAlgorithm, _ exchange: ExchangeShape, _ plan: RunPlan, evaluators: Int
    ) throws(InputError) {
        let (problem, options) = (plan.problem, plan.options)
        let (ranks, d) = (algorithm.ranks(workers: plan.workers), problem.parameterCount)
        let isVirtual = options.clock.kind.isVirtual
        try MemoryCount.reserve(Fabric.reservedBytes(ranks: ranks, clock: options.clock.kind))
        try countLogs(algorithm, plan)
        try MemoryCount.add(WorkerTeam.threadBytes, times: (isVirtual ? 0 : ranks) + evaluators)
        // Together, the workers' traces have as many entries as a segment has updates, or as many as fit.
        let traced = traceCapacity(algorithm, plan).multiplied(by: 8 * plan.workers)
        try MemoryCount.add(min(traced, UpdateOrder.mostBytes))
        // x_0, the model that is kept and its copy, and the gradient of an evaluation in double precision.
        try MemoryCount.add(options.gradientNorm == .never ? 12 : 20, times: d)
        if options.algorithm.facts.evaluates.isMean && options.clock.evaluatesHere {
            // The sum, and each worker's model. Under the virtual clock, also the models of all evaluations that the
            // slowest worker has not reached yet.
            let segments = max(1, options.evaluationsPerEpoch)
            let segment = max(1, stepsPerEpoch(algorithm, plan) / segments)
            let apart =
                if case .none = options.clock.straggler { 1 } else { Int(min(algorithm.stopLatency ?? 1, 1 << 20)) }
            let ahead =
                isVirtual && options.algorithm.facts.evaluates == .mean
                ? min(apart / segment + 1, options.epochs.multiplied(by: segments)) : 0
            try MemoryCount.add(16, times: d)
            try MemoryCount.add((4 * d).multiplied(by: 1 + ahead), times: plan.workers)
        }
        // Asynchronous workers access windows without mailboxes.
        let pattern = exchange.isAsynchronous ? nil : exchange.pattern
        let own = exchange.pairs ?? 0
        let (messages, vectors) = pattern?.mostUnderWay(workers: plan.workers) ?? (own, own)
        try MemoryCount.add(
            Fabric.memoryBytes(
                ranks: ranks, clock: options.clock.kind,
                pairs: pattern?.pairCount(workers: plan.workers) ?? own, messages: messages,
                bytes: min(1 << 61, vectors.multiplied(by: exchange.bytes))))
    }

    /// Counts the logs that the run was asked for: an entry for every update or computation, until the end. Throws an
    /// error that names their options if the logs alone do not fit.
    private static func countLogs(_ algorithm: any MessageAlgorithm, _ plan: RunPlan) throws(InputError) {
        let options = plan.options
        let updates = stepsPerEpoch(algorithm, plan).multiplied(by: options.epochs)
        var logs = MemoryEstimate()
        let isWindow = options.algorithm.facts.evaluates.countsUpdates
        let entry = MemoryLayout<UpdateLogEntry>.stride
        if let order = options.replay {
            // The places of each worker's updates, in growing arrays.
            logs.add(12 + (options.keepsUpdateLog ? entry : 0), times: order.updates.count)
        } else if isWindow && (options.keepsUpdateLog || options.recordsOrder) {
            let windows = max(1, algorithm.chunks(parameters: plan.problem.parameterCount).count)
            let entries = updates.multiplied(by: windows * algorithm.gradientsPerUpdate)
            // The entries of each worker, all of them together, and a sorted copy. Growing arrays take another half.
            logs.add(entry * 7 / 2, times: entries)
            // The order itself, its bytes, and lines of text.
            if options.recordsOrder { logs.add(24, times: entries) }
            if options.keepsUpdateLog { logs.add(entry + 24, times: entries) }
        }
        if options.keepsComputeTrace {
            let gradients =
                isWindow ? algorithm.gradientsPerUpdate : options.algorithm.facts.isSerial ? 1 : plan.workers
            let all = updates.multiplied(by: gradients)
            // The computation times in a growing array, and their lines of text.
            logs.add(
                MemoryLayout<Double>.stride * 3 / 2 + 48,
                times: min(all, ComputeTrace.mostPerRank(of: plan.workers).multiplied(by: plan.workers)))
        }
        if logs.bytes == 0 { return }
        let keeping = [
            ("\(Setting.recordOrder)", options.recordsOrder),
            ("\(Setting.updateLog)", options.keepsUpdateLog),
            ("\(Setting.computeTrace)", options.keepsComputeTrace),
            ("\(Setting.replay)", options.replay != nil),
        ]
        try logs.requireFit(
            at: keeping.filter(\.1).map(\.0).joined(separator: " and "),
            "\(updates) updates, which are all kept until the end")
        try MemoryCount.add(logs.bytes)
    }
}
