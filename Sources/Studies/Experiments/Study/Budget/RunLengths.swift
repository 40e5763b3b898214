// Decides how long the runs of each configuration are, so that they leave time for the rest of the study.

/// Shortens the costliest configuration, again and again, until the long runs and their tuning fit their share of the
/// budget.
struct RunLengths {
    /// The larger part of the budget is for the searches, which give the answer.
    private static let shareOfBudget = 0.4
    /// The configurations that can be shortened get this share even if the others take the whole budget.
    private static let leastShare = 0.1
    /// The configurations that are only timed get this share together, because their loss does not matter.
    private static let shareOfOnlyTimed = 0.02
    /// Tuning usually tries three step sizes with three seeds, and a few more with one seed.
    private static let tuningTrials = 12
    /// The configurations of one algorithm are equally long, so that their losses can be compared, unless one takes
    /// over this many times as long for a row.
    private static let farSlower = 4.0
    /// If the runs exceed the budget, a configuration waits for a later wave if it takes over this many times as long
    /// as another.
    private static let farCostlier = 8.0
    /// It does not wait if its wave still fits this share of the budget.
    private static let shareOfWave = 0.7

    private let configs: [Config]
    private let ledger: Ledger
    /// The expected time of the runs that are still to be made, with their tuning and any given repeats.
    private(set) var seconds = 0.0
    /// The part of `seconds` that the runs themselves take.
    private(set) var secondsOfRuns = 0.0
    /// Like `seconds`, but for all runs of the study, and from counted work where that has chosen their lengths.
    private(set) var plannedSeconds = 0.0
    /// The configurations with runs, the quickest first. Each wave gets its answers before the next one begins. There
    /// is only one, unless the runs exceed the budget.
    private(set) var waves: [[Config]] = []

    /// Sets `length` and `isLeftUntuned` of each configuration.
    init(choosingFor configs: [Config], _ ledger: Ledger) {
        self.configs = configs
        self.ledger = ledger
        let timed = configs.filter { $0.hasRuns && $0.plan.mayBeTimedFirst }
        let missing = timed.filter { $0.plan.storedLength == nil }
        // Those that a resumed record holds take part, so that the lengths and waves are those of an undisturbed study.
        if !missing.isEmpty {
            if !configs[0].plan.isQuick { fitOnlyTimed(timed.filter(\.plan.isOnlyTimed)) }
            fit(timed)
            plannedSeconds = timed.map(cost).reduce(0, +)
        }
        seconds = missing.map { cost(of: $0, by: ledger) }.reduce(0, +)
        secondsOfRuns = missing.map { secondsOfRuns(of: $0, by: ledger) }.reduce(0, +)
        waves = missing.isEmpty ? [configs.filter(\.hasRuns)] : waves(of: timed)
        for config in configs { config.length = config.plan.storedLength ?? config.length }
        // A configuration without runs is shortened like the longest one that it is compared with.
        for config in configs where !config.hasRuns {
            let others = configs.filter { $0.hasRuns && ($0.single == config || $0 == config.alternativeTo) }
            config.length.rows *= others.map { $0.rows / $0.plannedRows }.max() ?? 1
        }
    }

    private func fitOnlyTimed(_ onlyTimed: [Config]) {
        let allowedSeconds = Self.shareOfOnlyTimed * ledger.budget / Double(onlyTimed.count)
        for config in onlyTimed {
            for length in config.plan.lengths where cost(of: config) > allowedSeconds { config.length = length }
        }
    }

