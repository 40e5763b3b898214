// Holds all that a study knows about one configuration. One thread uses this code.

import Measurement
import Platform

/// A configuration: one algorithm with N workers, with its plan, its progress and its results so far.
///
/// Its **long runs** measure the final loss, and tau unless it has `TauRuns`. Its **trials** are further runs of various lengths and step sizes,
/// with which searches find the best step size and the rows needed. README.md in this folder defines the main terms.
final class Config: Hashable {
    /// The position in the study's plan.
    let number: Int
    let plan: ConfigPlan
    let losses: ConfigLosses
    /// Nil if this configuration is its own `single`.
    private var otherSingle: Config?
    /// For an alternative: the configuration whose cores it uses in another way.
    private(set) var alternativeTo: Config?
    /// The same configuration with trials on its own threads; nil unless `plan.needsRealTrials`.
    private(set) var onThreads: Config?
    private unowned let trials: any StudyTrials

    // What the budget has decided.

    /// The length of the long runs.
    var length: ConfigPlan.Length
    /// Whether it is too slow to tune, even at its shortest length.
    var isLeftUntuned = false
    /// How long a long run takes, if that differs from a trial; nil until `Ledger` has timed some.
    var paceOfRuns: Ledger.Pace?
    /// The final number of seeds for each trial; nil until the spread of the first `Seeds.planned` is known.
    var chosenSeeds: Int?

    // Results. Each search may be repeated with more seeds, and then replaces its result.

    /// The step size of the long runs.
    var tuning: StepSizeTuning?
    /// The rows per second in each round of timings, and the time of a cache line around it, as far as that is known.
    var speeds: [Double] = []
    var spans: [LineSpan] = []
    var rowsToTarget: RowsToTarget?
    /// The rows to the target by the first search. Other configurations begin their searches there.
    var firstRows: Double?
    /// The rows to the target by the planned seeds. These alone decide whether it gets more seeds.
    var rowsOfPlannedSeeds: RowsToTarget?
    /// The constant delay at which plain SGD needs twice the rows, and the number of seeds that found it.
    var tolerated: (delay: ToleratedDelay, seeds: Int)?
    /// Where the latest searches for the rows and for the tolerated tau have ended. The next ones begin there.
    var placeOfRows, placeOfDelay: LossTable.Place?
    /// Why it has left the race to the target loss.
    var omission: String?
    /// The error with which one of its trials has ended.
    var failure: (any Error)?
    /// The work of passes over the whole model, divided by that of the rows. It is 0 until long runs have counted it.
    var passOverRows = 0.0

    private init(_ number: Int, _ plan: ConfigPlan, _ losses: ConfigLosses, _ trials: any StudyTrials) {
        self.number = number
        self.plan = plan
        self.losses = losses
        self.trials = trials
        length = plan.lengths[0]
    }

    /// A configuration for each plan.
    static func all(_ plans: [ConfigPlan], _ trials: any StudyTrials) -> [Config] {
        let losses = Dictionary(plans.map { ($0.identity, ConfigLosses($0.identity)) }) { first, _ in first }
        let configs = plans.enumerated().map { number, plan in
            Config(number, plan, losses[plan.identity] ?? ConfigLosses(plan.identity), trials)
        }
        for config in configs {
            config.otherSingle = config.plan.single == config.number ? nil : configs[config.plan.single]
            config.alternativeTo = config.plan.alternativeTo.map { configs[$0] }
            if config.plan.needsRealTrials { config.onThreads = config.withoutReplay() }
        }
        return configs
    }

    /// A copy whose trials run on its own N threads, with a separate table of losses.
    private func withoutReplay() -> Config {
        var realPlan = plan
        realPlan.identity["trials"] = "on threads"
        realPlan.isReplayed = false
        realPlan.needsRealTrials = false
        realPlan.width = 1
        realPlan.stepsPerPass = 1
        let config = Config(number, realPlan, ConfigLosses(realPlan.identity), trials)
        config.otherSingle = single
        return config
    }

    /// The configuration that has one worker of this algorithm, and no delays.
    var single: Config { otherSingle ?? self }
    var isSingle: Bool { otherSingle == nil }
    var hasRuns: Bool { plan.runCount > 0 }
    /// Whether it is still in the race, and its first search has not ended.
    var awaitsFirstAnswer: Bool { placeOfRows == nil && omission == nil }

    /// The rows of a long run, and the rows that it would have without a budget.
    var rows: Double { length.rows }
    var plannedRows: Double { plan.lengths[0].rows }

    /// What the long runs have so far.
    var progress: ConfigProgress { trials.progress(of: self) }

    /// The seconds of a trial by counted work.
    func work(rows: Double) -> Double { plan.work.secondsPerRun + rows * plan.work.secondsPerRow * (1 + passOverRows) }

    static func == (a: Config, b: Config) -> Bool { a === b }
    func hash(into hasher: inout Hasher) { hasher.combine(number) }
}
