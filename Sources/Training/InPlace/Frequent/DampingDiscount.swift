// Decides how much less a merge of frequent features is damped at long steps. Any thread may use these plain values.

/// A divisor for the features' curvatures. These are bounds, and their full damping would undo the gain of a step above `auto`.
///
/// Too little damping makes merges overshoot. So the discount is small if the bounds are tight, and ends as the step size decays.
struct DampingDiscount {
    /// The sum of the bounds, divided by the sum of the true curvatures along single features.
    let looseness: Double
    /// Steps along a row get no discount up to this size.
    var automaticStep: Double = .infinity

    /// Half of the looseness leaves enough damping for pairs of features that always occur together.
    func divisor(atStep step: Double) -> Float { Float(max(1, min(step / automaticStep, looseness / 2))) }
}
