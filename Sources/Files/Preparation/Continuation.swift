// Chooses how a run protects what a saved model has learned.

internal import Datasets
internal import Objectives
internal import Platform
package import Training

/// How the training rows relate to the rows that a saved model was trained on, and how the run protects the model.
///
/// With the step size of a new model, a small file would overwrite what the model has learned. There are three remedies:
///
/// - A linear model gets a `Blend`, and keeps the step size of a new model. A blend takes back part of each weight's
///   change: the more, the larger the curvature of the earlier rows' loss in that weight.
/// - On dense rows, an `Anchor` is more exact, because it knows the correlations of the inputs. It is a penalty that
///   pulls towards the saved parameters. It needs small steps, and an algorithm that computes whole gradients.
/// - Other models only get small steps, which slow the forgetting.
///
/// Small steps are proportional to the file's share of all rows so far, like the weight of a new term in a running mean.
///
/// In a further pass, each file is added to the curvature once more. That is the incremental Gauss-Newton method
/// (Bertsekas 1996), which approaches the model of the joined files.
package struct Continuation: Sendable {
    /// The curvatures of the earlier rows and of the new ones, from which a `Blend` is made.
    typealias Curvatures = (earlier: FeatureCurvature, new: FeatureCurvature)

    /// The number of rows that a model without a history is assumed to have been trained on. If the new file has more
    /// rows, its row count is assumed instead.
    private static let assumedRows = 50_000
    /// The largest `stepShare` for rows that the model was already trained on. It is small, because a second run can only
    /// refine the fit or overfit.
    private static let shareForRepeatedFile = 0.25
    /// The lower limit of `stepShare`. Smaller steps would be lost when the weights are rounded to single precision.
    private static let leastShare = 1e-4

    /// Whether the model was trained on other rows, which it could forget.
    package let hasOtherRows: Bool
    /// How many times these rows are added to the model's curvature. It is 0 if they would outweigh the other files.
    let weight: Int
    /// The number of these rows and the earlier ones together.
    let allRows: Int
    /// The penalty that stands in for the earlier rows; nil if the model has no saved moments, or no other rows.
    package private(set) var anchor: Anchor?
    /// The blend that is used if there is no anchor.
    private let possibleBlend: Blend?
    /// The `stepShare` without a blend.
    private let smallStepShare: Double
    /// The earlier rows' share of `allRows`.
    private let earlierShare: Double
    private let earlier: TrainingHistory?

    package var blend: Blend? { anchor == nil ? possibleBlend : nil }
    /// The factor by which to multiply the step size that a new model would get on these rows. It is at most 1.
    package var stepShare: Double { blend == nil ? smallStepShare : 1 }
    /// Whether an anchor or a blend protects what the model has learned.
    package var isProtected: Bool { anchor != nil || blend != nil }

    /// The `TrainingHistory.length` of the runs that trained a blended model with `optimizer`, and their share of all
    /// rows. The joined files would get about the mean of that length and the new file's. Nil if it is not known.
    package func earlierRuns(with optimizer: String?) -> (length: Double, share: Double)? {
        guard blend != nil, let length = earlier?.length, earlier?.optimizer == optimizer else { return nil }
        return (length, earlierShare)
    }

    /// The same continuation for an algorithm that may not compute whole gradients. A blend replaces the anchor if
    /// there is one.
    package var forAnyAlgorithm: Continuation {
        var other = self
        if possibleBlend != nil { other.anchor = nil }
        return other
    }

    /// - Parameters:
    ///   - file: The history that a new model would get from the training rows.
    ///   - newShare: The share of the file's values that belong to features, users or items that the model lacks. Their
    ///   parameters start untrained, so they need large steps however much the model has seen.
    ///   - isFactorisation: Whether the model is a matrix factorisation. Its factors overfit a file much sooner than
    ///   weights do, so they get half the step size.
    ///   - moments: The curvature that the earlier dense rows gave the model.
    init(
        on file: TrainingHistory, after earlier: TrainingHistory?, newShare: Double, isFactorisation: Bool,
        moments: InputMoments? = nil, curvatures: Curvatures? = nil
    ) {
        let isRepeated = earlier?.contains(file) ?? false
        let isHistoryComplete = earlier != nil && earlier?.isPartial != true
        let recordedRows = earlier?.rows ?? 0
        let unrecordedRows = max(Self.assumedRows, recordedRows == 0 ? file.rows : 0)
        let earlierRows = recordedRows + (isHistoryComplete ? 0 : unrecordedRows)
        let weight = earlier?.weight(adding: file) ?? 1
        let passes = earlier?.passes ?? 1
        self.weight = weight
        hasOtherRows = !(earlier?.hasOnly(file) ?? false)
        allRows = earlierRows + (isRepeated ? 0 : file.rows)
        let fileShare = Double(file.rows) / Double(allRows)
        earlierShare = max(0, 1 - fileShare)
        self.earlier = earlier
        let blend = curvatures.map {
            Blend(earlier: $0.earlier, rows: passes * earlierRows, new: $0.new, weight: weight)
        }
        possibleBlend = hasOtherRows ? blend : nil
        // New categories need larger steps than an anchor allows, so a file with many of them gets the blend.
        let prefersAnchor = newShare <= fileShare || blend == nil
        if hasOtherRows, let moments, prefersAnchor {
            // A file that adds nothing counts as a single row, so the penalty keeps the model as it is.
            anchor = Anchor(moments, rowCount: max(1, weight * file.rows))
        }
        // Small steps are usually twice the file's share. But an anchor raises the curvature by the inverse of that
        // share, so twice the share would be unstable.
        let needsHalfStep = isFactorisation || anchor != nil
        let proportionalShare = needsHalfStep ? fileShare : 2 * fileShare
        if isRepeated {
            // The anchor holds each earlier file once per pass, so its curvature grows with the passes.
            let stableShare = anchor == nil ? proportionalShare : proportionalShare / Double(passes)
            smallStepShare = max(min(stableShare, Self.shareForRepeatedFile), Self.leastShare)
        } else {
            smallStepShare = max(min(1, proportionalShare), newShare, Self.leastShare)
        }
    }

    /// A note if the run leaves the model as it is; nil otherwise.
    package var note: String? {
        guard isProtected && weight == 0 else { return nil }
        return "the model stays as it is, because more training on these rows would outweigh its other files; "
            + "\(Setting.stepSize) trains it anyway"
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
