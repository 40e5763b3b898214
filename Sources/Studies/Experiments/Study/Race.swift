// Finds the rows that each configuration needs to reach the target. One thread uses this code.

import Measurement
import Platform
import Reporting

/// The search for the rows with which each configuration reaches a target loss. Those on one problem and one clock
/// share a target.
///
/// A **rung** is the trials of one length, at their best step size and its neighbours. A **wave** is a group of
/// configurations that the study finishes together. README.md in this folder has the method.
final class Race {
    /// With this many times the counted work per row of another, a configuration is timed late, and sets no target.
    private static let farMoreWork = 8.0
    /// No search goes beyond this multiple of the planned length.
    private static let mostLengths = 16.0
    /// A configuration that needs this many times the baseline's time is clearly slower, so its search ends.
    private static let mostTimesOfBaseline = 2.0
    /// It still tries this many times the baseline's rows, to show what its delays cost.
    private static let leastRowsOfBaseline = 4.0
    /// An alternative is searched for at this many N. The second fastest may need fewer rows than the fastest.
    private static let searchedAlternatives = 2
    /// The loss between two rungs is not exactly a power of the rows. In `Bench/Checks/Verdicts`, the mean of many
    /// studies differs from the true rows by up to twice this share.
    private static let interpolationError = 0.025

    /// The configurations to search for, with their single workers.
    let configs: [Config]
    let search: LossSearch
    private let timings: Timings
    /// The target of each race, by `raceKey`.
    private(set) var targets: [RunIdentity?: Target] = [:]
    /// The configurations whose wave has begun.
    private(set) var admitted: [Config] = []
    /// If set, searches end at this time to the target, and not at a multiple of the baseline's.
    var mostSeconds: Double?
    /// The configurations with `farMoreWork` per row than the lightest single worker.
    private var heavyConfigs: Set<Config> = []
    /// In a study with many worker counts: the configurations whose shortest timing takes long.
    private var slowConfigs: Set<Config> = []
    /// The configurations of these waves that have long runs, whether they race or not.
    private var withRuns: [Config] = []

    /// The configurations begin with the speeds and the chosen seeds that a resumed record holds.
    init(_ search: LossSearch) {
        let wanted = search.configs.filter { $0.plan.raceKey != nil && $0.progress.hasPlaceForResult }
        let races = Set(wanted.map(\.plan.raceKey))
        self.search = search
        configs = search.configs.filter { races.contains($0.plan.raceKey) && (wanted.contains($0) || $0.isSingle) }
        timings = Timings(configs: configs, ledger: search.ledger)
        for config in search.configs {
            let stored = config.progress.stored
            // The speeds of a single worker without runs are stored with the configurations that are compared with it.
            let ofOthers = search.configs.filter { $0.single == config }.compactMap(\.progress.stored?.singleSpeeds)
            config.speeds = stored?.ownSpeeds ?? ofOthers.first ?? []
            config.spans = stored?.lineSpans ?? []
            config.chosenSeeds = stored?.chosenSeeds
        }
        for config in configs where !config.plan.hasTrials && !config.plan.isQuick {
            config.omission = RaceResult.noCompleteRuns
        }
    }

    /// Lets a wave of configurations race, with their single workers and alternatives. Call it again when more long
    /// runs have counted their work.
    func admit(_ wave: [Config]) {
        withRuns = (withRuns + wave).distinct.sorted { $0.number < $1.number }
        let alternatives = search.configs.filter { $0.alternativeTo.map(withRuns.contains) == true }
        let compared = withRuns + alternatives
        admitted = configs.filter { config in compared.contains { $0 == config || $0.single == config } }
        heavyConfigs = Set(search.configs.filter(isHeavy))
    }

    /// The result of a configuration; nil if it does not race. `reason` says why a search has not ended.
    func result(of config: Config, reason: String) -> RaceResult? {
        guard configs.contains(config) else { return nil }
        var result = RaceResult()
        result.target = targets[config.plan.raceKey]?.record
        result.own = config.rowsToTarget
        result.single = config.single.rowsToTarget
        result.ownSpeeds = config.speeds
        result.singleSpeeds = config.single.speeds
        result.lineSpans = config.spans.isEmpty ? nil : config.spans
        result.isTuned = !config.plan.hasGivenStep
        result.toleratedDelay = config.plan.longestDelay > 0 ? config.single.tolerated?.delay : nil
        result.chosenSeeds = config.chosenSeeds
        let isOmitted = result.own == nil && (!config.plan.isOnlyTimed || reason == RaceResult.onlySpeeds)
        result.omission = isOmitted ? config.omission ?? reason : nil
        return result
    }

    // MARK: Speeds

    func time(rounds: Int, withSlowConfigs: Bool) {
        timings.time(admitted.filter { withSlowConfigs || !isSlowToTime($0) }, rounds: rounds)
    }

