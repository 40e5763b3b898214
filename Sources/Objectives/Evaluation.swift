internal import Kernels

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
    /// Further figures by name, which a host program has computed.
    package var figures: [String: Double]?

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
@_documentation(visibility: internal)
public enum SampledRows {
    /// One in this many rows is in the sample.
    public static let of = 8

    /// The first rows of `part`; at least one, unless the part is empty.
    static func head(of part: Range<Int>) -> Range<Int> {
        part.lowerBound..<part.lowerBound + (part.count + of - 1) / of
    }
}

/// Returns the area under the ROC curve: the probability that a positive row has a higher score than a negative one, where ties count half.
///
/// `scores` and `labels` (+1 or -1) must have the same length. nil if a class is missing.
@_documentation(visibility: internal)
public func areaUnderROC(scores: some Sequence<Float>, labels: some Sequence<Float>) -> Double? {
    // One word per row: the score as an integer with the same order, then the class.
    var keys: [UInt64] = []
    keys.reserveCapacity(scores.underestimatedCount)
    var positives = 0
    for (score, label) in zip(scores, labels) {
        let bits = (score + 0).bitPattern  // + 0: -0 becomes 0
        let ordered = bits & 0x8000_0000 == 0 ? bits | 0x8000_0000 : ~bits
        keys.append(UInt64(ordered) << 1 | (label > 0 ? 1 : 0))
        positives += label > 0 ? 1 : 0
    }
    let negatives = keys.count - positives
    guard positives > 0 && negatives > 0 else { return nil }
    // All pairs tie, as for a model of zeros.
    if keys.allSatisfy({ $0 >> 1 == keys[0] >> 1 }) { return 0.5 }
    sortByKey(&keys)
    // Twice the Mann-Whitney statistic. Each pair of a positive and a negative row counts 2 if the positive row has the
    // higher score, and 1 if they tie.
    var twicePairs = 0.0
    var negativesBelow = 0
    var start = 0
    while start < keys.count {
        var end = start
        var tiedPositives = 0
        while end < keys.count && keys[end] >> 1 == keys[start] >> 1 {
            tiedPositives += Int(keys[end] & 1)
            end += 1
        }
        let tiedNegatives = end - start - tiedPositives
        twicePairs += Double(tiedPositives) * Double(2 * negativesBelow + tiedNegatives)
        negativesBelow += tiedNegatives
        start = end
    }
    return twicePairs / 2 / Double(positives) / Double(negatives)
}

/// The AUC of a softmax of the classes 0 and 1, from the two scores of each row; nil if a score is not finite.
func areaUnderROC(pairs: [Float], classes: [Float]) -> Double? {
    guard pairs.allSatisfy(\.isFinite) else { return nil }
    return areaUnderROC(scores: classes.indices.lazy.map { pairs[2 * $0 + 1] - pairs[2 * $0] }, labels: classes)
}
