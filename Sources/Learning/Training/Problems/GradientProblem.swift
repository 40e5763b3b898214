// Lets workers in shared memory train a problem that offers only whole gradients, such as a user's own. All workers
// share one instance.

internal import Platform

/// Adapts a problem that cannot update its model row by row. Like a neural network, it only works with algorithms that
/// compute whole gradients.
struct GradientProblem: InPlaceProblem {
    private let problem: any MinibatchProblem

    init(_ problem: any MinibatchProblem) { self.problem = problem }

    var canStepInPlace: Bool { false }
    var hasSparseSteps: Bool { false }
    var outputCount: Int { 0 }
    /// The work per row. Eight adjacent parameters count as one, because they are processed together.
    var parametersPerRow: Double { Double(parameterCount) / 8 }

    func mergePeriod(replicas: Int, rows: Int) -> MergePeriod { preconditionFailure("replicas step along rows") }
    func makeSteps(spreadsPenalty: Bool) -> StepMaker { preconditionFailure("the problem has no steps along rows") }

    // MARK: As the problem itself

    var parameterCount: Int { problem.parameterCount }
    var rowCount: Int { problem.rowCount }
    var automaticStepSize: Double { problem.automaticStepSize }
    var summary: ProblemSummary { problem.summary }
    func place(_ ranges: NodeRanges) { problem.place(ranges) }

    func makeGradients(batchSize: Int) throws(InputError) -> any MinibatchGradients {
        try problem.makeGradients(batchSize: batchSize)
    }

    func makeEvaluator(team: WorkerTeam) throws(InputError) -> any ProblemEvaluator {
        try problem.makeEvaluator(team: team)
    }
}