    /// Makes the first rounds of all configurations, or only of the `urgent` ones if all would take long. A
    /// configuration that takes long by itself is timed when its search begins.
    func timeFirstRounds(atLeastOf urgent: [Config]) {
        slowConfigs = Set(admitted.filter { !$0.isSingle && !timings.areQuick([$0]) })
        let all = admitted.filter { !isSlowToTime($0) }
        timings.time(timings.areQuick(all) ? all : all.filter(urgent.contains), rounds: Timings.firstRounds)
    }

    /// Whether timing a configuration could take the time of all other answers. It is then timed when its own search
    /// begins. On a modelled clock, long runs give the speeds, so a configuration without them needs an extra run.
    private func isSlowToTime(_ config: Config) -> Bool {
        guard config.plan.isModelled else { return heavyConfigs.contains(config) || slowConfigs.contains(config) }
        return !config.isSingle && (!config.hasRuns || config.progress.awaitsStep)
    }

    /// Gives a slow configuration its first rounds, together with the others of its algorithm.
    private func timeLate(_ config: Config) throws {
        guard isSlowToTime(config) && config.lacksFirstRounds && config.omission == nil else { return }
        try search.queue.requireFirstTurn()
        timings.time(admitted.filter { $0.single == config.single }, rounds: Timings.firstRounds)
        if config.lacksFirstRounds && config.omission == nil { throw Ledger.OutOfTime() }
    }

    private func isHeavy(_ config: Config) -> Bool {
        workPerRow(of: config) >= Self.farMoreWork * (singles(beside: config).map(workPerRow).min() ?? .infinity)
    }

    /// The work for each row, as a multiple of its gradient's. Only long runs count it, so a single worker without runs
    /// takes the count of a configuration that is compared with it.
    private func workPerRow(of config: Config) -> Double {
        let counted = withRuns.first { $0.single == config } ?? config
        return 1 + counted.passOverRows
    }

    /// Whether an alternative is one of the fastest among those of its algorithm. Its speed peaks at some N, and falls
    /// beyond.
    private func isAmongFastest(_ alternative: Config) throws(Ledger.OutOfTime) -> Bool {
        guard let speed = alternative.firstSpeed else { throw Ledger.OutOfTime() }
        let others = admitted.filter { $0.alternativeTo != nil && $0.single == alternative.single }
        return others.count { ($0.firstSpeed ?? 0) > speed } < Self.searchedAlternatives
    }

    // MARK: The target and the baseline

    /// The single workers with trials whose algorithms have runs in the race of `config`.
    private func singles(beside config: Config) -> [Config] {
        withRuns.filter { $0.plan.raceKey == config.plan.raceKey }.map(\.single).filter(\.plan.hasTrials)
            .distinct
    }

    /// The single workers that set the target of a configuration. Of those with the same trials, the longest stands for
    /// all.
    private func targetSetters(for config: Config) -> [Config] {
        let light = singles(beside: config).filter { !heavyConfigs.contains($0) }
        // With a given step size, configurations that share a table can still have different trials.
        let byTrials = light.grouped { $0.plan.hasGivenStep ? ObjectIdentifier($0) : ObjectIdentifier($0.losses) }
        return byTrials.compactMap { same in same.max { $0.rows < $1.rows } }
    }

    /// The rows and seconds that the baseline needs, as estimated by the first searches.
    private func firstBaseline(among targetSetters: [Config]) throws -> (rows: Double, seconds: Double) {
        for single in targetSetters where single.placeOfRows == nil { try findRows(of: single, seeds: Seeds.fewest) }
        let reached = targetSetters.compactMap { single in
            single.firstRows.map { (rows: $0, seconds: $0 / (single.firstSpeed ?? .infinity)) }
        }
        if let first = reached.min(by: { $0.seconds < $1.seconds }) { return first }
        throw Target.Missing(description: "no single worker was seen to reach the target")
    }

    // MARK: The rows needed

