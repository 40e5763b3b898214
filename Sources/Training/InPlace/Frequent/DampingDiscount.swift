// Decides how much less a merge of frequent features is damped at long steps. Any thread may use these plain values.

/// A divisor for the features' curvatures. These are bounds, and their full damping would undo the gain of a step above `auto`.
///
/// Too little damping makes merges overshoot. So the discount is small if the bounds are tight, and ends as the step size decays.
struct DampingDiscount {
    /// The sum of the bounds, divided by the sum of the true curvatures along single features.
    let looseness: Double
    /// How many features usually occur together. Along their sum, the curvature is that many times as high.
    let groupSize: Double
    /// Steps along a row get no discount up to this size.
    var automaticStep: Double = .infinity

    /// Leaves enough damping for a group, and at least for a pair.
    func divisor(atStep step: Double) -> Float {
        Float(max(1, min(step / automaticStep, looseness / max(2, groupSize))))
    }
}
