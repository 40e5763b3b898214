// Finds the speed of each line, the rows that it needs to reach the target, and the tolerated tau. One thread uses this
// code.

import Glibc
import Measurement
import Platform

/// The results so far of all lines that race. Each search may be repeated with more seeds, and then replaces its result.
final class Race {
    private struct Entry {
        var speeds: [Double]
        /// One for each speed, unless some are unknown.
        var spans: [LineSpan]
        var rows: RowsToTarget?
        var tolerated: ToleratedDelay?
        /// Where the latest searches have ended. The next ones begin there.
        var placeOfRows, placeOfDelay: LossTable.Place?
        /// The result of the first search for the rows.
        var firstRows: Double?
        var omission: String?
    }

    /// With this many times the counted work per row of another, a line is timed late, and sets no target.
    private static let farMoreWork = 8.0
    /// No search goes beyond this multiple of the planned length.
    private static let mostLengths = 16.0
    private static let secondsOfTiming = 0.05

    /// The lines to search for, with their single workers.
    let entrants: [Int]
    private let search: LossSearch
    private var lines: [StudyLine] { search.lines }
    private var entries: [Entry]
    private var targets: [RunIdentity?: Target] = [:]

    init(_ search: LossSearch) {
        let lines = search.lines
        let stored = lines.indices.map(search.trials.stored)
        let wanted = lines.indices.filter { lines[$0].race != nil && !search.trials.progress(of: $0).isRacedElsewhere }
        // A finished study of version 0.7 has results without seeds, and no tables to extend.
        let open = wanted.filter { stored[$0]?.own == nil || stored[$0]?.own?.seeds != nil }
        let races = Set(open.map { lines[$0].race })
        self.search = search
        entrants = lines.indices.filter {
            races.contains(lines[$0].race) && (wanted.contains($0) || lines[$0].single == $0)
        }
        entries = lines.indices.map { index in
            let ofOthers = lines.indices.filter { lines[$0].single == index }.map { stored[$0]?.singleSpeeds }
            return Entry(
                speeds: ([stored[index]?.ownSpeeds] + ofOthers).compactMap(\.self).first ?? [],
                spans: stored[index]?.lineSpans ?? [])
        }
        for index in entrants where !lines[index].hasTrials && !lines[index].isQuick {
            entries[index].omission = RaceResult.noCompleteRuns
        }
    }

    /// The result of a line; nil if it does not race. `reason` says why a search has not ended.
    func result(of line: Int, reason: String) -> RaceResult? {
        guard entrants.contains(line) else { return nil }
        let single = entries[lines[line].single]
        var result = RaceResult()
        result.target = targets[lines[line].race]?.record
        result.own = entries[line].rows
        result.single = single.rows
        result.ownSpeeds = entries[line].speeds
        result.singleSpeeds = single.speeds
        result.lineSpans = entries[line].spans.isEmpty ? nil : entries[line].spans
        result.isTuned = !lines[line].hasGivenStep
        result.toleratedDelay = lines[line].longestDelay > 0 ? single.tolerated : nil
        result.omission = result.own == nil ? entries[line].omission ?? reason : nil
        return result
    }

    /// Does `work` for a line. An error ends the race of this line alone.
    private func unlessOut(_ line: Int, _ work: () throws -> Void) throws {
        guard entries[line].omission == nil else { return }
        do { try work() } catch  where !(error is Ledger.OutOfTime) && !search.trials.isStopped {
            entries[line].omission = error is CancellationError ? "its trials made no update" : "\(error)"
        }
    }

    // MARK: Speeds

    /// Times the lines in turns, so that a change of the machine's speed affects all. On a modelled clock, one run is
    /// enough. If the cores are moved, up to as many rounds again replace those that then do not count.
    func time(rounds: Int, withSlowLines: Bool) throws {
        let chosen = entrants.filter { withSlowLines || !isSlowToTime($0) }
        for round in 0..<2 * rounds {
            let lacksRounds =
                round < rounds || chosen.contains { entries[$0].spans.count == round && usualRounds(of: $0) < rounds }
            let due = chosen.filter { entries[$0].speeds.count == round && (round == 0 || !lines[$0].isModelled) }
            guard lacksRounds, !due.isEmpty else { continue }
            var outcome = Result<Void, any Error>.success(())
            let span = search.trials.watchingDistance { outcome = Result { try due.forEach(timeOnce) } }
            for index in due where entries[index].speeds.count > round && entries[index].spans.count == round {
                if let span { entries[index].spans.append(span) }
            }
            try outcome.get()
        }
    }

