// Makes a staleness study: decides what is measured, and in which order. One thread uses this code.

import Measurement
import Platform

/// The owner of a study. All training goes through `StudyTrials`, and all time through the `Ledger`.
final class Study {
    /// The share of the budget that the searches get even if the long runs take all of it. Tuning gets as much.
    private static let leastShare = 0.3
    /// Tuning and the long runs take at most this share, even if the runs take twice their expected time. That limit
    /// matters only if the machine has become slower since the lengths were chosen.
    private static let mostShareOfRuns = 0.8
    /// The first answers leave a quarter of the time, so that a slow line cannot take all from the quick ones.
    private static let shareOfFirstAnswers = 0.75
    /// A line's first answer is worth ten times the work of further seeds.
    private static let worthOfFirstAnswer = 10.0
    /// The time after which new results are saved again.
    private static let secondsBetweenSaves = 5.0

    let lines: [Line]
    let ledger: Ledger
    private let lengths: RunLengths
    private let search: LossSearch
    private let prices: Prices
    private unowned let trials: any StudyTrials
    /// It begins with what the records of a resumed study hold, and these are read after `init`.
    private lazy var race = Race(search)
    private var savedAt = 0.0

    /// Times the lines briefly, and chooses the lengths of their runs.
    init(_ plans: [LinePlan], _ trials: any StudyTrials, budget: Double, on clock: @escaping BudgetClock) {
        self.trials = trials
        lines = Line.all(plans, trials)
        ledger = Ledger(budget: budget, trials, on: clock)
        lengths = RunLengths(choosingFor: lines, ledger)
        search = LossSearch(lines: lines, ledger: ledger)
        prices = Prices(search: search)
    }

    /// The expected time of the whole study, if the work that it cannot do without exceeds the budget.
    var secondsOverBudget: Double? {
        let needed = ledger.secondsUsed + lengths.seconds
        return needed > ledger.budget ? needed + Self.leastShare * ledger.budget : nil
    }

    /// Makes what is missing, the most important first. It ends when the plan is done or the budget is spent.
    func make() throws {
        restoreTables()
        if lines[0].plan.isQuick { return try makeQuickly() }
        var lacking: [String] = []
        defer { save(reason: trials.isStopped ? "the study was interrupted" : RaceResult.noTime, lacking) }

        try tune()
        try trials.makeRuns(of: lines)
        chargeRuns()
        try ledger.stage(share: Self.shareOfFirstAnswers) {
            try attempt { try race.time(rounds: Timings.firstRounds, withSlowLines: false) }
            try makeSearches(isWhole: false)
        }
        try ledger.stage(share: 1) {
            try attempt { try race.time(rounds: Timings.firstRounds, withSlowLines: false) }
            try makeSearches(isWhole: true)
            try attempt { try race.time(rounds: Timings.allRounds, withSlowLines: true) }
            if ledger.hasRefused { lacking.append("trials") }

            let open = lines.filter { !$0.plan.hasGivenRepeats }
            for count in Prices.levels {
                try attempt { try prices.makeRepeats(of: open, upTo: count) }
                try attempt { try prices.makeControls(of: count == Prices.levels[0] ? lines : []) }
            }
            if ledger.hasRefused { lacking.append("repeats") }
        }
        try prices.makeRepeats(of: lines.filter(\.plan.hasGivenRepeats), upTo: .max)
    }

    /// Makes the runs without tuning, and times the lines in turns.
    private func makeQuickly() throws {
        defer { save(reason: RaceResult.onlySpeeds, []) }
        try trials.makeRuns(of: lines)
        chargeRuns()
        try ledger.stage(share: 1) {
            try attempt { try race.time(rounds: Timings.firstRounds, withSlowLines: false) }
            try attempt { try race.time(rounds: Timings.allRounds, withSlowLines: true) }
        }
    }

    // MARK: Saving and resuming

    /// Does `work` unless the time is up, and saves the results from time to time.
    private func attempt(_ work: () throws -> Void) throws {
        try ledger.attempt(work)
        if ledger.secondsUsed > savedAt + Self.secondsBetweenSaves { save(reason: "the study has not ended", []) }
    }

    private func save(reason: String, _ lacking: [String]) {
        savedAt = ledger.secondsUsed
        let results = lines.map { line in
            var result = race.result(of: line, reason: reason)
            if lacking.contains("trials") { result?.lacksTrials = true }
            return (line: line, race: result)
        }
        trials.save(results, lacking: lacking)
    }

    /// Gives each line the fullest table that a resumed record has for it.
    private func restoreTables() {
        for table in trials.tables.sorted(by: { $0.trialCount < $1.trialCount }) {
            lines.first { $0.plan.identity == table.identity }?.losses.table = table
        }
    }

    // MARK: The long runs

    private func tune() throws {
        func tune(_ some: [Line]) throws {
            for line in some { try attempt { line.tuning = try search.tuning(of: line, rows: line.rows).tuning } }
        }
        let open = lines.filter { $0.plan.isTuned && $0.progress.awaitsStep }
        try tune(open.filter(\.plan.mustBeTuned))
        let share = max(Self.leastShare, Self.mostShareOfRuns - 2 * lengths.secondsOfRuns / ledger.budget)
        try ledger.stage(share: share) {
            // The slowest lines have been cut most, and come last.
            try tune(open.filter { !$0.plan.mustBeTuned && !$0.isLeftUntuned }.sorted { $0.rows > $1.rows })
        }
    }

    /// Sets the time for all that follows the long runs, apart from given repeats.
    private func chargeRuns() {
        let given = lines.filter(\.plan.hasGivenRepeats).map { prices.seconds(ofRepeats: .max, of: $0) }
        let least = lengths.wereTooLong ? RunLengths.shareOfBudget * ledger.budget : 0
        let charged = max(least, given.reduce(ledger.secondsUsed, +))
        ledger.secondsLeft = max(ledger.budget - charged, Self.leastShare * ledger.budget)
    }

    // MARK: Searches

    /// Searches for the rows needed with the fewest seeds, and if `isWhole` with all planned seeds and for the tolerated
    /// tau. The least counted work comes first.
    private func makeSearches(isWhole: Bool) throws {
        let race = race
        var searches: [(work: Double, make: () throws -> Void)] = []
        for line in race.lines {
            let work = line.work(rows: line.plan.epochRows)
            let planned = Seeds.planned(for: line)
            let usual = min(Seeds.usual, planned)
            let ofFirst = Double(Seeds.fewest) * work / Self.worthOfFirstAnswer
            searches.append((ofFirst, { try race.findRows(of: line, seeds: Seeds.fewest) }))
            for seeds in [usual, planned] where isWhole {
                searches.append((Double(seeds) * work, { try race.findRows(of: line, seeds: seeds) }))
            }
            for seeds in [Seeds.fewest, usual] where isWhole {
                searches.append((Double(planned) * work, { try race.findToleratedDelay(of: line, seeds: seeds) }))
            }
        }
        for search in searches.sorted(by: { $0.work < $1.work }) { try attempt(search.make) }
    }
}
