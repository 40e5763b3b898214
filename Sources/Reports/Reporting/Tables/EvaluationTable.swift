// Formats the table of one run's evaluations, which is printed during the run.

package import Measurement

/// A table with one line per evaluation of a run. Each line can be printed while the run continues.
package typealias EvaluationTable = RowTable<TrainingPoint>

extension RowTable where Row == TrainingPoint {
    /// Chooses the columns that apply to `start`, the evaluation of the initial model. The column of updates is made
    /// wide enough for `updates`, the expected total. A short table has at most 80 characters per line.
    package init(
        _ start: TrainingPoint, hasTest: Bool, hasTrainLoss: Bool, hasGradientNorm: Bool, updates: Double,
        isShort: Bool = false
    ) {
        let quality = QualityFields(start, hasTest: hasTest)
        // The cap keeps the conversion to `Int` from overflowing.
        let updatesWidth = Quantity.grouped(Int(min(updates, 1e9))).count
        var fields: [Field] = [
            .number("epoch") { Quantity.number($0.epoch, digits: 3) },
            .number("updates", width: updatesWidth) { Quantity.grouped($0.updates) },
            .number("seconds") { Quantity.fixed($0.seconds, decimals: 3) }, quality.loss,
        ]
        if hasTest && hasTrainLoss { fields.append(quality.trainLoss) }
        fields += quality.scores
        if hasGradientNorm { fields.append(.number("gradient norm^2") { Self.text($0.gradientNormSquared) }) }
        if start.consensusDistance != nil {
            fields.append(.number("consensus", width: 9) { Self.text($0.consensusDistance) })
        }
        self.init(fields, width: isShort ? Terminal.shortWidth : Terminal.width)
    }

    private static func text(_ value: Double?) -> String { value.map { Quantity.number($0, digits: 3) } ?? "-" }
}

/// The columns that show how good a model is.
struct QualityFields {
    /// The prefix of a loss that was estimated from a sample of the rows.
    static let sampleMark = "~"

    let loss: EvaluationTable.Field
    let trainLoss: EvaluationTable.Field
    /// The accuracy and the AUC, or R2 for regression. A model in C or Python may have none.
    let scores: [EvaluationTable.Field]
    static var auc: EvaluationTable.Field { .number("AUC", width: 7) { TrainingTables.text($0.auc) } }

    /// `point` is the first evaluation of the run.
    init(_ point: TrainingPoint, hasTest: Bool) {
        let text = Self.lossText(point)
        let name = point.rmse != nil ? "RMSE" : "loss"
        let mark: @Sendable (TrainingPoint) -> String = { $0.sampledRows == nil ? "" : Self.sampleMark }
        // Only training rows are sampled, so a test loss has no mark. The mark takes one more character.
        let isLossMarked = !hasTest && point.sampledRows != nil
        loss = .number((hasTest ? "test " : "") + name, width: isLossMarked ? 8 : 7) {
            (hasTest ? "" : mark($0)) + text($0.loss)
        }
        trainLoss = .number("train " + name) { mark($0) + text($0.trainLoss) }
        let accuracy = EvaluationTable.Field.number("accuracy", width: 7) { TrainingTables.text($0.accuracy) }
        let r2 = EvaluationTable.Field.number("R2", width: 7) { TrainingTables.text($0.r2) }
        let first = point.accuracy != nil ? accuracy : point.r2 != nil ? r2 : nil
        scores = [point.prefersAUC == true ? nil : first, point.auc == nil ? nil : Self.auc].compactMap(\.self)
    }

    /// Returns the formatter for the mean loss. For ratings it shows the RMSE, as other tools do; the mean squared
    /// error is twice the loss.
    static func lossText(_ point: TrainingPoint?) -> @Sendable (Double?) -> String {
        let isRMSE = point?.rmse != nil
        return { loss in TrainingTables.text(isRMSE ? loss.map { (2 * $0).squareRoot() } : loss) }
    }
}
