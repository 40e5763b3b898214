// Compares runs with the run of one worker, to show what staleness costs. Any thread may use this code.

package import Measurement
import Platform

/// Computes two speed-ups for each run: over the same run with one worker, and over the fastest run with one worker.
package struct StalenessSpeedUps {
    /// The runs in the given order, each with its `speedUp` and `speedUpOverFastest`.
    package private(set) var runs: [RunRecord]

    /// The tolerance for reaching a single worker's final loss, as a share of that worker's loss reduction. Without a
    /// tolerance, half of all equally good runs would end slightly above that loss, and so never reach it.
    static let slack = 0.01

    /// A single-worker run helps to set the common target loss only if it achieved at least this share of the best
    /// one's loss reduction.
    private static let leastProgress = 0.8
    /// The settings of the problem and of the clock. Runs are compared only if they agree in all of these.
    private static let ofRace: [Setting] = [
        RunIdentity.data, .objective, .l2, .noIntercept, .hidden, .activation, .factors, "problem", .modelIn, .seed,
        .clock, .compute, .latency, .transferPerMb, .network, .ports, .straggler, .asParameters,
    ]

    static let missNote = "! never reached the loss of one worker, and is compared at its own last loss"

    package init(_ records: [RunRecord]) {
        /// The identity without N, and without the defaults that can depend on N.
        func key(_ run: RunRecord) -> RunIdentity? {
            run.identity?.without([.workers] + RunIdentity.followingWorkers.filter { run.varied?[$0.name] == nil })
        }
        let singles = Dictionary(grouping: records.indices.filter { records[$0].settings.workers == 1 }) {
            key(records[$0])
        }
        // Prefer the single-worker run with the same algorithm settings as the baseline. Each single-worker run then
        // has a speed-up of exactly 1. Runs with another layout compute the same steps, but their timing differs.
        let baselines = records.map { run -> Int? in
            let same = key(run).flatMap { singles[$0] } ?? []
            return same.first { records[$0].settings.algorithm == run.settings.algorithm } ?? same.first
        }
        runs = records
        for (index, baseline) in baselines.enumerated() {
            runs[index].speedUp = baseline.flatMap {
                Self.speedUp(of: records[index], over: records[$0], at: Self.goal(of: records[$0]))
            }
        }
        for race in Self.races(among: records) {
            let fastest = Self.fastestSingle(among: race.map { records[$0] })
            for index in race {
                var speedUp = fastest.flatMap { Self.speedUp(of: records[index], over: $0.run, at: $0.loss) }
                speedUp?.baseline = fastest?.run.variantName
                runs[index].speedUpOverFastest = speedUp
            }
        }
    }

    /// Groups the indices of runs that can be compared with each other. The groups are in the order of their first
    /// runs.
    private static func races(among runs: [RunRecord], ignoring ignored: Setting? = nil) -> [[Int]] {
        Dictionary(grouping: runs.indices) { index in ofRace.map { $0 == ignored ? nil : runs[index].identity?[$0] } }
            .values.sorted { $0[0] < $1[0] }
    }

    /// The target loss that a run sets for others. It is the run's final loss, plus the share `slack` of its loss
    /// reduction. Nil if the loss did not fall.
    private static func goal(of run: RunRecord) -> Double? {
        let (first, last) = (run.points[0].loss, run.kept.loss)
        return last < first && run.status != .diverged ? last + slack * (first - last) : nil
    }

    /// Returns the common target loss, and the single-worker run that reaches it first. The target is the worst final
    /// loss of the single-worker runs. Runs that made too little progress (see `leastProgress`) do not count.
    private static func fastestSingle(among runs: [RunRecord]) -> (run: RunRecord, loss: Double)? {
        let singles = runs.filter { $0.settings.workers == 1 && $0.status != .interrupted && goal(of: $0) != nil }
        func progress(_ run: RunRecord) -> Double { run.points[0].loss - run.kept.loss }
        let most = singles.map(progress).max() ?? 0
        guard let loss = singles.filter({ progress($0) >= leastProgress * most }).compactMap(goal).max() else {
            return nil
        }
        func seconds(_ run: RunRecord) -> Double { run.crossing { $0.loss <= loss }?.seconds(at: loss) ?? .infinity }
        return singles.min { seconds($0) < seconds($1) }.map { ($0, loss) }
    }

    private static func speedUp(of run: RunRecord, over single: RunRecord, at goal: Double?) -> RunRecord.SpeedUp? {
        guard single.updatesPerSecond > 0, run.updatesPerSecond > 0 else { return nil }
        var speedUp = RunRecord.SpeedUp(inUpdatesPerSecond: run.updatesPerSecond / single.updatesPerSecond)
        guard var loss = goal, run.status != .interrupted else { return speedUp }
        let first = single.points[0].loss
        speedUp.loss = loss
        guard run.status != .diverged else { return speedUp }
        if !run.evaluations.contains(where: { $0.loss <= loss }) {
            (loss, speedUp.ownLoss) = (run.kept.loss, run.kept.loss)
        }
        guard loss < first, let own = run.crossing(where: { $0.loss <= loss }), own.after.seconds > 0,
            let alone = single.crossing(where: { $0.loss <= loss })
        else { return speedUp }
        // Whether the target was crossed before the first evaluation. Interpolating from the start would then be
        // unreliable, because the loss falls steeply at first.
        func isUnknown(_ crossing: Crossing) -> Bool {
            run.settings.workers > 1 && crossing.isBound && crossing.before.updates == 0 && crossing.after.loss < loss
        }
        var seconds = [own, alone].map { isUnknown($0) ? $0.after.seconds : $0.seconds(at: loss) }
        // If both times are unknown, get a lower bound by assuming that the single worker needed only one update.
        if isUnknown(own) && isUnknown(alone) { seconds[1] = 1 / single.updatesPerSecond }
        (speedUp.secondsToLoss, speedUp.inTimeToLoss) = (seconds[0], seconds[1] / seconds[0])
        speedUp.bound = isUnknown(own) ? ">" : isUnknown(alone) ? "<" : nil
        return speedUp
    }

    /// One table for each group of comparable runs, with a column for each N and means over the seeds. Each table
    /// begins with an empty line.
    package var table: String { table(showing: Set(runs.map(\.settings.workers))) }

    /// Like `table`, but with columns only for the worker counts `shown`. The fastest run is still chosen among all
    /// counts.
    package func table(showing shown: Set<Int>) -> String {
        let compared = runs.filter { $0.speedUpOverFastest?.loss != nil }
        let tables = Self.races(among: compared, ignoring: .seed).map { Self.table(of: $0.map { compared[$0] }, shown) }
            .joined()
        let hasMisses = compared.filter { shown.contains($0.settings.workers) }.compactMap(\.speedUpOverFastest)
            .contains {
                $0.ownLoss != nil && $0.inTimeToLoss != nil
            }
        return tables + (hasMisses && tables.contains("!") ? Self.missNote + "\n" : "")
    }

    private static func table(of race: [RunRecord], _ shown: Set<Int>) -> String {
        let counts = shown.intersection(race.map(\.settings.workers)).sorted()
        if counts == [1] { return "" }
        let marked = Set(race.filter(\.workersTookTurns).map(\.settings.workers))
        var table = TextTable(
            [.text("speed-up at N")]
                + counts.map { .number("\($0)" + (marked.contains($0) ? StalenessRemarks.turnsMark : "")) })
        let members = Dictionary(grouping: race, by: \.variantName)
        var cells: [String] = []
        for name in race.map(\.variantName).distinct {
            let byCount = Dictionary(grouping: members[name] ?? [], by: \.settings.workers)
            let row = counts.map { timeText(byCount[$0] ?? []) }
            table.append([name] + row)
            cells += row
        }
        let all = race.compactMap(\.speedUpOverFastest)
        let loss = QualityFields.lossText(race[0].points[0])(Double.mean(of: all.compactMap(\.loss)))
        let winner = fastest(among: race).map { "; fastest: \($0.run.variantName), N = \($0.run.settings.workers)" }
        let isBound = cells.contains { cell in cell.contains { "<>~".contains($0) } }
        let remark = isBound ? "< and > are bounds" : cells.contains(unknown) ? "some are \(unknown)" : nil
        let line =
            "speed-up to loss \(loss) over one worker of \(all.baselines)\(winner ?? "")"
            + (remark.map { "; \($0), because the evaluations were too far apart" } ?? "")
        return "\n" + table.rendered(width: Terminal.shortWidth) + line.wrapped() + "\n"
    }

    /// Finds the series with the highest mean speed-up to the common target loss, and returns one of its runs with that
    /// speed-up. A series counts only if all its seeds reached the target. Among the series within 5% of the best, the
    /// one with the fewest workers wins.
    ///
    /// Returns nil if the evaluations were too far apart to tell.
    static func fastest(among race: [RunRecord]) -> (run: RunRecord, speedUp: Double)? {
        let series = Dictionary(grouping: race) { "\($0.variantName) \($0.settings.workers)" }.sorted {
            $0.key < $1.key
        }
        var timed: [(run: RunRecord, speedUp: Double)] = []
        // The series whose speed-up is only a lower bound.
        var mayBeFaster: [RunRecord] = []
        for (_, seeds) in series where !seeds.contains(where: { $0.status == .diverged }) {
            let reached = seeds.compactMap(\.speedUpOverFastest).filter { $0.loss != nil && $0.ownLoss == nil }
            guard reached.count == seeds.count else { continue }
            if reached.contains(where: { $0.inTimeToLoss == nil }) { return nil }
            if reached.contains(where: { $0.bound == "<" }) { continue }
            if reached.contains(where: { $0.bound == ">" }) { mayBeFaster.append(seeds[0]) }
            timed.append((seeds[0], Double.mean(of: reached.compactMap(\.inTimeToLoss))))
        }
        let top = timed.map(\.speedUp).max() ?? 0
        let winner = timed.filter { $0.speedUp >= top / 1.05 }.min {
            ($0.run.settings.workers, $1.speedUp) < ($1.run.settings.workers, $0.speedUp)
        }
        return mayBeFaster.allSatisfy { $0.identity == winner?.run.identity } ? winner : nil
    }

    /// A lower bound on a speed-up says nothing if it is smaller than this. The table then shows `unknown`.
    private static let leastUsefulBound = 0.1
    private static let unknown = "unknown"

    private static func text(ofMean ratios: [Double]) -> String {
        if ratios.isEmpty { return "-" }
        let mean = Double.mean(of: ratios)
        return (0.01..<1).contains(mean)
            ? Quantity.fixed(mean, decimals: 2) : Quantity.number(mean, digits: mean < 1 ? 1 : 3)
    }

    /// Formats the speed-up of these runs, followed by the number of seeds that reached the loss unless all did.
    private static func timeText(_ runs: [RunRecord]) -> String {
        if !runs.isEmpty && runs.allSatisfy({ $0.status == .diverged }) { return "diverged" }
        let seeds = runs.compactMap(\.speedUpOverFastest)
        let ratios = seeds.compactMap(\.inTimeToLoss)
        if ratios.isEmpty { return seeds.contains { $0.ownLoss != nil } ? "never" : "-" }
        if seeds.boundMark == ">" && Double.mean(of: ratios) < leastUsefulBound { return unknown }
        return seeds.boundMark + text(ofMean: ratios) + seeds.missMark + Quantity.some(ratios.count, of: seeds.count)
    }
}

extension [RunRecord.SpeedUp] {
    /// `>` or `<` if the mean of these speed-ups is a bound, and `~` if they have bounds of both kinds.
    var boundMark: String {
        let bounds = Set(compactMap(\.bound))
        return bounds.count > 1 ? "~" : bounds.first ?? ""
    }

    /// The algorithms of the single-worker runs that serve as baselines of these speed-ups.
    var baselines: String { compactMap(\.baseline).distinct.listed("or") }

    var missMark: String { contains { $0.ownLoss != nil } ? "!" : "" }
}
