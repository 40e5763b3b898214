// Says on which rows a study's searches compare their models.

import Losses
import Measurement
import Training

/// The rows whose loss a search looks at. They are the same for all runs.
struct Judge: Hashable, Sendable {
    /// From this many rows on, a fixed eighth of them is enough.
    private static let manyRows = 100_000

    let isOnTestRows: Bool
    let isSample: Bool

    /// The test rows if there are any, and otherwise the training rows. Only built-in models can sample them.
    init(of problem: any MinibatchProblem, prefersTestRows: Bool = true, maySample: Bool = true) {
        let test = prefersTestRows ? problem.summary.test?.rows : nil
        isOnTestRows = test != nil
        isSample = maySample && problem is any SampledProblem && test ?? problem.rowCount >= Self.manyRows
    }

    var figures: EvaluationFigures {
        if isOnTestRows {
            isSample ? [.heldOut, .testSample] : .heldOut
        } else {
            isSample ? [.training, .sample] : .training
        }
    }

    func loss(of result: TrialResult) -> Double { (isOnTestRows ? result.testLoss : result.trainingLoss) ?? .infinity }
}
