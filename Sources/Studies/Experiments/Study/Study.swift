// Makes a staleness study: decides what is measured, and in which order. README.md has the method. One thread uses this
// code.

import Measurement
import Platform

/// Orders the work of a study. All training goes through `StudyTrials`, and all time through the `Ledger`.
///
/// The **long runs** make the records. An **answer** is a configuration's speed and its rows to the target. A **wave** is a
/// group of configurations that are finished together.
final class Study {
    /// The share of the budget that the searches get even if the long runs take all of it. Tuning gets as much.
    private static let leastShare = 0.3
    /// Tuning and the long runs take at most this share, even if the runs take twice their expected time. That limit
    /// matters only if the machine has become slower since the lengths were chosen.
    private static let mostShareOfRuns = 0.8
    /// The first answers leave a quarter of the time, so that a slow configuration cannot take all from the quick ones.
    private static let shareOfFirstAnswers = 0.75
    /// The first repeats leave half of the time to the seeds, without which the answer is often undecided.
    private static let shareOfFirstRepeats = 0.5
    /// With more worker counts above 1, a study first finishes only the middle one and the largest.
    private static let fewCounts = 3
    /// Their further seeds leave half of the time to the other worker counts.
    private static let shareOfFewCounts = 0.5
    /// When searches are sorted by their work, that of a first answer is divided by this factor, so it comes early.
    private static let worthOfFirstAnswer = 10.0
    /// The time after which new results are saved again.
    private static let secondsBetweenSaves = 5.0

    let configs: [Config]
    let ledger: Ledger
    private let lengths: RunLengths
    private let search: LossSearch
    private let extraRuns: ExtraRuns
    private unowned let trials: any StudyTrials
    /// It begins with what the records of a resumed study hold, and these are read after `init`.
    private lazy var race = Race(search)
    private var savedAt = 0.0
    /// The configurations whose searches wait for those of a few worker counts.
    private var postponed: [Config] = []

    /// Times the configurations briefly, and chooses the lengths of their runs.
    init(_ plans: [ConfigPlan], _ trials: any StudyTrials, budget: Double, on clock: @escaping BudgetClock) {
        self.trials = trials
        configs = Config.all(plans, trials)
        ledger = Ledger(budget: budget, trials, on: clock)
        lengths = RunLengths(choosingFor: configs, ledger)
        search = LossSearch(configs: configs, ledger: ledger, queue: TrialQueue(ledger))
        extraRuns = ExtraRuns(search: search)
        search.queue.madeTrials = { [unowned self] in saveFromTimeToTime() }
    }

    /// The expected time of the whole study, if the work that it cannot do without exceeds the budget.
    var secondsOverBudget: Double? {
        let needed = ledger.secondsUsed + lengths.seconds
        // The searches of the first of several waves may use the whole budget. All others get `leastShare` of it.
        let laterWaves = Double(lengths.waves.count - 1)
        let shareOfSearches = laterWaves > 0 ? 1 + Self.leastShare * laterWaves : Self.leastShare
        return needed > ledger.budget ? needed + shareOfSearches * ledger.budget : nil
    }

    /// Makes what is missing, the most important first. It ends when the plan is done or the budget is spent.
    func make() throws {
        restore()
        if configs[0].plan.isQuick { return try makeQuickly() }
        // The kinds of work that have not fitted into the budget.
        var lacking: [String] = []
        defer { save(reason: trials.isStopped ? "the study was interrupted" : RaceResult.noTime, lacking) }

        try TauRuns(configs: configs, ledger: ledger).make(reservedSeconds: lengths.plannedSeconds)
        for wave in lengths.waves {
            try begin(wave)
            try ledger.stage(share: Self.shareOfFirstAnswers, makeFirstAnswers)
            try ledger.stage(share: Self.shareOfFirstRepeats) { try extraRuns.makeFirst(of: configs) }
            if searched.contains(where: \.awaitsFirstAnswer) { try ledger.stage(share: 1, refineAnsweredConfigs) }
            let hasTrials = try ledger.stage(share: 1, makePreciseAnswers)
            let hasRepeats = try ledger.stage(share: 1) { try extraRuns.makeAll(of: configs) }
            let hasSeeds = try ledger.stage(share: 1, addSeeds)
            let hasAlternatives = try ledger.stage(share: 1, searchAlternatives)
            let kinds = [
                ("trials", hasTrials), ("repeats", hasRepeats), ("seeds", hasSeeds), ("alternatives", hasAlternatives),
            ]
            lacking = kinds.filter { !$1 }.map(\.0)
            try extraRuns.makeRepeats(of: wave.filter(\.plan.hasGivenRepeats), upTo: .max)
            // The next wave may take hours.
            if wave != lengths.waves.last { save(reason: Self.notEnded, lacking) }
        }
    }

