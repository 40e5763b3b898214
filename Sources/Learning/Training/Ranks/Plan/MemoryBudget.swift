// Counts the memory that a run allocates only after it has begun. The coordinator's thread runs this code.

internal import Measurement
internal import Messaging
internal import Platform
internal import SwitchModel

/// Estimates the memory that a run of ranks needs in addition to its buffers: temporary arrays, logs and messages in
/// flight.
struct MemoryBudget {
    let plan: RankPlan

    /// Adds the estimate to `MemoryCount`, and calls `layOut` to reserve the buffers. Throws if the total does not fit
    /// into memory.
    func count<Made>(evaluators: Int, _ layOut: () throws(InputError) -> Made) throws(InputError) -> Made {
        try MemoryCount.reserve(Fabric.reservedBytes(ranks: plan.rankCount, clock: plan.run.options.clock.kind))
        try countLogs()
        var all = estimate(evaluators: evaluators)
        let before = MemoryCount.bytes
        do {
            try MemoryCount.add(all.bytes)
            return try layOut()
        } catch  where error.place == "memory" {
            // Counting stopped at the first buffer that did not fit. Take that count back, and count an estimate of all
            // buffers instead, so that the error gives the total.
            MemoryCount.note(before - MemoryCount.bytes)
            let workers = plan.localRanks.clamped(to: 0..<plan.run.workers).count
            if let bytes = try? bytesOfWorker() { all.add(bytes, times: workers) }
            try MemoryCount.add(all.bytes)
            throw error
        }
    }

    /// The bytes of one worker's buffers. It measures the last local worker, because rank 0 may have extra buffers.
    private func bytesOfWorker() throws(InputError) -> Int {
        if plan.exchange.sharesModel { return 0 }
        let before = MemoryCount.bytes
        let rank = min(plan.run.workers, plan.localRanks.upperBound) - 1
        let worker = try RankWorker(
            rank: rank, isServer: false, samplers: [plan.run.sampler(nil, worker: 0)],
            floats: plan.floats(isServer: false), plan)
        try plan.algorithm.prepare(worker)
        return withExtendedLifetime(worker) { max(MemoryCount.bytes - before, plan.algorithm.memoryBytes(rank: rank)) }
    }

    private func estimate(evaluators: Int) -> MemoryEstimate {
        let options = plan.run.options
        let d = plan.run.problem.parameterCount
        let isVirtual = options.clock.kind.isVirtual
        var all = MemoryEstimate()
        all.add(WorkerTeam.threadBytes, times: (isVirtual ? 0 : plan.rankCount) + evaluators)
        // The workers' traces together hold an entry of 8 bytes for each update between two pauses. Their memory is
        // capped at `UpdateOrder.mostBytes`.
        let traced = plan.recording.traceCapacity.multiplied(by: 8 * plan.run.workers)
        all.add(min(traced, UpdateOrder.mostBytes))
        // A time stamp takes about as much again while it is merged.
        let stamps = min(plan.recording.stampCapacity.multiplied(by: plan.run.workers), updatesBetweenPauses)
        all.add(2 * MemoryLayout<UpdateTimes>.stride, times: stamps)
        // Three vectors of floats: the initial model x_0, the kept model and its copy. If the gradient norm is
        // evaluated, add a gradient in double precision.
        let gradientBytes = options.gradientNorm == .never ? 0 : MemoryLayout<Double>.stride
        all.add(3 * MemoryLayout<Float>.stride + gradientBytes, times: d)
        if options.algorithm.facts.evaluates.isMean && options.clock.evaluatesHere {
            // The mean in floats, and copies of each worker's model. Processes also exchange sums in double precision.
            let meanBytesPerParameter = options.clock.processes == nil ? 4 : 16
            all.add(meanBytesPerParameter, times: d)
            all.add((MemoryLayout<Float>.stride * d).multiplied(by: modelCopiesPerWorker), times: plan.run.workers)
        }
        all.add(messageBytes)
        return all
    }

