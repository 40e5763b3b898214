// Defines what a run reports while it trains.

public import Measurement

/// The progress of a run, for display.
public struct TrainingProgress: Sendable {
    /// The passes over the rows so far, including a fraction of the current one.
    public let epoch: Double
    /// The planned number of epochs.
    public let epochs: Int
    /// The updates of the model so far.
    public let updates: UInt64
    /// Seconds of training so far, without evaluations.
    public let seconds: Double
    /// The loss at the last evaluation.
    public let loss: Double
    /// The evaluation that was just made; nil between evaluations.
    public let point: TrainingPoint?
}
