// Reduces the damping of merges of frequent features if the step size is large.

/// A divisor that weakens the damping of merges.
///
/// A merge scales a worker's changes down (damps them), the more so the higher their curvature. The curvatures are
/// upper bounds, and their full values would cancel the gain of a step size above `auto`.
///
/// Too little damping makes merges overshoot. So the divisor is small if the bounds are tight, and falls to 1 as the
/// step size decays.
struct DampingDiscount {
    /// How loose the bounds are: their sum, divided by the sum of the true curvatures along single features.
    let looseness: Double
    /// The typical number of features that occur together in a row. Along the sum of such features, the curvature is
    /// `groupSize` times that of a single one.
    let groupSize: Double
    /// The step size `auto` per row. Up to this step size, the divisor is 1.
    var automaticStep: Double = .infinity

    /// The divisor for a step size. It is limited so that enough damping remains for `groupSize` features that occur
    /// together, and for at least two.
    func divisor(atStep step: Double) -> Float {
        let largestSafe = looseness / max(2, groupSize)
        return Float(max(1, min(step / automaticStep, largestSafe)))
    }
}
