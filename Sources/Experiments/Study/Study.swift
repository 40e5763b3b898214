// Makes a staleness study: decides what is measured, and in which order. One thread uses this code.

import Measurement
import Platform

/// The owner of a study. All training goes through `StudyTrials`, and all time through the `Ledger`.
final class Study {
    /// The share of the budget that the searches get even if the long runs take all of it.
    private static let leastShare = 0.3
    private static let leastShareOfTuning = 0.3
    /// The time after which new results are saved again.
    private static let secondsBetweenSaves = 5.0

    let ledger: Ledger
    let lengths: RunLengths
    private let lines: [StudyLine]
    private unowned let trials: any StudyTrials
    /// These begin with what the records of a resumed study hold.
    private lazy var search = LossSearch(lines, rows: lengths.lengths.map(\.rows), trials, ledger)
    private lazy var race = Race(search)
    private var savedAt = 0.0

    /// Times the lines briefly, and chooses the lengths of their runs.
    init(_ lines: [StudyLine], _ trials: any StudyTrials, budget: Double, on clock: @escaping BudgetClock) {
        self.lines = lines
        self.trials = trials
        ledger = Ledger(budget: budget, for: lines, trials, on: clock)
        lengths = RunLengths(of: lines, ledger)
    }

    /// The expected time of the whole study, if the work that it cannot do without exceeds the budget.
    var secondsOverBudget: Double? {
        let needed = ledger.secondsUsed + lengths.seconds
        return needed > ledger.budget ? needed + Self.leastShare * ledger.budget : nil
    }

    /// Makes what is missing, the most important first. It ends when the plan is done or the budget is spent.
    func make() throws {
        if lines[0].isQuick { return try makeQuickly() }
        var lacking: [String] = []
        defer { save(reason: trials.isStopped ? "the study was interrupted" : RaceResult.noTime, lacking) }

        try trials.makeRuns(tunings: tune())
        chargeRuns()
        // A slow line must not take all the time of the quick ones. It continues in the next stage.
        try ledger.stage(share: 0.75) {
            try attempt { try race.time(rounds: LossSearch.fewestSeeds, withSlowLines: false) }
            try makeSearches(isWhole: false)
        }
        try ledger.stage(share: 1) {
            try attempt { try race.time(rounds: LossSearch.fewestSeeds, withSlowLines: false) }
            try makeSearches(isWhole: true)
            try attempt { try race.time(rounds: 6, withSlowLines: true) }
            if ledger.hasRefused { lacking.append("trials") }

            try makeRepeats(upTo: 2, areGiven: false)
            try makeControls()
            for count in [4, 8, 16] { try makeRepeats(upTo: count, areGiven: false) }
            if ledger.hasRefused { lacking.append("repeats") }
        }
        try makeRepeats(upTo: .max, areGiven: true)
    }

    /// Makes the runs without tuning, and times the lines in turns.
    private func makeQuickly() throws {
        defer { save(reason: RaceResult.onlySpeeds, []) }
        try trials.makeRuns(tunings: [:])
        chargeRuns()
        try ledger.stage(share: 1) {
            try attempt { try race.time(rounds: LossSearch.fewestSeeds, withSlowLines: false) }
            try attempt { try race.time(rounds: 6, withSlowLines: true) }
        }
    }

    /// Does `work`, unless the budget or a stop request ends it. Later work is still attempted, because the tables of a
    /// resumed study may hold all its trials.
    private func attempt(_ work: () throws -> Void) throws {
        do { try work() } catch  where error is Ledger.OutOfTime || trials.isStopped {}
        if ledger.secondsUsed > savedAt + Self.secondsBetweenSaves { save(reason: "the study has not ended", []) }
    }

    private func save(reason: String, _ lacking: [String]) {
        savedAt = ledger.secondsUsed
        var races = lines.indices.map { race.result(of: $0, reason: reason) }
        for index in races.indices where lacking.contains("trials") { races[index]?.lacksTrials = true }
        trials.save(races, lines.indices.map { search[$0] }, lacking: lacking)
    }

    // MARK: The long runs