    /// Takes the costliest configuration, and shortens it, or else leaves it untuned, or else accepts its cost.
    private func fit(_ timed: [Config]) {
        var adjustable = timed
        var allowedSeconds = Self.shareOfBudget * ledger.budget
        while true {
            let costs = adjustable.map(cost)
            guard costs.reduce(0, +) > allowedSeconds else { break }
            guard let (config, seconds) = zip(adjustable, costs).max(by: { $0.1 < $1.1 }) else { break }
            let sameAlgorithm = adjustable.filter { $0.plan.algorithm == config.plan.algorithm }
            if let shorter = config.plan.lengths.first(where: { $0.rows < config.rows }) {
                shorten(config, to: shorter, with: sameAlgorithm)
            } else if config.plan.mayBeLeftUntuned && !config.isLeftUntuned {
                config.isLeftUntuned = true
                // Without its tuning, it may be longer again, and so may those that were shortened with it. Counted
                // lengths stay, so that a smaller budget never gives a longer run.
                if config.plan.hasCountedLength { continue }
                for other in sameAlgorithm { other.length = other.plan.lengths[0] }
            } else {
                adjustable.removeAll { $0 == config }
                allowedSeconds = max(allowedSeconds - seconds, Self.leastShare * ledger.budget)
            }
        }
        // Make the lengths of each algorithm equal again, in case some were reset above.
        for config in timed where config.rows < config.plannedRows {
            shorten(config, to: config.length, with: timed.filter { $0.plan.algorithm == config.plan.algorithm })
        }
    }

    /// Shortens `config`, and those of `others` that must stay equally long.
    private func shorten(_ config: Config, to length: ConfigPlan.Length, with others: [Config]) {
        config.length = length
        for other in others where other.rows > length.rows && !isFarSlower(config, than: other) {
            let lengths = other.plan.lengths
            let nearest = lengths.first { $0.rows <= length.rows } ?? lengths[lengths.count - 1]
            if nearest.rows < other.rows { shorten(other, to: nearest, with: others) }
        }
    }

    private func isFarSlower(_ config: Config, than other: Config) -> Bool {
        let times = ledger.estimates(for: config)
        return times.secondsOfTraining(config, rows: 1) > Self.farSlower * times.secondsOfTraining(other, rows: 1)
    }

    /// Divides the configurations with runs into waves. Those that were not `timed` are in the first.
    private func waves(of timed: [Config]) -> [[Config]] {
        let withRuns = configs.filter(\.hasRuns)
        guard timed.map(cost).reduce(0, +) > ledger.budget else { return [withRuns] }
        // A configuration is compared with its single worker, so it cannot come before that.
        func weight(of config: Config) -> Double {
            [config, config.single].filter(timed.contains).map(cost).max() ?? 0
        }
        var waves: [[Config]] = []
        for config in timed.sorted(by: { weight(of: $0) < weight(of: $1) }) {
            let wave = (waves.last ?? []) + [config]
            let isAlike = weight(of: config) <= Self.farCostlier * weight(of: wave[0])
            let fits = wave.map(cost).reduce(0, +) <= Self.shareOfWave * ledger.budget
            if !waves.isEmpty && (isAlike || fits) { waves[waves.count - 1] = wave } else { waves.append([config]) }
        }
        let later = waves.dropFirst()
        return [withRuns.filter { !later.joined().contains($0) }] + later
    }

    private func cost(of config: Config) -> Double { cost(of: config, by: ledger.estimates(for: config)) }

    private func secondsOfRuns(of config: Config, by times: any TimeEstimates) -> Double {
        Double(config.plan.runCount) * times.secondsOfRun(config, rows: config.rows)
    }

    /// The seconds of all work that grows with the length of a configuration's runs.
    private func cost(of config: Config, by times: any TimeEstimates) -> Double {
        var seconds = secondsOfRuns(of: config, by: times)
        if config.plan.hasGivenRepeats { seconds += times.seconds(ofRepeats: config.plan.repeatCount, of: config) }
        if config.isLeftUntuned { return seconds }
        if config.plan.isTuned {
            // Configurations with the same trials divide their cost.
            let sharing = configs.count { $0.losses === config.losses && $0.rows == config.rows && $0.hasRuns }
            seconds += times.seconds(ofTrials: Self.tuningTrials, of: config, rows: config.rows) / Double(sharing)
        }
        if paysForTarget(config) {
            seconds += times.seconds(ofTrials: Self.tuningTrials, of: config.single, rows: config.rows)
        }
        return seconds
    }

    /// The target needs trials of one worker. Unless these tune that worker anyway, the first configuration that needs
    /// them pays.
    private func paysForTarget(_ config: Config) -> Bool {
        let needsTarget = config.plan.raceKey != nil && !config.plan.isQuick && config.plan.lengths.count > 1
        let isTunedAnyway = config.single.hasRuns && config.single.plan.isTuned
        return needsTarget && !isTunedAnyway && config == configs.first { $0.single == config.single }
    }
}
