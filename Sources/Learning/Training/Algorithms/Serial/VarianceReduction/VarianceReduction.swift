// Chooses between shared memory and messages for variance-reduced SGD. The coordinator and the ranks read these plain
// values.

internal import DataRows
internal import Messaging
internal import Platform

/// The state that SVRG and SAGA have in common. In shared memory, both use `VarianceReducedTrainer`.
struct VarianceReduction: Sendable {
    static let options: Set<AlgorithmOption> = [.batchSize, .partition, .collective, .clock]

    let plan: RunPlan
    /// The training rows of a linear model; nil for other models.
    let rows: LinearRows?
    let reducer: any Reducer

    init(_ run: RunPlan) throws(InputError) {
        try run.refuseImportance()
        plan = run
        rows = run.capabilities.linearRows
        reducer = try run.reducer()
    }

    /// Whether workers share memory. They do if the model is linear, unless an option of the run requires messages.
    var sharesMemory: Bool { rows != nil && !plan.rulesOutSingleRowsInPlace }

    func stepFacts(workers: Int) throws(InputError) -> StepFacts {
        StepFacts(ownSize: try automaticStepSize(), staleness: sharesMemory ? Double(workers - 1) : 0)
    }

    /// The step size `auto`: 1 / (3 L), where L is the curvature of the row with the largest norm (Defazio et al.
    /// 2014). Nil if the model is not linear.
    private func automaticStepSize() throws(InputError) -> Double? {
        guard let rows else { return nil }
        var maxNormSquared = 1e-30  // above 0, to avoid a division by 0
        try rows.forEachRow { _, row in maxNormSquared = max(maxNormSquared, row.normSquared) }
        return 1 / (3 * (rows.curvature * maxNormSquared + rows.l2))
    }
}
