// Weights the workers' models by their numbers of rows. Any thread may use these plain values.

internal import Datasets

/// The weights in an average of models that have made several steps alone: N times each worker's share of the rows.
///
/// Weights on the steps would not do. Each model moves towards the minimum of its own rows at any step size, so the
/// weights would fade out, and the steps of a worker with many rows could diverge.
struct ModelWeights: Sendable {
    /// By rank. Their mean is 1.
    let values: [Double]

    /// Nil if the workers' rows differ by at most one row or 1%. Weights on the steps are then as good, and take no
    /// extra pass over the model.
    init?(_ plan: RunPlan, _ partitions: RowPartitions?) {
        let mean = Double(plan.rowCount) / Double(plan.workers)
        values = (0..<plan.workers).map { worker in
            if let weight = plan.weightOfFile(worker: worker) ?? partitions?.weight(of: worker) { return weight }
            if plan.options.order == .withReplacement { return 1 }
            return Double(plan.partition(ofWorker: worker).rowCount) / mean
        }
        guard let least = values.min(), let most = values.max(), most - least > max(1.001 / mean, 0.01 * least) else {
            return nil
        }
    }
}