    /// In virtual time, a fast worker keeps a copy of its model for each evaluation that the slowest worker has not
    /// reached yet. Otherwise it has one copy.
    private var modelCopiesPerWorker: Int {
        let options = plan.run.options
        guard options.clock.kind.isVirtual && options.algorithm.facts.evaluates == .mean else { return 1 }
        let stepsPerEvaluation = max(1, plan.steps.segmentLength(perEpoch: max(1, options.evaluationsPerEpoch)))
        // With stragglers, a worker can lead by as many steps as a stop request needs to reach every rank.
        let stepsAhead =
            if case .none = options.clock.straggler { 1 } else { Int(min(plan.algorithm.stopLatency ?? 1, 1 << 20)) }
        let regularEvaluations = min(stepsAhead, plan.steps.total) / stepsPerEvaluation + 1
        let extraEvaluations = min(stepsAhead, plan.steps.probes.count)
        return regularEvaluations + extraEvaluations
    }

    /// An upper bound on the updates between two pauses.
    private var updatesBetweenPauses: Int {
        let pausesInEachEpoch = plan.pauses.isAtEverySegment || plan.run.options.isEvaluated(afterSegments: 1)
        return pausesInEachEpoch ? min(plan.steps.total, plan.steps.perEpoch) : plan.steps.total
    }

    /// The bytes of the mailboxes and of the messages in flight.
    private var messageBytes: Int {
        let exchange = plan.exchange
        // Asynchronous workers access windows without mailboxes.
        let pattern = exchange.isAsynchronous ? nil : exchange.pattern
        // Without a pattern, the counts that the algorithm states apply.
        let statedPairs = exchange.pairs ?? 0
        let statedInFlight = exchange.mostUnderWay ?? statedPairs
        let (messages, vectors) = pattern?.mostUnderWay(workers: plan.run.workers) ?? (statedInFlight, statedInFlight)
        let overflowCap = 1 << 61
        return Fabric.memoryBytes(
            ranks: plan.rankCount, clock: plan.run.options.clock.kind,
            pairs: pattern?.pairCount(workers: plan.run.workers) ?? statedPairs, messages: messages,
            bytes: min(overflowCap, vectors.multiplied(by: exchange.bytes)))
    }

    /// Counts the memory of the requested logs, which keep an entry for every update or computation until the run ends.
    /// If the logs alone do not fit, the error names their options.
    private func countLogs() throws(InputError) {
        let options = plan.run.options
        let updates = plan.steps.total
        var logs = MemoryEstimate()
        let stepsAreUpdates = plan.steps.areUpdates
        let entryBytes = MemoryLayout<UpdateLogEntry>.stride
        let entriesPerUpdate = max(1, plan.chunks.count) * plan.steps.gradients
        let returnsLog = plan.recording.returnsLog
        if let order = options.replay {
            // The indices of each worker's updates: 8 bytes each, and half as much again as spare capacity.
            logs.add(12 + (returnsLog ? entryBytes : 0), times: order.updates.count)
        } else if stepsAreUpdates && plan.recording.keepsLog {
            let entries = updates.multiplied(by: entriesPerUpdate)
            // The log exists three times: split by worker, merged, and sorted. The spare capacity of growing arrays
            // adds half a copy.
            logs.add(entryBytes * 7 / 2, times: entries)
            // A recorded order has one `Update` of 24 bytes for each entry.
            if options.recordsOrder { logs.add(24, times: entries) }
        }
        if plan.recording.logPath != nil {
            logs.add(UpdateLogFile.bytesPerUpdate, times: updatesBetweenPauses.multiplied(by: entriesPerUpdate))
        }
        if options.keepsComputeTrace {
            let gradients =
                if stepsAreUpdates {
                    plan.steps.gradients
                } else if options.algorithm.facts.isSerial {
                    1
                } else {
                    plan.run.workers
                }
            let computations = updates.multiplied(by: gradients)
            let mostKept = ComputeTrace.mostPerRank(of: plan.run.workers).multiplied(by: plan.run.workers)
            // The computation times in a growing array, and 48 bytes for the line of text of each.
            logs.add(MemoryLayout<Double>.stride * 3 / 2 + 48, times: min(computations, mostKept))
        }
        if logs.bytes == 0 { return }
        let logOptions = [
            ("\(Setting.recordOrder)", options.recordsOrder),
            ("\(Setting.updateLog)", options.keepsUpdateLog),
            ("\(Setting.computeTrace)", options.keepsComputeTrace),
            ("\(Setting.replay)", options.replay != nil),
        ]
        try logs.requireFit(
            at: logOptions.filter(\.1).map(\.0).joined(separator: " and "),
            "\(updates) updates, which are all kept until the end")
        try MemoryCount.add(logs.bytes)
    }
}