    private func usualRounds(of index: Int) -> Int { DistanceStates(entries[index].spans)?.usual.rounds.count ?? 0 }

    private func timeOnce(_ index: Int) throws {
        let ledger = search.ledger
        if lines[index].isModelled, let known = search.trials.progress(of: index).rowsPerSecond {
            entries[index].speeds = [known]
            return
        }
        try unlessOut(index) {
            try ledger.allow(ledger.secondsOfRun(index, rows: timedRows(of: index)))
            let timed = timedRows(of: index)
            let seconds = timed < search.rows[index] ? ledger.secondsOfTraining(index, rows: timed) : nil
            let end = try search.trials.time(index, rows: timed, seconds: seconds)
            if end.seconds > 0 { entries[index].speeds.append(end.rows / end.seconds) }
        }
    }

    /// Such a line is timed when its own search begins, because its timing could take the time of all other answers.
    /// On a modelled clock, only a rival needs a run of several workers, and that run is as long as the others.
    private func isSlowToTime(_ index: Int) -> Bool {
        let line = lines[index]
        return line.isModelled ? line.runCount == 0 && line.single != index : heavyLines.contains(index)
    }

    private func timedRows(of index: Int) -> Double {
        if lines[index].isModelled { return search.rows[index] }
        // Every speed-up is divided by the speed of a single worker, so a quick study gives that more of its time.
        let parts = lines[index].isQuick && lines[index].single == index ? 40 : 60 * entrants.count
        let seconds = min(Self.secondsOfTiming, search.ledger.budget / Double(parts))
        let rows = seconds / search.ledger.secondsOfTraining(index, rows: 1)
        // A run that the budget has cut could be so short that it would time only its start.
        let least = min(search.rows[index], 64 * lines[index].fewestRows)
        return min(lines[index].lengths[0].rows, max(rows, least))
    }

    /// The speed in the first rounds. Later ones depend on the budget, so they must not steer a search.
    private func speed(of line: Int) -> Double? { entries[line].speeds.prefix(LossSearch.fewestSeeds).median }

    // MARK: Rows needed

    /// The single workers that set the target of a line. Of those with the same trials, the longest stands for all.
    private func setters(for line: Int) -> [Int] {
        singles(beside: line).filter { !heavyLines.contains($0) }
            .grouped { lines[$0].hasGivenStep ? AnyHashable($0) : lines[$0].identity }
            .compactMap { same in same.max { search.rows[$0] < search.rows[$1] } }
    }

    /// The single workers with trials whose algorithms have runs in the race of `line`.
    private func singles(beside line: Int) -> [Int] {
        lines.filter { $0.race == lines[line].race && $0.runCount > 0 && lines[$0.single].hasTrials }
            .grouped(by: \.single).map { $0[0].single }
    }

    /// The lines with far more work than the lightest single worker. The long runs count that work, so a single worker
    /// without runs counts like the first line that it serves.
    private lazy var heavyLines: Set<Int> = {
        let works = lines.indices.map { index in
            let counted = lines.firstIndex { $0.single == index && $0.runCount > 0 } ?? index
            return 1 + search.trials.progress(of: counted).passOverRows
        }
        let least = lines.indices.map { line in singles(beside: line).map { works[$0] }.min() ?? .infinity }
        return Set(lines.indices.filter { works[$0] >= Self.farMoreWork * least[$0] })
    }()

    /// Finds the rows that a line needs, with `seeds` seeds.
    func findRows(of index: Int, seeds: Int) throws {
        let line = lines[index]
        if isSlowToTime(index) { try time(rounds: LossSearch.fewestSeeds, withSlowLines: true) }
        if entries[index].placeOfRows != nil, let known = entries[index].rows,
            known.seeds == seeds || known.isLowerBound
        {
            return
        }
        try unlessOut(index) {
            let setters = setters(for: index)
            if setters.isEmpty { throw Target.Missing(description: RaceResult.noCompleteRuns) }
            let target = try targets[line.race] ?? Target(of: setters, search)
            targets[line.race] = target
            var most = Self.mostLengths * line.lengths[0].rows
            var start = entries[index].placeOfRows
            if !setters.contains(where: { lines[$0].identity == line.identity }) {
                let baseline = try firstBaseline(among: setters)
                start = try start ?? search.guess(for: index, rows: search.rungRows(of: index, atMost: baseline.rows))
                // With more rows, this line is clearly slower. A few are tried anyway, to show what its delays cost.
                most = min(most, max(4 * baseline.rows, 2 * baseline.seconds * (speed(of: index) ?? 0)))
            }
            try findRows(
                of: index, to: target, from: start ?? target.approach(for: index, search), mostRows: most, seeds: seeds)
        }
    }

