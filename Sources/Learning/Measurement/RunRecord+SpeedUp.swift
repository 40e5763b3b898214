// Defines how a run compares with the run of one worker.

extension RunRecord {
    /// The speed-up of a run over a run with one worker. Both runs have the same seed and the same other settings,
    /// except that `--straggler` does not slow the single worker.
    public struct SpeedUp: Codable, Sendable, Equatable {
        /// The run's updates per second, divided by those of the single worker.
        public var inUpdatesPerSecond: Double
        /// The same ratio for rows per second; nil if the speed of the single worker is unknown.
        package var inRowsPerSecond: Double?
        /// The time that one worker needed to reach the target loss, divided by `secondsToLoss`; nil if it is unknown.
        /// The target is `ownLoss` if that is set, and otherwise `loss`.
        public var inTimeToLoss: Double?
        /// The target loss: the final loss of one worker, plus 1 percent of its improvement over the initial loss. Nil
        /// if the loss did not improve.
        public var loss: Double?
        /// The time that this run needed to reach the target loss, interpolated between two evaluations.
        public var secondsToLoss: Double?
        /// The run's own final loss, if it did not reach `loss`. The times are then compared at this loss instead.
        public var ownLoss: Double?
        /// `>` or `<` if `inTimeToLoss` is only a bound, because one of the runs reached the loss before its first
        /// evaluation.
        public var bound: String?
        /// The algorithm of the one-worker run, set only in `speedUpOverFastest`. All algorithms then have the same
        /// target `loss`.
        public var baseline: String?
        /// Whether `--straggler` slowed the single worker, too, as in old records. `RecordMigration` sets it.
        package var hasSlowedBaseline = false

        private enum CodingKeys: CodingKey {
            case inUpdatesPerSecond, inRowsPerSecond, inTimeToLoss, loss, secondsToLoss, ownLoss, bound, baseline
        }

        package init(inUpdatesPerSecond: Double) { self.inUpdatesPerSecond = inUpdatesPerSecond }
    }
}
