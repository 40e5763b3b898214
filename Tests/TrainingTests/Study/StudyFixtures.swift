import Datasets
import Kernels
import Measurement
import Messaging
import Objectives
import Platform
import SwitchModel

@testable import Training

/// The gradient error of a run's first epoch, as the study finds it.
func studiedError(
    _ problem: any MinibatchProblem, _ algorithm: String, workers: Int = 1,
    _ change: (inout TrainingOptions) throws -> Void = { _ in }
) throws -> RunRecord.GradientError? {
    var scope = StudyScope()
    scope.measuresControls = true
    return try studied(problem, algorithm, workers: workers, scope, change).gradientError
}

/// The `count` repeats that the study makes for a run.
func studiedRepeats(
    _ problem: any MinibatchProblem, _ algorithm: String, workers: Int = 1, count: Int = 2,
    _ change: (inout TrainingOptions) throws -> Void = { _ in }
) throws -> [RunRecord.Repeat] {
    var scope = StudyScope()
    scope.repeatCount = count
    return try studied(problem, algorithm, workers: workers, scope, change).repeats
}

/// The record of a run of two epochs, after its study.
func studied(
    _ problem: any MinibatchProblem, _ algorithm: String, workers: Int, _ scope: StudyScope,
    _ change: (inout TrainingOptions) throws -> Void
) throws -> RunRecord {
    var options = TrainingOptions(try Algorithm(parsing: algorithm))
    options.epochs = 2
    options.order = .shuffled
    options.stepSize = StepSize(0.1, decay: 0.5)
    options.needsStaleness = true
    try change(&options)
    var record = try trainingRun(problem, workers: workers, options).run().record
    let ranks = try TrainingRun.rankCount(problem: problem, workers: workers, options: options)
    try RunExplainer(
        problem, workers: workers, options, team: team(workers), ranks: ranks.map(team), stop: StopRequest()
    )
    .explain(&record, scope)
    return record
}

extension TrainingOptions {
    /// Virtual time in which each gradient takes a millisecond, and messages take no time.
    mutating func useFreeNetwork() throws {
        clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0))
        clock.computeSeconds = 1e-3
    }
}

/// One problem of each built-in kind.
func builtInProblems() throws -> [any MinibatchProblem] {
    let ratings = try RatingsDataset(
        (0..<30).map { (user: "u\($0 % 4)", item: "i\($0 % 7)", value: Float(1 + $0 % 5)) })
    let network = try MultilayerPerceptron(inputs: 3, hidden: [4], outputs: 3, loss: .softmax)
    return try PlainLinearModel.Kind.allCases.map { try PlainLinearModel($0).problem } + [
        try RatingsProblem(factors: 3, l2: 0.1, train: ratings),
        try DenseProblem(network: network, train: denseRows(24)),
    ]
}

extension PlainLinearModel {
    /// The gradient error of updates with gamma = 0.1, each with its rows and the version that it read.
    func gradientError(
        of updates: [(rows: [Int], read: Int)], spreadsPenalty: Bool = false, isSampled: (Int) -> Bool = { _ in true }
    ) -> Double {
        var models = [zeros]
        var (errors, norms) = (0.0, 0.0)
        for (t, update) in updates.enumerated() {
            let (old, new) = (models[update.read], models[t])
            if spreadsPenalty {
                models.append(spreadStep(from: new, read: old, row: update.rows[0], 0.1))
            } else {
                models.append(new.plus(-0.1, gradient(old, of: update.rows)))
            }
            guard isSampled(t) else { continue }
            // On sparse rows the error leaves out the penalty.
            let both = [old, new].map {
                gradient($0, of: update.rows).plus(kind == .denseSoftmax ? 0 : -1, penaltyGradient($0))
            }
            let (error, norm) = (both[1].plus(-1, both[0]).norm, both[1].norm)
            errors += error * error
            norms += norm * norm
        }
        return (errors / norms).squareRoot()
    }
}

/// Rows that each have two features of their own.
func disjointRows(_ count: Int) throws -> SparseDataset {
    let rows = (0..<UInt32(count)).map { row -> (Float, [(UInt32, Float)]) in
        let label: Float = row % 3 == 0 ? -1 : 1
        return (label, [(2 * row, 1), (2 * row + 1, 0.5)])
    }
    return try SparseDataset(featureCount: 2 * count, rows: rows)
}
