// Chooses the penalty and the step size for continuing to train a saved model.

internal import Datasets
internal import Objectives
internal import Platform
internal import Reporting
package import Training

/// How the training rows relate to the rows that a saved model was trained on, and the step size that follows.
///
/// With the step size of a new model, a small file would overwrite what the model has learned. With the small final
/// step size of the last run, a large file would have no effect. So the step size is proportional to the file's share
/// of all rows so far, like the weight of a new term in a running mean. That only slows the forgetting. A linear model
/// on dense rows also gets an `Anchor`, which stops it.
///
/// In a further pass, each file is added to the anchor once more. That is the incremental Gauss-Newton method
/// (Bertsekas 1996), which approaches the model of the joined files.
package struct Continuation: Sendable {
    /// The number of rows that a model without a history is assumed to have been trained on. If the new file has more
    /// rows, its row count is assumed instead.
    private static let assumedRows = 50_000
    /// The largest `stepShare` for rows that the model was already trained on. It is small, because a second run can only
    /// refine the fit or overfit.
    private static let shareForRepeatedFile = 0.25
    /// The lower limit of `stepShare`. Smaller steps would be lost when the weights are rounded to single precision.
    private static let leastShare = 1e-4

    /// The factor by which to multiply the step size that a new model would get on these rows. It is at most 1.
    package let stepShare: Double
    /// Whether the model was trained on these rows before.
    package let isRepeated: Bool
    /// Whether the model was trained on other rows, which it could forget.
    package let hasOtherRows: Bool
    /// How many times these rows are added to the model's curvature.
    let weight: Int
    /// The penalty that stands in for the earlier rows; nil if the model has no saved curvature, or no other rows.
    package let anchor: Anchor?
    private let reason: String

    /// - Parameters:
    ///   - file: The history that a new model would get from the training rows.
    ///   - newShare: The share of the file's values that belong to features, users or items that the model lacks. Their
    ///   parameters start untrained, so they need large steps however much the model has seen.
    ///   - isFactorisation: Whether the model is a matrix factorisation. Its factors overfit a file much sooner than
    ///   weights do, so they get half the step size.
    ///   - moments: The curvature that the earlier rows gave the model.
    init(
        on file: TrainingHistory, after earlier: TrainingHistory?, newShare: Double, isFactorisation: Bool,
        moments: InputMoments? = nil
    ) {
        isRepeated = earlier?.contains(file) ?? false
        hasOtherRows = earlier?.hasOnly(file) != true
        weight = earlier?.weight(adding: file) ?? 1
        // A file that adds nothing counts as a single row, so the penalty keeps the model as it is.
        let weightedRows = max(1, weight * file.rows)
        anchor = hasOtherRows ? moments.map { Anchor($0, rowCount: weightedRows) } : nil
        let isCounted = earlier != nil && earlier?.isPartial != true
        let uncounted = max(Self.assumedRows, (earlier?.rows ?? 0) == 0 ? file.rows : 0)
        let seen = (earlier?.rows ?? 0) + (isCounted ? 0 : uncounted)
        // An anchor raises the curvature by the inverse of the file's share, so twice that share would be unstable.
        let factor: Double = isFactorisation || anchor != nil ? 1 : 2
        if isRepeated {
            let passes = anchor == nil ? 1 : earlier?.passes ?? 1
            let byRows = factor * Double(file.rows) / (Double(seen) * Double(passes))
            stepShare = max(min(byRows, Self.shareForRepeatedFile), Self.leastShare)
            reason = "the model was trained on these rows before"
            return
        }
        let byRows = min(1, factor * Double(file.rows) / (Double(seen) + Double(file.rows)))
        stepShare = max(byRows, newShare, Self.leastShare)
        let added = "the file adds \(Quantity.grouped(file.rows)) \(file.rows == 1 ? "row" : "rows")"
        reason =
            if newShare > byRows {
                "\(Quantity.percent(newShare)) of the file is new to the model"
            } else if isCounted {
                "\(added) to the model's \(Quantity.grouped(seen))"
            } else {
                "\(added) to an assumed \(Quantity.grouped(seen)), as the model has no full count"
            }
    }

    /// A sentence for the user that gives `stepShare` and the reason for it.
    package var stepNote: String {
        if anchor != nil {
            let kept =
                weight == 0 ? "as it is, so that they do not outweigh its other files" : "fitted to the earlier rows"
            return "\(reason); a penalty keeps the model \(kept), and \(Setting.stepSize) trains without that penalty"
        }
        return stepShare == 1
            ? "\(reason), so the step size is that of a new model"
            : "\(reason), so the step size is \(Quantity.number(stepShare, digits: 2)) times that of a new model; "
                + "\(Setting.stepSize) sets another"
    }
}

extension HashedRows {
    /// A hash of the row count and of up to 256 evenly spaced rows. A later run uses it to recognise the same training
    /// data.
    func fingerprint(_ checksum: (Self) -> UInt64) throws(InputError) -> UInt64 {
        let count = min(rowCount, 256)
        return checksum(try copy((0..<count).map { $0 * rowCount / count })) &+ UInt64(rowCount)
    }
}
