// Defines what a run reports while it trains.

public import Measurement

/// The progress of a run, for display.
public struct TrainingProgress: Sendable {
    public let epoch: Double
    public let epochs: Int
    public let updates: UInt64
    /// Seconds of training so far, without evaluations.
    public let seconds: Double
    /// The loss at the last evaluation.
    public let loss: Double
    /// The evaluation that was just made; nil between evaluations.
    public let point: TrainingPoint?
}
