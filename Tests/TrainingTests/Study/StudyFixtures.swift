import Datasets
import Kernels
import Measurement
import Messaging
import Objectives
import Platform

@testable import Training

/// The gradient error of a run's first epoch, as the study finds it.
func studiedError(
    _ problem: any MinibatchProblem, _ algorithm: String, workers: Int = 1,
    _ change: (inout TrainingOptions) throws -> Void = { _ in }
) throws -> RunRecord.GradientError? {
    var options = TrainingOptions(try Algorithm(parsing: algorithm))
    options.epochs = 2
    options.order = .shuffled
    options.stepSize = StepSize(0.1, decay: 0.5)
    options.needsStaleness = true
    try change(&options)
    var record = try trainingRun(problem, workers: workers, options).run().record
    let ranks = try TrainingRun.rankCount(problem: problem, workers: workers, options: options)
    try StalenessStudy(
        problem, workers: workers, options, team: team(workers), ranks: ranks.map(team), stop: StopRequest()
    )
    .explain(&record)
    return record.gradientError
}

extension PlainLinearModel {
    /// The gradient error of updates with gamma = 0.1, each with its rows and the version that it read.
    func gradientError(of updates: [(rows: [Int], read: Int)], isSampled: (Int) -> Bool = { _ in true }) -> Double {
        var models = [zeros]
        var (errors, norms) = (0.0, 0.0)
        for (t, update) in updates.enumerated() {
            let (old, new) = (models[update.read], models[t])
            models.append(new.plus(-0.1, gradient(old, of: update.rows)))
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