    /// Makes the runs without tuning, and times the configurations in turns.
    private func makeQuickly() throws {
        defer { save(reason: RaceResult.onlySpeeds, []) }
        let wave = configs.filter(\.hasRuns)
        try makeRuns(of: wave, in: wave)
        setTimeOfSearches(in: wave)
        ledger.stage(share: 1) {
            race.time(rounds: Timings.firstRounds, withSlowConfigs: false)
            race.time(rounds: Timings.usualRounds, withSlowConfigs: true)
        }
    }

    // MARK: The long runs

    /// Tunes a wave and makes its long runs. With many worker counts, a few get their answers before the others are
    /// tuned.
    private func begin(_ wave: [Config]) throws {
        postponed = wave.grouped(by: \.plan.algorithm).flatMap(Self.allButFewCounts)
        // Tuning that the budget may not skip is no slower now, and fills more cores.
        let late = postponed.filter { !$0.plan.mustBeTuned && !$0.plan.hasGivenRepeats && !$0.plan.isOnlyTimed }
        let early = wave.filter { !late.contains($0) }
        let share = max(Self.leastShare, Self.mostShareOfRuns - 2 * lengths.secondsOfRuns / ledger.budget)
        try tune(early, share: late.isEmpty ? share : Self.leastShare)
        try makeRuns(of: early, in: wave)
        setTimeOfSearches(in: wave)
        if postponed.isEmpty { return }
        try ledger.stage(share: Self.shareOfFirstAnswers) {
            race.timeFirstRounds(atLeastOf: searched)
            try complete(searched.map(firstSearch))
        }
        try ledger.stage(share: Self.shareOfFewCounts) {
            try complete(searched.flatMap { [firstSearch(of: $0)] + searchesForRows(of: $0) })
        }
        postponed = []
        try tune(late, share: Self.leastShare)
        try makeRuns(of: late, in: wave)
    }

    /// The configurations of one algorithm without its single worker, its middle N and its largest N. Empty if it has
    /// few worker counts.
    private static func allButFewCounts(of algorithm: [Config]) -> [Config] {
        let parallel = algorithm.filter { $0.plan.workers > 1 }.sorted { $0.plan.workers < $1.plan.workers }
        guard parallel.count > fewCounts else { return [] }
        return parallel.dropLast().filter { $0 != parallel[(parallel.count - 1) / 2] }
    }

    /// The tuning that the budget may skip gets `share` of the time that is left.
    private func tune(_ chosen: [Config], share: Double) throws {
        func tune(_ configs: [Config]) throws {
            try search.queue.complete(
                configs.map { [search] config in
                    (config, { config.tuning = try search.tuning(of: config, rows: config.rows).tuning })
                })
        }
        let untuned = chosen.filter { $0.plan.isTuned && $0.progress.awaitsStep && !$0.isLeftUntuned }
        try tune(untuned.filter(\.plan.mustBeTuned))
        try ledger.stage(share: share) {
            // The slowest configurations have been cut most, and come last.
            try tune(untuned.filter { !$0.plan.mustBeTuned }.sorted { $0.rows > $1.rows })
        }
    }

    /// Makes the long runs of `chosen`, and lets their whole wave race, so that all of it is timed in turns.
    private func makeRuns(of chosen: [Config], in wave: [Config]) throws {
        try trials.makeRuns(of: chosen)
        takeCountedWork()
        race.admit(wave)
    }

    private func setTimeOfSearches(in wave: [Config]) {
        // Given repeats are made in any case, so their time is set aside.
        let given = wave.filter(\.plan.hasGivenRepeats).map { extraRuns.seconds(ofRepeats: .max, of: $0) }
        ledger.secondsLeft = max(ledger.budget - given.reduce(ledger.secondsUsed, +), Self.leastShare * ledger.budget)
    }

    // MARK: The answers

    /// The configurations whose rows to the target are wanted now.
    private var searched: [Config] {
        race.admitted.filter { $0.alternativeTo == nil && !$0.plan.isOnlyTimed && !postponed.contains($0) }
    }

    /// Gives each configuration its speed and its rows to the target, with the fewest rounds and seeds.
    private func makeFirstAnswers() throws {
        race.time(rounds: Timings.firstRounds, withSlowConfigs: false)
        try complete(searched.map(firstSearch))
    }

