// Finds the rows that each configuration needs to reach the target. One thread uses this code.

import Measurement
import Platform
import Reporting

/// The search for the rows with which each configuration (`Line`) reaches a target loss. Those on one problem and one
/// clock share a target. README.md in this folder has the method, and defines waves, rungs and the other terms.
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
    private static let searchedRivals = 2
    /// The loss between two rungs is not exactly a power of the rows. In `Bench/Checks/Verdicts`, the mean of many
    /// studies differs from the true rows by up to twice this share.
    private static let interpolationError = 0.025

    /// The configurations to search for, with their single workers.
    let lines: [Line]
    let search: LossSearch
    private let timings: Timings
    private(set) var targets: [RunIdentity?: Target] = [:]
    /// The configurations whose wave has begun.
    private(set) var admitted: [Line] = []
    /// Those with far more work than the lightest single worker.
    private var heavyLines: Set<Line> = []
    /// The configurations of these waves that have long runs, whether they race or not.
    private var withRuns: [Line] = []

    /// The configurations begin with the speeds and the chosen seeds that a resumed record holds.
    init(_ search: LossSearch) {
        let wanted = search.lines.filter { $0.plan.raceKey != nil && $0.progress.hasPlaceForResult }
        let races = Set(wanted.map(\.plan.raceKey))
        self.search = search
        lines = search.lines.filter { races.contains($0.plan.raceKey) && (wanted.contains($0) || $0.isSingle) }
        timings = Timings(lines: lines, ledger: search.ledger)
        for line in search.lines {
            let stored = line.progress.stored
            let ofOthers = search.lines.filter { $0.single == line }.compactMap(\.progress.stored?.singleSpeeds)
            line.speeds = stored?.ownSpeeds ?? ofOthers.first ?? []
            line.spans = stored?.lineSpans ?? []
            line.chosenSeeds = stored?.chosenSeeds
        }
        for line in lines where !line.plan.hasTrials && !line.plan.isQuick { line.omission = RaceResult.noCompleteRuns }
    }

    /// Lets a wave of configurations race, with their single workers and alternatives. Their long runs must have been
    /// made.
    func admit(_ wave: [Line]) {
        withRuns = (withRuns + wave).sorted { $0.number < $1.number }
        let compared = withRuns + search.lines.filter { $0.rivalOf.map(withRuns.contains) == true }
        admitted = lines.filter { line in compared.contains { $0 == line || $0.single == line } }
        heavyLines = Set(search.lines.filter(isHeavy))
    }

    /// The result of a configuration; nil if it does not race. `reason` says why a search has not ended.
    func result(of line: Line, reason: String) -> RaceResult? {
        guard lines.contains(line) else { return nil }
        var result = RaceResult()
        result.target = targets[line.plan.raceKey]?.record
        result.own = line.rowsToTarget
        result.single = line.single.rowsToTarget
        result.ownSpeeds = line.speeds
        result.singleSpeeds = line.single.speeds
        result.lineSpans = line.spans.isEmpty ? nil : line.spans
        result.isTuned = !line.plan.hasGivenStep
        result.toleratedDelay = line.plan.longestDelay > 0 ? line.single.tolerated?.delay : nil
        result.chosenSeeds = line.chosenSeeds
        result.omission = result.own == nil ? line.omission ?? reason : nil
        return result
    }

    // MARK: Speeds

    func time(rounds: Int, withSlowLines: Bool) {
        timings.time(admitted.filter { withSlowLines || !isSlowToTime($0) }, rounds: rounds)
    }

    /// Such a configuration is timed when its own search begins, because its timing could take the time of all other
    /// answers.
    /// On a modelled clock, only an alternative needs a run of several workers, and that run is as long as the others.
    private func isSlowToTime(_ line: Line) -> Bool {
        line.plan.isModelled ? !line.hasRuns && !line.isSingle : heavyLines.contains(line)
    }

    /// Gives a slow configuration its first rounds, together with the others of its algorithm.
    private func timeLate(_ line: Line) throws {
        guard isSlowToTime(line) && line.lacksFirstRounds && line.omission == nil else { return }
        try search.queue.requireFirstTurn()
        timings.time(admitted.filter { $0.single == line.single }, rounds: Timings.firstRounds)
        if line.lacksFirstRounds && line.omission == nil { throw Ledger.OutOfTime() }
    }

    private func isHeavy(_ line: Line) -> Bool {
        workPerRow(of: line) >= Self.farMoreWork * (singles(beside: line).map(workPerRow).min() ?? .infinity)
    }

    /// The work for each row, as a multiple of its gradient's. Only long runs count it, so a single worker without runs
    /// takes the count of a configuration that it serves.
    private func workPerRow(of line: Line) -> Double {
        let counted = withRuns.first { $0.single == line } ?? line
        return 1 + counted.passOverRows
    }

    /// Whether an alternative is one of the fastest among those of its algorithm. Its speed peaks at some N, and falls
    /// beyond.
    private func isAmongFastest(_ rival: Line) throws(Ledger.OutOfTime) -> Bool {
        guard let speed = rival.firstSpeed else { throw Ledger.OutOfTime() }
        let others = admitted.filter { $0.rivalOf != nil && $0.single == rival.single }
        return others.count { ($0.firstSpeed ?? 0) > speed } < Self.searchedRivals
    }

    // MARK: The target and the baseline

    /// The single workers with trials whose algorithms have runs in the race of `line`.
    private func singles(beside line: Line) -> [Line] {
        withRuns.filter { $0.plan.raceKey == line.plan.raceKey }.map(\.single).filter(\.plan.hasTrials)
            .distinct
    }

    /// The single workers that set the target of a configuration. Of those with the same trials, the longest stands for
    /// all.
    private func targetSetters(for line: Line) -> [Line] {
        singles(beside: line).filter { !heavyLines.contains($0) }
            .grouped { $0.plan.hasGivenStep ? ObjectIdentifier($0) : ObjectIdentifier($0.losses) }
            .compactMap { same in same.max { $0.rows < $1.rows } }
    }

    /// The rows and seconds that the baseline needs, as estimated by the first searches.
    private func firstBaseline(among targetSetters: [Line]) throws -> (rows: Double, seconds: Double) {
        for single in targetSetters where single.placeOfRows == nil { try findRows(of: single, seeds: Seeds.fewest) }
        let arrived = targetSetters.compactMap { single in
            single.firstRows.map { (rows: $0, seconds: $0 / (single.firstSpeed ?? .infinity)) }
        }
        if let first = arrived.min(by: { $0.seconds < $1.seconds }) { return first }
        throw Target.Missing(description: "no single worker was seen to reach the target")
    }

    // MARK: The rows needed

    /// Gives a configuration its `rowsToTarget`, with `seeds` seeds.
    func findRows(of line: Line, seeds: Int) throws {
        let known = line.placeOfRows == nil ? nil : line.rowsToTarget
        if let known, known.isLowerBound || (known.seeds ?? 0) >= seeds { return }
        try timeLate(line)
        try line.unlessOmitted(in: search.ledger) {
            if line.rivalOf != nil, try !isAmongFastest(line) {
                throw Target.Missing(description: RaceResult.notFastest)
            }
            let targetSetters = targetSetters(for: line)
            if targetSetters.isEmpty { throw Target.Missing(description: RaceResult.noCompleteRuns) }
            let target = try targets[line.plan.raceKey] ?? Target(of: targetSetters, search)
            targets[line.plan.raceKey] = target

            var mostRows = Self.mostLengths * line.plannedRows
            let start: LossTable.Place
            if targetSetters.contains(where: { $0.losses === line.losses }) {
                start = try line.placeOfRows ?? target.approach(for: line, search)
            } else {
                let baseline = try firstBaseline(among: targetSetters)
                start = try line.placeOfRows ?? search.guess(for: line, rows: line.plan.rungRows(atMost: baseline.rows))
                let rowsInTime = Self.mostTimesOfBaseline * baseline.seconds * (line.firstSpeed ?? 0)
                mostRows = min(mostRows, max(Self.leastRowsOfBaseline * baseline.rows, rowsInTime))
            }
            try climb(line, to: target, from: start, mostRows: mostRows, seeds: seeds)
        }
    }

    /// Like `findRows`, but with trials on real threads if a replay is only a guide. They begin where the replay has
    /// ended, whose result stays until they have one.
    func settleRows(of line: Line, seeds: Int) throws {
        guard let threaded = line.onThreads else { return try findRows(of: line, seeds: seeds) }
        guard let guide = threaded.placeOfRows ?? line.placeOfRows, let target = targets[line.plan.raceKey],
            line.rowsToTarget?.isLowerBound == false, (threaded.rowsToTarget?.seeds ?? 0) < seeds
        else { return }
        threaded.placeOfRows = guide
        try threaded.unlessOmitted(in: search.ledger) {
            try climb(threaded, to: target, from: guide, mostRows: Self.mostLengths * line.plannedRows, seeds: seeds)
            line.rowsToTarget = threaded.rowsToTarget
            line.rowsOfPlannedSeeds = threaded.rowsOfPlannedSeeds
        }
    }

    /// Doubles or halves the length of the trials until two lengths enclose the target, and interpolates between them.
    private func climb(_ line: Line, to target: Target, from start: LossTable.Place, mostRows: Double, seeds: Int)
        throws
    {
        func keep(_ rung: Target.Rung, _ crossing: TargetCrossing?) {
            var rows = RowsToTarget(
                rows: [crossing?.position ?? rung.side.position], isLowerBound: !rung.reaches,
                isReplayed: line.plan.isReplayed && line.plan.hasDelays && line.losses.table.delays != [],
                stepSize: rung.best.stepSize)
            rows.seeds = seeds
            rows.resampledRows = crossing?.resampled
            if crossing != nil { rows.interpolationError = Self.interpolationError }
            line.rowsToTarget = rows
        }
        let isFirst = line.placeOfRows == nil
        let (lastRung, crossing) = try target.enclose(for: line, from: start, isNear: !isFirst, seeds: seeds, search) {
            rung in
            // This bound stays if the time runs out, or if no longer trial reaches the target.
            if isFirst && rung.missesWithAllSeeds { keep(rung, nil) }
            var next = rung.best
            next.rows *= rung.reaches ? 0.5 : 2
            let mayLengthen = rung.best.rows < mostRows && (rung.hasLearnt || rung.best.rows < line.plannedRows)
            let mayContinue = rung.reaches ? next.rows >= line.plan.fewestRows : mayLengthen
            return mayContinue ? next : nil
        }
        if lastRung.reaches {
            keep(lastRung, crossing)
            line.firstRows = isFirst ? line.rowsToTarget?.meanRows : line.firstRows
        } else if !isFirst {
            // With only the first seeds, a bound needs all of them to miss. With more, their median is enough.
            keep(lastRung, nil)
        }
        line.placeOfRows = lastRung.best
        guard seeds == Seeds.planned(for: line) else { return }
        line.rowsOfPlannedSeeds = line.rowsToTarget
        if line.rowsToTarget == nil { throw Target.Missing(description: "most of its trials missed the target") }
    }
}

extension Line {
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
