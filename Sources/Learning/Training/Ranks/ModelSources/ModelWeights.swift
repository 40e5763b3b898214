// Weights the workers' models by their numbers of rows.

internal import DataRows

/// The weights with which the workers' models are averaged after local steps: N times each worker's share of the rows.
///
/// Weighting the local steps instead would not work. Each model approaches the minimum of its own rows at any step
/// size, so the weights would lose their effect. The larger steps of a worker with many rows could also diverge.
struct ModelWeights: Sendable {
    /// The weight of each rank. Their mean is 1.
    let values: [Double]

    /// Returns nil if the workers' row counts differ by at most one row or 1%. Weighting the steps is then good enough,
    /// and saves a pass over the model.
    init?(_ plan: RunPlan, _ partitions: RowPartitions?) {
        let mean = Double(plan.rowCount) / Double(plan.workers)
        values = (0..<plan.workers).map { worker in
            if let weight = plan.weightOfFile(worker: worker) ?? partitions?.weight(of: worker) { return weight }
            if plan.options.order == .withReplacement { return 1 }
            return Double(plan.partition(ofWorker: worker).rowCount) / mean
        }
        // One row changes a weight by 1 / mean. The margin allows for rounding.
        let oneRow = 1.001 / mean
        guard let least = values.min(), let most = values.max(), most - least > max(oneRow, 0.01 * least) else {
            return nil
        }
    }
}
