// Defines what the rules of the pilot share. The main thread uses them.

internal import Measurement
internal import Training

/// A way to draw samples, and to choose a step size from the trials on them. `Bench/Defaults` judges the rules.
protocol PilotRule {
    func search(_ setup: StepLadder.Setup) throws -> PilotResult
}

extension SampledProblem {
    /// The share of a sample that has an eighth of the rows, within `limits`, and `least` rows or more.
    ///
    /// The sample also has 400 rows outside the largest class. Otherwise the held-out loss would be mostly noise.
    func usualShare(within limits: ClosedRange<Double>, atLeast least: Double = 0) -> Double {
        let rows = Double(rowCount)
        let usual = min(max(rows / 8, limits.lowerBound), limits.upperBound)
        return min(1, max(usual, 400 / minorityShare, least) / rows)
    }
}
