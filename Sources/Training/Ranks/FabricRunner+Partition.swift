// How much the workers' data differ: varsigma of section 5.2, measured after a run. The coordinator's and the evaluators' threads.

internal import Datasets
internal import Measurement
internal import Platform

extension FabricRunner {
    /// The partition in the record; nil if `--partition` does not assign the rows.
    func partitionFigures() throws(InputError) -> RunRecord.Partition? {
        guard let partitions, let name = plan.options.partitioning?.description else { return nil }
        let (atStart, atKept) = (
            try varsigmaSquared(at: self.start, partitions), try varsigmaSquared(at: kept, partitions)
        )
        return RunRecord.Partition(
            name: name, rows: partitions.counts, varsigmaSquaredAtStart: atStart, varsigmaSquaredAtKept: atKept)
    }

    /// (1/N) sum_n norm(f_n'(x) - f'(x))^2. This takes a pass over all rows for the f_n' and another one for f'.
    private func varsigmaSquared(at x: [Float], _ partitions: RowPartitions) throws(InputError) -> Double {
        let mean = try gradient(at: x)
        let counts = partitions.counts
        let sources = partitionGradients
        let distances = Locked([Double](repeating: 0, count: counts.count))
        evaluators.run { [sources] thread in
            guard thread < sources.count else { return }
            var own = [Float](repeating: 0, count: mean.count)
            for worker in stride(from: thread, to: counts.count, by: sources.count) {
                let rows = partitions.rows(of: worker).map { Int($0) }
                var gradient = own.mutableSpan
                _ = sources[thread].gradient(at: x.span, chosen: rows.span, into: &gradient)
                let weight = partitions.weight(of: worker)
                var sum = 0.0
                for i in mean.indices {
                    let difference = weight * Double(gradient[i]) - mean[i]
                    sum += difference * difference
                }
                distances.withLock { $0[worker] = sum }
            }
        }
        return distances.withLock { $0.reduce(0, +) } / Double(counts.count)
    }

    /// The buffers for measuring how much the partitions differ, one for each evaluator that takes part.
    static func partitionGradients(
        _ plan: RunPlan, _ partitions: RowPartitions?, evaluators: Int
    ) throws(InputError) -> [any MinibatchGradients] {
        guard let partitions else { return [] }
        let (counts, d) = (partitions.counts, plan.problem.parameterCount)
        let most = counts.max() ?? 1
        try MemoryCount.add(RowPartitions.memoryBytes(rowCount: plan.problem.rowCount))
        var made: [any MinibatchGradients] = []
        for _ in 0..<min(evaluators, counts.count) {
            // A partition's rows, and their gradient.
            try MemoryCount.add(8 * most + 4 * d)
            made.append(try makeGradients(plan, batchSize: most))
        }
        return made
    }

    static func sampler(_ plan: RunPlan, _ rows: RowPartitions?, worker: Int) throws(InputError) -> RowSampler {
        let (options, partitions) = (plan.options, partitions(plan))
        // Asynchronous workers visit their rows as `sgd` does.
        let beginsAnywhere = !options.algorithm.facts.evaluates.countsUpdates
        if let own = try plan.samplerOfOwnFile(worker: worker, beginsAnywhere: beginsAnywhere) { return own }
        if let rows {
            return try RowSampler(
                options.order, of: rows, rank: worker, seed: options.seed, batchSize: options.batchSize,
                beginsAnywhere: beginsAnywhere
            ).following(plan)
        }
        return try RowSampler(
            options.order, rowCount: plan.problem.rowCount, rank: worker % partitions, workers: partitions,
            seed: options.seed, batchSize: options.batchSize, name: plan.problem.summary.train.name,
            beginsAnywhere: beginsAnywhere
        ).following(plan)
    }

    /// The rows of a worker, if `--partition` does not assign them.
    static func partition(_ plan: RunPlan, worker: Int) -> Partition {
        let partitions = partitions(plan)
        return Partition(
            rowCount: plan.problem.rowCount, blockLength: plan.options.order.rowsPerBlock,
            rank: worker % partitions, workers: partitions)
    }

    /// The number of partitions of the rows. If workers do not wait for each other and there are too few rows for all,
    /// they share partitions.
    private static func partitions(_ plan: RunPlan) -> Int {
        guard plan.options.algorithm.facts.evaluates.countsUpdates else { return plan.workers }
        let length = plan.options.order.rowsPerBlock
        return max(1, min(plan.workers, (plan.problem.rowCount + length - 1) / length))
    }
}