    private func tune() throws -> [Int: StepSizeTuning] {
        var tunings: [Int: StepSizeTuning] = [:]
        func tune(_ some: [Int]) throws {
            for line in some {
                try attempt { tunings[line] = try search.tuning(of: line, rows: search.rows[line]).tuning }
            }
        }
        let open = search.lines.indices.filter { lines[$0].isTuned && trials.progress(of: $0).awaitsStep }
        try tune(open.filter { lines[$0].mustBeTuned })
        // This limit matters only if the machine has become slower since the lengths were chosen. The runs may then
        // take twice their expected time, and they cannot be left out.
        try ledger.stage(share: max(Self.leastShareOfTuning, 0.8 - 2 * lengths.secondsOfRuns / ledger.budget)) {
            let others = open.filter { !lines[$0].mustBeTuned && !lengths.untuned.contains($0) }
            // The slowest lines have been cut most, and come last.
            try tune(others.sorted { search.rows[$0] > search.rows[$1] })
        }
        return tunings
    }

    /// Sets the time for all that follows the long runs, apart from given repeats.
    private func chargeRuns() {
        let given = lines.indices.filter { lines[$0].hasGivenRepeats }.map { seconds(ofRepeats: .max, of: $0) }
        let least = lengths.wereTooLong ? RunLengths.shareOfBudget * ledger.budget : 0
        let charged = max(least, given.reduce(ledger.secondsUsed, +))
        ledger.secondsLeft = max(ledger.budget - charged, Self.leastShare * ledger.budget)
    }

    // MARK: Searches

    /// Searches for the rows needed with the fewest seeds, and if `isWhole` with all planned seeds and for the tolerated
    /// tau. The least counted work comes first, but a line's first answer counts only a tenth.
    private func makeSearches(isWhole: Bool) throws {
        let race = race
        let few = LossSearch.fewestSeeds
        var searches: [(work: Double, make: () throws -> Void)] = []
        for line in race.entrants {
            let work = search.work(of: line, rows: lines[line].epochRows)
            let planned = search.plannedSeeds(of: line)
            searches.append((Double(few) * work / 10, { try race.findRows(of: line, seeds: few) }))
            for seeds in [min(8, planned), planned] where isWhole {
                searches.append((Double(seeds) * work, { try race.findRows(of: line, seeds: seeds) }))
            }
            for seeds in [few, min(8, planned)] where isWhole {
                searches.append((Double(planned) * work, { try race.findToleratedDelay(of: line, seeds: seeds) }))
            }
        }
        for search in searches.sorted(by: { $0.work < $1.work }) { try attempt(search.make) }
    }

    // MARK: Prices and controls

    /// The repeats that a line lacks. One that the budget has left untuned gets none: its price would be unfair.
    private func missingRepeats(upTo count: Int, of line: Int) -> Int {
        let progress = trials.progress(of: line)
        guard let made = progress.repeatCount, progress.isTuned || !lines[line].isTuned else { return 0 }
        return max(0, min(count, lines[line].repeatCount) - made)
    }

    private func seconds(ofRepeats count: Int, of line: Int) -> Double {
        let missing = missingRepeats(upTo: count, of: line)
        return missing == 0 ? 0 : ledger.seconds(ofRepeats: missing, of: line, rows: search.rows[line])
    }

    /// The number of repeats never depends on their results. Repeats that stop when their spread happens to be small give
    /// intervals that are too narrow.
    private func makeRepeats(upTo count: Int, areGiven: Bool) throws {
        var orders: [(line: Int, count: Int, stepSize: Double?)] = []
        for (index, line) in lines.enumerated()
        where line.hasGivenRepeats == areGiven && missingRepeats(upTo: count, of: index) > 0 {
            try attempt {
                let isAsLong = RunRecord.areEquallyLong(search.rows[index], search.rows[line.single])
                let rows = search.rows[isAsLong ? line.single : index]
                let tuned =
                    line.isTuned && lines[line.single].isTuned ? try search.tuning(of: line.single, rows: rows) : nil
                try ledger.allow((orders.map(\.line) + [index]).reduce(0) { $0 + seconds(ofRepeats: count, of: $1) })
                orders.append((index, min(count, line.repeatCount), tuned?.tuning.stepSize))
            }
        }
        try attempt { try trials.makeRepeats(orders) }
    }

    private func makeControls() throws {
        for line in lines.indices where lines[line].hasControls && trials.progress(of: line).lacksControls {
            try attempt {
                try ledger.allow(4 * ledger.secondsOfRun(line, rows: min(search.rows[line], lines[line].epochRows)))
                try trials.makeControls(of: line, seconds: ledger.secondsLeft / 3)
            }
        }
    }
}
