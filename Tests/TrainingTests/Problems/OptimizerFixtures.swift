import Datasets
import Kernels
import Measurement
import Messaging
import Objectives
import Platform
import Testing

@testable import Training

/// Each built-in optimizer that can skip zeros, with the setting that makes it do so.
let sparseOptimizers: [String] = OptimizerKind.builtIn.map(\.facts).compactMap { facts in
    if facts.canBeLazy { return "\(facts.name):lazy=yes" }
    return facts.sumsSquares ? facts.name : nil
}

/// The options for two epochs over the rows in their order.
func optimizing(_ algorithm: String, with optimizer: String, batchSize: Int = 1) throws -> TrainingOptions {
    var options = TrainingOptions(try Algorithm(parsing: algorithm))
    options.stepRule.optimizer = try OptimizerConfiguration(parsing: optimizer)
    options.batchSize = batchSize
    options.epochs = 2
    options.order = .sequential
    options.stepSize = StepSize(0.02)
    return options
}

/// One problem of each kind that has sparse steps, with 48 rows.
func sparseProblems(l2: Double = 0) throws -> [any MinibatchProblem] {
    let ratings = try RatingsDataset(
        (0..<48).map { (user: "u\($0 / 2)", item: "i\($0 % 7)", value: Float(1 + $0 % 5)) })
    return [
        LinearProblem(objective: LinearObjective(l2: l2), train: try skewedRows(48)),
        try SoftmaxProblem(l2: l2, train: skewedRows(48, features: 1_000, classes: 3)),
        try sparseNetwork(features: 400, hidden: [11], l2: l2),
        try RatingsProblem(factors: 9, l2: 0.1, train: ratings),
    ]
}

/// A problem whose dense gradients show a lazy optimizer which coordinates the rows touch, even where their terms cancel.
struct WithMarkedGradients: MinibatchProblem {
    let problem: any SparseRowProblem

    var parameterCount: Int { problem.parameterCount }
    var rowCount: Int { problem.rowCount }
    var automaticStepSize: Double { problem.automaticStepSize }
    var summary: ProblemSummary { problem.summary }

    func makeGradients(batchSize: Int) throws(InputError) -> any MinibatchGradients {
        try MarkedGradients(problem.makeGradients(batchSize: batchSize), of: problem)
    }

    func makeEvaluator(team: WorkerTeam) throws(InputError) -> any ProblemEvaluator {
        try problem.makeEvaluator(team: team)
    }
}
