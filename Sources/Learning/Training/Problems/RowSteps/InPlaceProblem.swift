// Defines the interface of problems whose parameters workers can update in place, in shared memory. All workers share
// one instance of a problem.

internal import Kernels
internal import Losses
internal import Platform

/// A problem that offers SGD steps in place. It also describes its rows, so that hogwild can choose a layout.
protocol InPlaceProblem: MinibatchProblem {
    /// Whether this instance supports steps in place. Default: true.
    var canStepInPlace: Bool { get }
    /// The step size `auto` for steps in place. Default: the one for single rows.
    var automaticInPlaceStepSize: Double { get }
    /// Whether a row changes only few parameters. Minibatches are then applied in place, too, row by row.
    var hasSparseSteps: Bool { get }
    /// The number of floats that a step stores per row: `RowStep.outputCount`.
    var outputCount: Int { get }
    /// The floats of scratch space for a minibatch. Default: `outputCount` for each row.
    func scratchCount(rows: Int) -> Int
    /// The mean number of parameters that a step on one row changes, as a measure of its cost. Eight adjacent
    /// parameters count as one, because they take no longer.
    var parametersPerRow: Double { get }
    /// The features of the rows, if each row has few of them. Default: nil.
    var sparseFeatures: (any SparseFeatures)? { get }

    /// An estimate of L, the largest eigenvalue of the objective's second derivative; nil if there is none.
    func largestCurvature() throws(InputError) -> Double?

    /// Whether workers can train on replicas of the whole model. Default: true.
    var hasReplicas: Bool { get }
    /// How often replicas must be merged. `rows` is the smallest number of rows that a replica has per epoch.
    func mergePeriod(replicas: Int, rows: Int) throws(InputError) -> MergePeriod

    /// Returns a function that makes the step of a worker on some parameters. With `spreadsPenalty`, the step on each
    /// row includes a share of the penalty; otherwise the algorithm applies the whole penalty itself. The step is valid
    /// while the function and the parameters exist.
    func makeSteps(spreadsPenalty: Bool) throws(InputError) -> StepMaker
    /// Makes a worker's step on whole minibatches, if that is faster than its step on each row. Default: nil.
    func makeBatchStep(_ setup: BatchSetup) throws(InputError) -> (any BatchStep)?
}

typealias StepMaker = @Sendable (SharedWorker, SharedParameters) -> ProblemStep

extension InPlaceProblem {
    var canStepInPlace: Bool { true }
    var automaticInPlaceStepSize: Double { automaticRowStepSize }
    var hasSparseSteps: Bool { true }
    var hasReplicas: Bool { true }
    func scratchCount(rows: Int) -> Int { rows * outputCount }
    var sparseFeatures: (any SparseFeatures)? { nil }
    func makeBatchStep(_ setup: BatchSetup) -> (any BatchStep)? { nil }
    func largestCurvature() throws(InputError) -> Double? { try capabilities.linearRows?.largestCurvature() }

    var hasDominantClass: Bool { capabilities.linearRows?.hasDominantClass ?? false }
}
