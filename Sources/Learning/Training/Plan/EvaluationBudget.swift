// Chooses the default evaluation schedule, which takes at most a fifth of the training time.

internal import Losses

/// Chooses how often a run is evaluated, and on which rows.
///
/// The schedule depends only on counts, so that the same data and epochs give the same evaluation points on every
/// machine. It assumes that evaluating a row takes 0.45 of the time of training on it. So evaluations may visit 2/5 as
/// many rows as training does, which takes 0.18 of the training time. The measured ratio is 0.2 to 0.45, and 0.5 for
/// softmax regression, with all threads at work.
struct EvaluationBudget {
    /// A run without test rows is evaluated on a sample if it has fewer epochs than this. Its final evaluation on all
    /// rows already uses up the budget.
    private static let fewEpochs = 5
    /// Data sets with fewer rows than this are not sampled. A sample would be too noisy, and a full pass takes no
    /// noticeable time.
    static let fewRows = 8_192
    /// If a pass over the rows has fewer multiplications than this, every epoch is evaluated. Such a pass takes less
    /// than 0.1 ms.
    private static let smallPass = 100_000.0

    /// Epochs from one evaluation to the next.
    let epochsPerEvaluation: Int
    /// When the training loss is computed in addition to the test loss.
    let trainLoss: EvaluationTimes
    /// Whether training losses before the last are computed on a sample of the rows.
    let samplesTrainingRows: Bool

    /// The schedule for M training rows that take `rowWork` multiplications each. `heldOutRows` is the number of test
    /// rows, nil without any. `startsAtZero` says that evaluating the initial model takes no multiplications.
    init(epochs: Int, rows: Int, heldOutRows: Int?, rowWork: Double, startsAtZero: Bool) {
        if Double(rows) * rowWork < Self.smallPass {
            epochsPerEvaluation = 1
            trainLoss = .ends
            samplesTrainingRows = false
            return
        }
        let epochRows = Double(rows)
        let budgetRows = 2 * Double(epochs) * epochRows / 5
        let initialEvaluations = startsAtZero ? 0.0 : 1
        let usesSample = heldOutRows == nil && epochs < Self.fewEpochs && rows >= Self.fewRows
        let evaluatedTrainingRows = usesSample ? epochRows / Double(SampledRows.of) : epochRows
        let rowsPerEvaluation = heldOutRows.map(Double.init) ?? evaluatedTrainingRows
        // The last evaluation is always made.
        let affordableEvaluations = max(
            1, min(Double(epochs), budgetRows / rowsPerEvaluation - initialEvaluations).rounded(.down))
        let period = (Double(epochs) / affordableEvaluations).rounded(.up)
        let evaluations = (Double(epochs) / period).rounded(.up) + initialEvaluations
        let spareRows = budgetRows - rowsPerEvaluation * evaluations
        epochsPerEvaluation = Int(period)
        samplesTrainingRows = usesSample
        // Spend the spare rows on the training loss: of the initial and the final model, or only of the final one.
        let affordsBothEnds = spareRows >= epochRows * (1 + initialEvaluations)
        trainLoss = if affordsBothEnds { .ends } else if spareRows >= epochRows { .end } else { .never }
    }
}
