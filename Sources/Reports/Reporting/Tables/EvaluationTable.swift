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
        if start.hasScore { fields.append(quality.accuracy) }
        if start.auc != nil { fields.append(quality.auc) }
        if hasGradientNorm { fields.append(.number("gradient norm^2") { Self.text($0.gradientNormSquared) }) }
        if start.consensusDistance != nil {
            fields.append(.number("consensus", width: 9) { Self.text($0.consensusDistance) })
        }
        self.init(fields, width: isShort ? Terminal.shortWidth : Terminal.width)
    }

    private static func text(_ value: Double?) -> String { value.map { Quantity.number($0, digits: 3) } ?? "-" }
}

extension TrainingPoint {
    /// Whether there is an accuracy or an R2. A model in C or Python may have neither.
    var hasScore: Bool { accuracy != nil || r2 != nil }
}

/// The columns that show how good a model is.
struct QualityFields {
    /// The prefix of a loss that was estimated from a sample of the rows.
    static let sampleMark = "~"

    let loss: EvaluationTable.Field
    let trainLoss: EvaluationTable.Field
    /// Accuracy, or R2 for regression.
    let accuracy: EvaluationTable.Field
    let auc = EvaluationTable.Field.number("AUC", width: 7) { TrainingTables.text($0.auc) }

    /// `point` is any evaluation of the run.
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
        accuracy =
            point.accuracy != nil
            ? .number("accuracy", width: 7) { TrainingTables.text($0.accuracy) }
            : .number("R2", width: 7) { TrainingTables.text($0.r2) }
    }

    /// Returns the formatter for the mean loss. For ratings it shows the RMSE, as other tools do; the mean squared
    /// error is twice the loss.
    static func lossText(_ point: TrainingPoint?) -> @Sendable (Double?) -> String {
        let isRMSE = point?.rmse != nil
        return { loss in TrainingTables.text(isRMSE ? loss.map { (2 * $0).squareRoot() } : loss) }
    }
}
