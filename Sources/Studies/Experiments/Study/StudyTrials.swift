// Defines all training that a study asks for, so that tests can script it.

import Measurement

/// What the long runs of a configuration have so far.
struct ConfigProgress {
    /// Whether runs are missing, and no other has fixed their step size.
    var awaitsStep = false
    /// Whether the run of any seed is missing.
    var lacksRuns = false
    /// Whether the finished runs had a tuned step size.
    var isTuned = false
    /// False for a single worker outside the table, and if another program makes the run that would hold the result.
    var hasPlaceForResult = true
    var rowsPerSecond: Double?
    /// The counted work of passes over the whole model, divided by that of the rows.
    var passOverRows = 0.0
    /// The fewest repeats of a run that can get more; nil if there is no such run.
    var repeatCount: Int?
    var lacksControls = false
    /// The result of the race that a resumed record holds.
    var stored: RaceResult?
}

/// A request for trials of one configuration and one length. A trial is a run whose step size falls to 0 at its end.
struct TrialOrder {
    let config: Config
    let trials: [StudyTrials.Trial]
    /// If set, one thread replays these delays, instead of the configuration's own workers.
    let delays: StudyTrials.Delays?

    var rows: Double { trials[0].place.rows }
}

/// Trains for a study, and saves its results. Calls throw if a stop is requested.
protocol StudyTrials: AnyObject {
    typealias Trial = (place: LossTable.Place, seed: Int)
    /// The rows that a trial has used, and its final loss. That of a diverged trial is not finite.
    typealias End = (rows: Double, loss: Double)
    /// Pairs of a tau and its count.
    typealias Delays = [[UInt64]]
    /// In the repeats, one worker takes `stepSize`, if the study has tuned it.
    typealias RepeatOrder = (config: Config, count: Int, stepSize: Double?)

    var isStopped: Bool { get }
    func progress(of config: Config) -> ConfigProgress
    /// The tables that the records of a resumed study hold.
    var tables: [LossTable] { get }
    /// The step size that the user has given, or that their search finds.
    func givenStep(of config: Config) throws -> Double

    /// Makes all trials side by side, as far as cores and memory allow. Several orders must each need only one thread.
    func make(_ orders: [TrialOrder]) -> [Result<[End], any Error>]
    /// How many trials like these can run at once now, given the free memory and the load of other programs.
    func freeCores(for orders: [TrialOrder]) -> Int
    /// Trains as the long runs do, on about `rows`. These are expected to take `seconds`, if that is known.
    /// A run `forSpeed` only samples tau, because a single worker records none.
    func time(_ config: Config, rows: Double, seconds: Double?, forSpeed: Bool) throws -> (
        rows: Double, seconds: Double, delays: Delays?
    )
    /// Runs `round`, and returns the time of a cache line before and after it; nil without several real cores.
    func watchingDistance(during round: () -> Void) -> LineSpan?
    /// Measures tau in a run on about `rows`, for each missing long run. Their records will have the results.
    func measureTau(of config: Config, rows: Double) throws
    /// Makes the missing long runs of these configurations, with their `tuning`.
    func makeRuns(of configs: [Config]) throws
    /// Completes the repeats of each configuration to its count.
    func makeRepeats(_ orders: [RepeatOrder]) throws
    func makeControls(of config: Config, seconds: Double) throws

    /// Adds the results so far to the records. `lacking` names the work for which the budget had no time.
    func save(_ results: [(config: Config, race: RaceResult?)], lacking: [String])
}
