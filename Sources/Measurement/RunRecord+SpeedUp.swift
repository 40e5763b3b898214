// Defines how a run compares with the run of one worker. Any thread may use these plain values.

extension RunRecord {
    /// How many times as fast a run was as one worker with the same seed and the same other settings.
    @_documentation(visibility: internal)
    public struct SpeedUp: Codable, Sendable, Equatable {
        public var inUpdatesPerSecond: Double
        /// One worker's time to `ownLoss` or else to `loss`, divided by `secondsToLoss`; nil if it is unknown.
        public var inTimeToLoss: Double?
        /// The final loss of one worker, plus 1 percent of its fall from the first loss; nil if it did not fall.
        public var loss: Double?
        /// The run's time to that loss, interpolated between two evaluations.
        public var secondsToLoss: Double?
        /// If the run missed `loss`: its own last loss, at which the times are compared instead.
        public var ownLoss: Double?
        /// `>` or `<` if `inTimeToLoss` is only a bound, because a run had the loss before its first evaluation.
        public var bound: String?
        /// In `speedUpOverFastest`: the algorithm of the single worker. `loss` is then the same for all algorithms.
        public var baseline: String?

        package init(inUpdatesPerSecond: Double) { self.inUpdatesPerSecond = inUpdatesPerSecond }
    }

    /// The speed-up over the fastest single worker of any algorithm. Nil unless `relaxed staleness` also ran one worker.
    @_documentation(visibility: internal)
    public var speedUpOverFastest: SpeedUp? {
        get { figures["speedUpOverFastest"] }
        set { figures["speedUpOverFastest"] = newValue }
    }
}
