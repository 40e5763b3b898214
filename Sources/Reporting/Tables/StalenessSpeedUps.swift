// Compares runs with the run of one worker, to show what staleness costs. Any thread may use it.

package import Measurement
import Platform

/// The speed-up of each run over the run of one worker that has the same identity otherwise.
package struct StalenessSpeedUps {
    /// The runs in the given order, each with its `speedUp`.
    package private(set) var runs: [RunRecord]

    /// A run has reached one worker's final loss when it has made all but this share of that worker's progress. Runs
    /// that are equally good end slightly above or below each other, and half of them would never reach the exact loss.
    private static let slack = 0.01

    static let missNote = "! missed the loss of one worker, and is compared at its own last loss"

    package init(_ records: [RunRecord]) {
        /// The identity without N, and without the defaults that can depend on N.
        func key(_ run: RunRecord) -> RunIdentity? {
            run.identity?.without([.workers] + RunIdentity.followingWorkers.filter { run.varied?[$0.name] == nil })
        }
        let singles = Dictionary(grouping: records.indices.filter { records[$0].settings.workers == 1 }) {
            key(records[$0])
        }
        // All layouts are the same for one worker, but each has its own timing, and its speed-up there is 1.
        let baselines = records.map { run -> Int? in
            let same = key(run).flatMap { singles[$0] } ?? []
            return same.first { records[$0].settings.algorithm == run.settings.algorithm } ?? same.first
        }
        runs = records
        for (index, baseline) in baselines.enumerated() {
            runs[index].speedUp = baseline.flatMap { Self.speedUp(of: records[index], over: records[$0]) }
        }
    }

    private static func speedUp(of run: RunRecord, over single: RunRecord) -> RunRecord.SpeedUp? {
        guard single.updatesPerSecond > 0, run.updatesPerSecond > 0 else { return nil }
        var speedUp = RunRecord.SpeedUp(inUpdatesPerSecond: run.updatesPerSecond / single.updatesPerSecond)
        let (first, last) = (single.points[0].loss, single.points[single.keptPoint].loss)
        guard last < first, single.status != .diverged, run.status != .interrupted else { return speedUp }
        var loss = last + slack * (first - last)
        speedUp.loss = loss
        guard run.status != .diverged else { return speedUp }
        if !run.evaluations.contains(where: { $0.loss <= loss }) {
            (loss, speedUp.ownLoss) = (run.kept.loss, run.kept.loss)
        }
        guard loss < first, let own = run.crossing(where: { $0.loss <= loss }), own.after.seconds > 0,
            let alone = single.crossing(where: { $0.loss <= loss })
        else { return speedUp }
        // The loss falls steeply at first, so a straight line from the start says little.
        func isUnknown(_ crossing: Crossing) -> Bool {
            run.settings.workers > 1 && crossing.isBound && crossing.before.updates == 0 && crossing.after.loss < loss
        }
        if isUnknown(own) && isUnknown(alone) { return speedUp }
        let seconds = [own, alone].map { isUnknown($0) ? $0.after.seconds : $0.seconds(at: loss) }
        (speedUp.secondsToLoss, speedUp.inTimeToLoss) = (seconds[0], seconds[1] / seconds[0])
        speedUp.bound = isUnknown(own) ? ">" : isUnknown(alone) ? "<" : nil
        return speedUp
    }

    /// A table with a column for each N above 1, and the means over the seeds. It begins with an empty line. Empty if no
    /// run can be compared.
    package var table: String {
        let compared = runs.indices.filter { runs[$0].settings.workers > 1 && runs[$0].speedUp != nil }
        let counts = Set(compared.map { runs[$0].settings.workers }).sorted()
        if counts.isEmpty { return "" }
        let marked = Set(runs.filter(\.workersTookTurns).map(\.settings.workers))
        var table = TextTable(
            [.text("speed-up over N = 1 at N")]
                + counts.map { .number("\($0)" + (marked.contains($0) ? StalenessRemarks.turnsMark : "")) })
        for (name, own) in series(compared) {
            let columns = counts.map { count in own.filter { $0.settings.workers == count }.compactMap(\.speedUp) }
            table.append(["\(name) updates/s"] + columns.map { Self.text(ofMean: $0.map(\.inUpdatesPerSecond)) })
            let losses = own.compactMap { $0.speedUp?.loss }
            if losses.isEmpty { continue }
            let loss = QualityFields.lossText(own[0].points[0])(Double.mean(of: losses))
            table.append(["  time to loss \(loss)"] + columns.map { Self.timeText($0.filter { $0.loss != nil }) })
        }
        let hasMisses = compared.compactMap { runs[$0].speedUp }.contains {
            $0.ownLoss != nil && $0.inTimeToLoss != nil
        }
        return "\n" + table.rendered(width: Terminal.shortWidth) + (hasMisses ? Self.missNote + "\n" : "")
    }

    /// Groups runs that differ only in N and the seed.
    private func series(_ indices: [Int]) -> [(name: String, runs: [RunRecord])] {
        let members = Dictionary(grouping: indices.map { runs[$0] }, by: \.variantName)
        return indices.map { runs[$0].variantName }.distinct.map { ($0 + ":", members[$0] ?? []) }
    }

    private static func text(ofMean ratios: [Double]) -> String {
        if ratios.isEmpty { return "-" }
        let mean = Double.mean(of: ratios)
        return Quantity.number(mean, digits: mean < 1 ? 2 : 3)
    }

    /// Says how many seeds reached the loss, unless all did.
    private static func timeText(_ seeds: [RunRecord.SpeedUp]) -> String {
        let ratios = seeds.compactMap(\.inTimeToLoss)
        if ratios.isEmpty { return seeds.contains { $0.ownLoss != nil } ? "never" : "-" }
        return seeds.boundMark + text(ofMean: ratios) + seeds.missMark + Quantity.some(ratios.count, of: seeds.count)
    }
}

extension [RunRecord.SpeedUp] {
    /// `>` or `<` if the mean of these speed-ups is a bound, and `~` if they have bounds of both kinds.
    var boundMark: String {
        let bounds = Set(compactMap(\.bound))
        return bounds.count > 1 ? "~" : bounds.first ?? ""
    }

    var missMark: String { contains { $0.ownLoss != nil } ? "!" : "" }
}
