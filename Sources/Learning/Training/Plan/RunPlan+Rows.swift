// Divides the rows among the workers, and creates their gradient buffers. The coordinator's thread uses this code.

internal import DataRows
internal import Platform

extension RunPlan {
    /// Creates one worker's buffers for gradients of up to `batchSize` rows. The memory count grows by at least the
    /// bytes that the problem declares for these buffers. With `isBeforePenalty`, they leave out `penaltyAfterSum`.
    func makeGradients(batchSize: Int, isBeforePenalty: Bool = false) throws(InputError) -> any MinibatchGradients {
        // The limit keeps the conversion to `Int` from overflowing.
        let stated = Int(min(0x1p60, problem.gradientBytes(batchSize: batchSize)))
        var gradients = try MemoryCount.counting(atLeast: stated) { () throws(InputError) -> any MinibatchGradients in
            guard isBeforePenalty, let rows = capabilities.listedRows else {
                return try problem.makeGradients(batchSize: batchSize)
            }
            return try GradientsBeforePenalty(of: rows, batchSize: batchSize)
        }
        if options.stepRule.optimizer.isLazy, let sparse = capabilities.sparseRows {
            gradients = try MarkedGradients(gradients, of: sparse)
        }
        guard let anchor = options.attached.anchor, let saved = options.startParameters else { return gradients }
        return AnchoredGradients(gradients, anchor, at: saved)
    }

    /// Creates the evaluator for a run of ranks. With `hasPartitions` it also needs a gradient buffer, to measure how
    /// much the partitions differ.
    func makeEvaluator(team: WorkerTeam, hasPartitions: Bool) throws(InputError) -> any ProblemEvaluator {
        let withGradient = hasPartitions || options.gradientNorm != .never
        let stated = problem.evaluatorBytes(workers: team.count, withGradient: withGradient)
        return try MemoryCount.counting(atLeast: stated) { () throws(InputError) in
            let evaluator = try blending(problem.makeEvaluator(team: team))
            if withGradient { try evaluator.layOutGradient() }
            return evaluator
        }
    }

    /// Whether a worker skips the rows at the end of a pass that do not fill a minibatch.
    var dropsLastRows: Bool { capabilities.host?.facts.dropsLast ?? false }

    /// The rows of a worker, if `--partition` does not assign them.
    func partition(ofWorker worker: Int) -> Partition {
        let partitions = partitionCount
        return Partition(
            rowCount: problem.rowCount, blockLength: rowsPerBlock, rank: worker % partitions, workers: partitions)
    }

    /// The number of consecutive rows that stay together, if `--partition` does not assign the rows.
    var rowsPerBlock: Int {
        if options.replay?.keepsWholeBlocks == true { return options.order.rowsPerBlock }
        return options.order.rowsPerBlock(dividing: problem.rowCount, among: workers)
    }

    /// The number of partitions of the rows, normally one per worker. Asynchronous workers share partitions if they
    /// outnumber the rows.
    var partitionCount: Int {
        guard options.algorithm.facts.evaluates.countsUpdates else { return workers }
        let length = rowsPerBlock
        return max(1, min(workers, (problem.rowCount + length - 1) / length))
    }
}

extension MinibatchGradients {
    /// Self, if a host program computes the gradients; nil otherwise. The host must be told which minibatch comes next.
    var hosted: HostedGradients? { self as? HostedGradients }
}
