// Names the stages of a command, so that their times can be reported. Only the thread that runs the command is timed.

/// A stage of a command, such as reading or training. Its name is a key of `stageSeconds` in the record.
package enum Stage: String, CaseIterable, Sendable {
    case reading
    /// Computing statistics and scales, checking the runs, and setting up their memory.
    case preparing
    case pilot
    case tuning
    case choosingWorkers
    case training
    case evaluating
    /// The control runs of `relaxed staleness`, which test the causes of the measured effect.
    case controls
    case predicting
    case writing
    /// The time outside all other stages.
    case other

    /// Whether the stage makes trial runs. All their time, including preparing, training and evaluating, counts towards
    /// this stage.
    var makesTrials: Bool { [.pilot, .tuning, .choosingWorkers, .controls].contains(self) }

    /// Runs `body` as this stage. Stages within it get their own time, unless this stage makes trials.
    package func time<Value, Failure>(_ body: () throws(Failure) -> Value) throws(Failure) -> Value {
        guard let clock = StageClock.current else { return try body() }
        clock.begin(self)
        defer { clock.end() }
        return try body()
    }

    /// Reports progress in the current stage. `share` is the part of its work that is done; nil if that is not known.
    package static func advance(to share: Double? = nil) { StageClock.current?.advance(to: share) }
}
