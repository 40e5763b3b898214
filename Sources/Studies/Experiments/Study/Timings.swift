// Measures the rows per second of a study's configurations. One thread uses this code, and nothing else trains
// meanwhile.

import Measurement
import Platform

/// Times the configurations in turns, so that a change of the machine's speed affects all. A round times each once.
/// Its span, the time of a cache line before and after it, shows whether the cores were at their usual distance.
struct Timings {
    /// The fewest rounds that have a median and an error, and the rounds that all configurations should get.
    static let firstRounds = 3
    static let usualRounds = 6
    /// The rounds of a full study. Twice the usual ones halve the 99% interval of a speed, which decides a gain.
    static let allRounds = 12

    /// A longer timing adds less precision than another round does.
    private static let longestSeconds = 0.05
    /// A round takes at most this share of the budget, so that the usual rounds take a tenth.
    private static let shareOfRound = 1.0 / 60
    /// Every speed-up is divided by the speed of a single worker, so a quick study gives each this share.
    private static let shareOfQuickSingle = 1.0 / 40
    /// With fewer steps of each worker, a timing would show only their start.
    private static let fewestSteps = 64.0

    /// All configurations that are to be timed, now or later.
    let configs: [Config]
    let ledger: Ledger

    /// Completes the speeds of `chosen` to `rounds`. On a modelled clock, one run is enough. If the host of a virtual
    /// machine moves the cores, some rounds do not count. Up to `rounds` further ones replace them.
    func time(_ chosen: [Config], rounds: Int) {
        for round in 0..<2 * rounds {
            let needsReplacement = chosen.contains { $0.spans.count == round && $0.roundsAtUsualDistance < rounds }
            let lacksRounds = round < rounds || needsReplacement
            let pending = chosen.filter { $0.speeds.count == round && (round == 0 || !$0.plan.isModelled) }
            guard lacksRounds, pending.contains(where: { $0.omission == nil }) else { continue }
            // A configuration that the budget refuses is left out of later rounds, and the others continue.
            let span = ledger.trials.watchingDistance { for config in pending { try? timeOnce(config) } }
            for config in pending where config.speeds.count > round && config.spans.count == round {
                if let span { config.spans.append(span) }
            }
        }
    }

    /// Whether a round of `chosen` takes at most twice its share of the budget. It takes longer if the fewest steps of
    /// many workers do.
    func areQuick(_ chosen: [Config]) -> Bool {
        let lacking = chosen.filter { $0.lacksFirstRounds && !$0.plan.isModelled }
        let seconds = lacking.map { ledger.secondsOfRun($0, rows: timedRows(of: $0)) }.reduce(0, +)
        return seconds <= 2 * Self.shareOfRound * ledger.budget
    }

    private func timeOnce(_ config: Config) throws {
        if config.plan.isModelled, let known = config.progress.rowsPerSecond {
            config.speeds = [known]
            return
        }
        try config.unlessOmitted(in: ledger) {
            try ledger.allow(ledger.secondsOfRun(config, rows: timedRows(of: config)))
            let rows = timedRows(of: config)
            let seconds = rows < config.rows ? ledger.secondsOfTraining(config, rows: rows) : nil
            let end = try ledger.trials.time(config, rows: rows, seconds: seconds, forSpeed: true)
            if end.seconds > 0 { config.speeds.append(end.rows / end.seconds) }
        }
    }

    /// The rows of one timing: those that fit its share of the budget, but at least `fewestSteps` steps.
    private func timedRows(of config: Config) -> Double {
        if config.plan.isModelled { return config.rows }
        let isQuickSingle = config.plan.isQuick && config.isSingle
        let share = isQuickSingle ? Self.shareOfQuickSingle : Self.shareOfRound / Double(configs.count)
        let rows = min(Self.longestSeconds, share * ledger.budget) / ledger.secondsOfTraining(config, rows: 1)
        let least = min(config.rows, Self.fewestSteps * config.plan.fewestRows)
        return min(config.plannedRows, max(rows, least))
    }
}

extension Config {
    /// The speed in the first rounds. Later ones depend on the budget, so they must not steer a search.
    var firstSpeed: Double? { speeds.prefix(Timings.firstRounds).median }

    var lacksFirstRounds: Bool { speeds.count < (plan.isModelled ? 1 : Timings.firstRounds) }

    /// The number of rounds in which the cores had their usual distance.
    fileprivate var roundsAtUsualDistance: Int { DistanceStates(spans)?.usual.rounds.count ?? 0 }
}
