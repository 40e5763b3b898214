// Defines how a run compares with the run of one worker. Any thread may use these plain values.

extension RunRecord {
    /// How many times as fast a run was as one worker with the same seed and the same other settings.
    @_documentation(visibility: internal)
    public struct SpeedUp: Codable, Sendable, Equatable {
        public var inUpdatesPerSecond: Double
        /// One worker's time to `loss`, divided by `secondsToLoss`; nil if the run did not reach the loss.
        public var inTimeToLoss: Double?
        /// The final loss of one worker, plus 1 percent of its fall from the first loss; nil if it did not fall.
        public var loss: Double?
        /// The time of the run's first evaluation with at most this loss.
        public var secondsToLoss: Double?

        package init(inUpdatesPerSecond: Double) { self.inUpdatesPerSecond = inUpdatesPerSecond }
    }
}
