// Defines the protocol and the helpers that all rules of the pilot share. Runs on the main thread.

internal import Measurement
internal import Training

/// A strategy of the pilot: it draws samples of the rows, and chooses a step size from trials on them.
/// `Bench/Checks/Defaults` evaluates the strategies.
protocol PilotRule {
    func search(_ setup: PilotSetup) throws -> PilotResult
}

extension SampledProblem {
    /// The share of the rows to sample. The sample is an eighth of the rows, clamped to `limits`, and has at least
    /// `least` rows.
    ///
    /// It also has at least 400 rows outside the largest class. Otherwise the held-out loss would be mostly noise.
    func usualShare(within limits: ClosedRange<Double>, atLeast least: Double = 0) -> Double {
        let rows = Double(rowCount)
        let usual = min(max(rows / 8, limits.lowerBound), limits.upperBound)
        return min(1, max(usual, 400 / minorityShare, least) / rows)
    }
}
