/// The metrics of one model on one set of rows.
public struct Evaluation: Sendable, Codable, Equatable {
    /// The mean loss over the rows, without the penalty.
    public var loss: Double
    /// The share of rows with the right predicted class; nil for regression.
    public var accuracy: Double?
    /// The area under the ROC curve, where ties count half; nil for regression, or if one class is missing.
    public var auc: Double?
    /// 1 - (residual sum of squares) / (total sum of squares); nil for classification, or if all targets are equal.
    public var r2: Double?
    /// The root of the mean squared error, for ratings only.
    public var rmse: Double?
    /// The number of rows in the sample; nil if all rows were evaluated.
    public var sampledRows: Int?
    /// Additional metrics by name, computed by a host program.
    package var figures: [String: Double]?

    /// Creates an evaluation. Leave out the metrics that do not apply to the model.
    public init(loss: Double, accuracy: Double? = nil, auc: Double? = nil, r2: Double? = nil) {
        self.loss = loss
        self.accuracy = accuracy
        self.auc = auc
        self.r2 = r2
    }
}

/// The metrics that an evaluation computes. Each costs a pass over the rows.
public struct EvaluationFigures: OptionSet, Sendable {
    public let rawValue: UInt8

    public init(rawValue: UInt8) { self.rawValue = rawValue }

    /// Loss, and accuracy or R2, on the test rows.
    public static let heldOut = EvaluationFigures(rawValue: 1)
    /// The mean loss on the training rows; if there are no test rows, accuracy or R2 as well.
    public static let training = EvaluationFigures(rawValue: 2)
    /// The gradient of the objective over the training rows.
    public static let gradient = EvaluationFigures(rawValue: 4)
    /// The AUC of the test rows, or of the training rows if there are no test rows. Computing it sorts the scores of
    /// all these rows.
    public static let auc = EvaluationFigures(rawValue: 8)
    /// Use a sample of the training rows (`SampledRows`) for everything but the gradient.
    public static let sample = EvaluationFigures(rawValue: 16)
}

/// A sample of rows. An evaluation divides the rows into up to 256 parts, and the sample takes the first eighth of
/// each. The sample therefore represents all labels even if the rows are sorted by label.
package enum SampledRows {
    /// The sample has one row out of this many.
    package static let of = 8

    /// The first rows of `part`; at least one, unless the part is empty.
    static func head(of part: Range<Int>) -> Range<Int> {
        part.lowerBound..<part.lowerBound + (part.count + of - 1) / of
    }
}