    private func findRows(of index: Int, to target: Target, from start: LossTable.Place, mostRows: Double, seeds: Int)
        throws
    {
        let line = lines[index]
        func keep(_ rung: Target.Rung, _ crossing: TargetCrossing?) {
            var rows = RowsToTarget(
                rows: [crossing?.position ?? rung.side.position], isLowerBound: !rung.reaches,
                isReplayed: line.isReplayed && line.hasDelays && search[index].delays != [],
                stepSize: rung.best.stepSize)
            rows.seeds = seeds
            rows.resampledRows = crossing?.resampled
            entries[index].rows = rows
        }
        let isFirst = entries[index].placeOfRows == nil
        let (last, crossing) = try target.enclose(for: index, from: start, seeds: seeds, search) { rung in
            // This bound stays if the time runs out, or if no longer trial reaches the target.
            if isFirst && rung.missesWithAllSeeds { keep(rung, nil) }
            var next = rung.best
            next.rows *= rung.reaches ? 0.5 : 2
            let mayLengthen = rung.best.rows < mostRows && (rung.hasLearnt || rung.best.rows < line.lengths[0].rows)
            return (rung.reaches ? next.rows >= line.fewestRows : mayLengthen) ? next : nil
        }
        if last.reaches || !isFirst { keep(last, crossing) }
        if isFirst && last.reaches { entries[index].firstRows = entries[index].rows?.meanRows }
        entries[index].placeOfRows = last.best
        if entries[index].rows == nil && search.plannedSeeds(of: index) == seeds {
            throw Target.Missing(description: "most of its trials missed the target")
        }
    }

    /// About what the baseline needs, by the first searches.
    private func firstBaseline(among setters: [Int]) throws -> (rows: Double, seconds: Double) {
        for setter in setters where entries[setter].placeOfRows == nil {
            try findRows(of: setter, seeds: LossSearch.fewestSeeds)
        }
        let arrived = setters.compactMap { setter in
            entries[setter].firstRows.map { (rows: $0, seconds: $0 / (speed(of: setter) ?? .infinity)) }
        }
        if let first = arrived.min(by: { $0.seconds < $1.seconds }) { return first }
        throw Target.Missing(description: "no single worker was seen to reach the target")
    }

    // MARK: The tolerated tau

    /// Makes trials of twice the rows that a single worker of plain SGD needs, with growing delays, until they miss.
    func findToleratedDelay(of index: Int, seeds: Int) throws {
        let line = lines[index]
        let planned = search.plannedSeeds(of: index)
        guard line.single == index, !line.hasGivenStep, let target = targets[line.race],
            let own = entries[index].rows, !own.isLowerBound, own.seeds == planned,
            let placeOfRows = entries[index].placeOfRows
        else { return }
        let rows = (2 * own.meanRows).rounded()
        // With a longer delay, much of the trial would not see it.
        let longest = min(line.longestDelay, UInt64(rows / line.fewestRows / 2))
        guard longest >= 2 else { return }
        // The tolerated tau grows about like the square root of the updates.
        let guess = UInt64(exp2((log2(Double(longest)) / 2).rounded()))
        let start = entries[index].placeOfDelay ?? LossTable.Place(rows: rows, stepSize: own.stepSize / 2, tau: guess)
        try unlessOut(index) {
            let fresh = LossTable.Place(rows: rows, stepSize: start.stepSize)
            let reached = try target.rung(of: index, near: placeOfRows, seeds: planned, search)
            let eased = target.eased(for: try target.rung(of: index, near: fresh, seeds: seeds, search), after: reached)
            let (last, crossing) = try eased.enclose(for: index, from: start, seeds: seeds, search) { rung in
                var next = rung.best
                next.tau = next.tau.map { rung.reaches ? 2 * $0 : $0 / 2 }
                return (1...longest).contains(next.tau ?? 0) ? next : nil
            }
            entries[index].placeOfDelay = last.best
            entries[index].tolerated = ToleratedDelay(
                tau: crossing?.position ?? last.side.position, isLowerBound: crossing == nil && last.reaches,
                standardError: own.resampledRows.flatMap { crossing?.standardError(withRows: $0) })
        }
    }
}