    /// Gives a configuration its `rowsToTarget`, with `seeds` seeds.
    func findRows(of config: Config, seeds: Int) throws {
        // Until the first search has ended, `rowsToTarget` is only a provisional bound.
        let known = config.placeOfRows == nil ? nil : config.rowsToTarget
        if let known, known.isLowerBound || (known.seeds ?? 0) >= seeds { return }
        try timeLate(config)
        try config.unlessOmitted(in: search.ledger) {
            if config.alternativeTo != nil, try !isAmongFastest(config) {
                throw Target.Missing(description: RaceResult.notFastest)
            }
            let targetSetters = targetSetters(for: config)
            if targetSetters.isEmpty { throw Target.Missing(description: RaceResult.noCompleteRuns) }
            let target = try targets[config.plan.raceKey] ?? Target(of: targetSetters, search)
            targets[config.plan.raceKey] = target

            var mostRows = Self.mostLengths * config.plannedRows
            let start: LossTable.Place
            if targetSetters.contains(where: { $0.losses === config.losses }) {
                start = try config.placeOfRows ?? target.approach(for: config, search)
            } else {
                // Start at the baseline's rows, and stop when the configuration is clearly slower than the baseline.
                let baseline = try firstBaseline(among: targetSetters)
                let rowsInTime = (mostSeconds ?? Self.mostTimesOfBaseline * baseline.seconds) * (config.firstSpeed ?? 0)
                let leastRows = mostSeconds == nil ? Self.leastRowsOfBaseline * baseline.rows : 0
                mostRows = min(mostRows, max(leastRows, rowsInTime))
                let firstRows = config.plan.rungRows(
                    atMost: min(baseline.rows, mostSeconds == nil ? .infinity : 2 * mostRows))
                start = try config.placeOfRows ?? search.guess(for: config, rows: firstRows)
            }
            try climb(config, to: target, from: start, mostRows: mostRows, seeds: seeds)
        }
    }

    /// Like `findRows`, but with trials on real threads if a replay is only a guide. They begin where the replay has
    /// ended, whose result stays until they have one.
    func settleRows(of config: Config, seeds: Int) throws {
        guard let threaded = config.onThreads else { return try findRows(of: config, seeds: seeds) }
        guard let guide = threaded.placeOfRows ?? config.placeOfRows, let target = targets[config.plan.raceKey],
            config.rowsToTarget?.isLowerBound == false, (threaded.rowsToTarget?.seeds ?? 0) < seeds
        else { return }
        threaded.placeOfRows = guide
        try threaded.unlessOmitted(in: search.ledger) {
            try climb(threaded, to: target, from: guide, mostRows: Self.mostLengths * config.plannedRows, seeds: seeds)
            config.rowsToTarget = threaded.rowsToTarget
            config.rowsOfPlannedSeeds = threaded.rowsOfPlannedSeeds
        }
    }

    /// Doubles or halves the length of the trials until two lengths enclose the target, and interpolates between them.
    private func climb(_ config: Config, to target: Target, from start: LossTable.Place, mostRows: Double, seeds: Int)
        throws
    {
        /// Stores the result. Without a `crossing`, it is the length of `rung` itself.
        func keep(_ rung: Target.Rung, _ crossing: TargetCrossing?) {
            var rows = RowsToTarget(
                rows: [crossing?.position ?? rung.side.position], isLowerBound: !rung.reaches,
                isReplayed: config.plan.isReplayed && config.plan.hasDelays && config.losses.table.delays != [],
                stepSize: rung.best.stepSize)
            rows.seeds = seeds
            rows.resampledRows = crossing?.resampled
            if crossing != nil { rows.interpolationError = Self.interpolationError }
            config.rowsToTarget = rows
        }
        let isFirst = config.placeOfRows == nil
        func nextPlace(after rung: Target.Rung) -> LossTable.Place? {
            // This bound stays if the time runs out, or if no longer trial reaches the target.
            if isFirst && rung.missesWithAllSeeds { keep(rung, nil) }
            var next = rung.best
            next.rows *= rung.reaches ? 0.5 : 2
            let mayLengthen = rung.best.rows < mostRows && (rung.hasLearnt || rung.best.rows < config.plannedRows)
            let mayContinue = rung.reaches ? next.rows >= config.plan.fewestRows : mayLengthen
            return mayContinue ? next : nil
        }
        let (lastRung, crossing) = try target.enclose(
            for: config, from: start, isNear: !isFirst, seeds: seeds, search, next: nextPlace)
        if lastRung.reaches {
            keep(lastRung, crossing)
            if isFirst { config.firstRows = config.rowsToTarget?.meanRows }
        } else if !isFirst {
            // With only the first seeds, a bound needs all of them to miss. With more, their median is enough.
            keep(lastRung, nil)
        }
        config.placeOfRows = lastRung.best
        guard seeds == Seeds.planned(for: config) else { return }
        config.rowsOfPlannedSeeds = config.rowsToTarget
        if config.rowsToTarget == nil { throw Target.Missing(description: "most of its trials missed the target") }
    }
}

extension Config {
    /// Does `work`, unless the configuration has left the race. An error ends only its own race.
    func unlessOmitted(in ledger: Ledger, _ work: () throws -> Void) throws {
        guard omission == nil else { return }
        do {
            try work()
        } catch  where !(error is Ledger.OutOfTime || error is TrialQueue.Waiting || ledger.trials.isStopped) {
            omission = error is CancellationError ? "its trials made no update" : "\(error)"
        }
    }
}
