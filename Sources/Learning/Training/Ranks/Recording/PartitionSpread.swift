// Measures after a run how much the workers' data differ: varsigma in section 5.2 of the book. Runs on the threads of
// the coordinator and the evaluators.

internal import DataRows
internal import Losses
internal import Measurement
internal import Platform

/// Measures the spread varsigma^2: the mean squared distance of the workers' gradients from the full gradient.
struct PartitionSpread {
    private static let fewestSampledRows = 128

    private let name: String
    private let partitions: RowPartitions
    private let evaluators: WorkerTeam
    /// One source of gradients for each evaluating thread.
    private var sources: [any MinibatchGradients] = []
    private let run: RunPlan

    /// Returns nil unless `--partition` assigns the rows.
    init?(_ ranks: LocalRanks) throws(InputError) {
        let run = ranks.plan.run
        guard let partitions = ranks.partitions, let name = run.options.partition?.description else { return nil }
        self.name = name
        self.partitions = partitions
        evaluators = ranks.evaluators
        self.run = run
        let mostRows = partitions.counts.max() ?? 1
        try MemoryCount.add(RowPartitions.memoryBytes(rowCount: run.problem.rowCount))
        for _ in 0..<min(evaluators.count, partitions.counts.count) {
            // Each thread holds one partition's row indices and its gradient.
            let indexBytes = MemoryLayout<Int>.stride * mostRows
            try MemoryCount.add(indexBytes + MemoryLayout<Float>.stride * run.problem.parameterCount)
            sources.append(try run.makeGradients(batchSize: mostRows))
        }
    }

    /// Adds the partition and its spread to the result of a run. Gradients of a model in C or Python are slow. For such
    /// a model, the spread is estimated from a sample of a tenth as many rows as the run has visited.
    func add(to result: inout RunnerResult, start: [Float], in group: any RankGroup) throws(InputError) {
        let host = run.capabilities.host
        if host?.queue.isCancelled == true { return }
        let rows = max(Self.fewestSampledRows, Int(result.samples / 10))
        let sample = host == nil ? nil : SampledSpread(partitions, rows: rows, seed: run.options.seed)
        // The spread at the initial model, and at the model that the run has kept.
        let spreads = try [start, result.parameters].map { x throws(InputError) in
            if let sample { sample.varsigmaSquared(at: x, by: sources[0]) } else { try varsigmaSquared(at: x, group) }
        }
        if host?.queue.isCancelled == true { return }
        result.partition = RunRecord.Partition(
            name: name, rows: partitions.counts, varsigmaSquaredAtStart: spreads[0], varsigmaSquaredAtKept: spreads[1])
        result.partition?.values = partitions.values
        guard let count = sample?.rowCount else { return }
        result.figures.append(
            AlgorithmFigure(
                "varsigmaSampledRows", count,
                text: "varsigma^2 is an estimate from a sample of \(count) rows", isRemark: true))
    }

    /// Computes varsigma^2 = (1/N) sum_n norm(f_n'(x) - f'(x))^2. This takes two passes over all rows: one for the
    /// workers' gradients f_n', and one for the full gradient f'.
    private func varsigmaSquared(at x: [Float], _ group: any RankGroup) throws(InputError) -> Double {
        let mean = try group.evaluate(x, .gradient).gradient
        let counts = partitions.counts
        let distances = Locked([Double](repeating: 0, count: counts.count))
        evaluators.run { [sources, partitions] thread in
            guard thread < sources.count else { return }
            var buffer = [Float](repeating: 0, count: mean.count)
            for worker in stride(from: thread, to: counts.count, by: sources.count) {
                let rows = partitions.rows(of: worker).map { Int($0) }
                var gradient = buffer.mutableSpan
                _ = sources[thread].gradient(at: x.span, chosen: rows.span, into: &gradient)
                // f_n is scaled by the worker's rows over the mean number of rows, so that f is the mean of all f_n.
                let weight = partitions.relativeSize(of: worker)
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
}