    /// Adds the first answers that are still missing, the planned seeds, the tolerated tau and the other rounds.
    private func makePreciseAnswers() throws {
        race.time(rounds: Timings.usualRounds, withSlowConfigs: false)
        try complete(searched.flatMap { [firstSearch(of: $0)] + furtherSearches(of: $0) })
        race.time(rounds: Timings.usualRounds, withSlowConfigs: true)
        race.time(rounds: Timings.allRounds, withSlowConfigs: false)
    }

    private func addSeeds() throws {
        // The choice is final, so it must not rest on the part of the timings that a stop request has left.
        if !trials.isStopped { race.chooseSeeds() }
        try search.queue.complete(race.searchesWithMoreSeeds)
    }

    /// The user has not asked for the alternatives, so they get the time that all other work has left.
    private func searchAlternatives() throws {
        let alternatives = race.admitted.filter { $0.alternativeTo != nil }
        if alternatives.isEmpty { return }
        try complete(alternatives.flatMap { [firstSearch(of: $0)] + searchesForRows(of: $0) })
        try addSeeds()
    }

    /// A search that has not fitted into the first stage may use the rest of the budget without finishing. So the
    /// configurations that have an answer first get their planned seeds and an excess loss.
    private func refineAnsweredConfigs() throws {
        let answered = searched.filter { !$0.awaitsFirstAnswer }
        try complete(answered.flatMap(furtherSearches))
        try extraRuns.makeRepeats(of: answered.filter { !$0.plan.hasGivenRepeats }, upTo: ExtraRuns.fewestRepeats)
    }

    /// A search with its weight: its work, in trials of one epoch. Less work comes first.
    private typealias WeighedSearch = (trials: Double, search: TrialQueue.Search)

    private func firstSearch(of config: Config) -> WeighedSearch {
        let trials = Double(Seeds.fewest) / Self.worthOfFirstAnswer
        return (trials, (config, { [race] in try race.findRows(of: config, seeds: Seeds.fewest) }))
    }

    /// The searches that follow the first answer, up to the planned seeds.
    private func searchesForRows(of config: Config) -> [WeighedSearch] {
        let planned = Seeds.planned(for: config)
        let usual = min(Seeds.usual, planned)
        // If real threads make the final trials, a search with replays first shows them where to begin.
        let guide: WeighedSearch = (Double(usual), (config, { [race] in try race.findRows(of: config, seeds: usual) }))
        let rowSearches = [usual, planned].map { [race] seeds -> WeighedSearch in
            (Double(seeds), (config, { try race.settleRows(of: config, seeds: seeds) }))
        }
        return (config.onThreads == nil ? [] : [guide]) + rowSearches
    }

    /// `searchesForRows`, and those for the tolerated tau.
    private func furtherSearches(of config: Config) -> [WeighedSearch] {
        let planned = Seeds.planned(for: config)
        // The tolerated tau builds on the rows of the planned seeds, so it must not come before them.
        let delaySearches = [Seeds.fewest, min(Seeds.usual, planned)].map { [race] seeds -> WeighedSearch in
            (Double(planned), (config, { try race.findToleratedDelay(of: config, seeds: seeds) }))
        }
        return searchesForRows(of: config) + delaySearches
    }

    /// Makes the searches, those with the least counted work first.
    private func complete(_ searches: [WeighedSearch]) throws {
        func work(_ weighed: WeighedSearch) -> Double {
            weighed.trials * weighed.search.config.work(rows: weighed.search.config.plan.epochRows)
        }
        try search.queue.complete(searches.sorted { work($0) < work($1) }.map(\.search))
    }

    // MARK: Saving and resuming

    private static let notEnded = "the study has not ended"

    /// Gives each configuration the fullest table that a resumed record has for it.
    private func restore() {
        for table in trials.tables.sorted(by: { $0.trialCount < $1.trialCount }) {
            let owner = (configs + configs.compactMap(\.onThreads)).first { $0.plan.identity == table.identity }
            owner?.losses.table = table
        }
        takeCountedWork()
    }

    private func takeCountedWork() {
        for config in configs { config.passOverRows = config.progress.passOverRows }
    }

    private func saveFromTimeToTime() {
        if ledger.secondsUsed > savedAt + Self.secondsBetweenSaves { save(reason: Self.notEnded, []) }
    }

    /// `reason` says why searches have no result yet, and `lacking` names the work for which the budget had no time.
    private func save(reason: String, _ lacking: [String]) {
        savedAt = ledger.secondsUsed
        let results = configs.map { config in
            var result = race.result(of: config, reason: reason)
            if lacking.contains(config.alternativeTo == nil ? "trials" : "alternatives") { result?.lacksTrials = true }
            return (config: config, race: result)
        }
        trials.save(results, lacking: lacking)
    }
}
