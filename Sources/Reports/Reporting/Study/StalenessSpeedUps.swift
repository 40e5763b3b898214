// Compares each run with the run of one worker, for its record.

package import Measurement
import Platform

/// Computes two speed-ups for each run: over the same run with one worker, and over the fastest run with one worker.
package struct StalenessSpeedUps {
    /// The runs in the given order, each with its `speedUp` and `speedUpOverFastest`.
    package private(set) var runs: [RunRecord]

    /// The tolerance for reaching a single worker's final loss, as a share of that worker's loss reduction. Without a
    /// tolerance, half of all equally good runs would end slightly above that loss, and so never reach it.
    private static let slack = 0.01

    /// A single-worker run helps to set the common target loss only if it achieved at least this share of the best
    /// one's loss reduction.
    private static let leastProgress = 0.8

    package init(_ records: [RunRecord]) {
        /// The identity without N, and without the defaults that can depend on N or on the budget.
        func key(_ run: RunRecord) -> RunIdentity? {
            let defaults = RunIdentity.followingWorkers + RunIdentity.settingsOfLength
            return run.identity?.without([.workers] + defaults.filter { run.varied?[$0.name] == nil })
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
    private static func races(among runs: [RunRecord]) -> [[Int]] {
        Dictionary(grouping: runs.indices) { index -> [AnyHashable] in
            let identity = runs[index].identity
            return [identity?.ofRace.without([.targetLoss]), identity?[.seed], identity?[.straggler]]
        }
        .values.sorted { $0[0] < $1[0] }
    }

    /// The target loss that a run sets for others. It is the run's final loss, plus the share `slack` of its loss
    /// reduction. Nil if the loss did not fall, or if the run was only timed.
    private static func goal(of run: RunRecord) -> Double? {
        if run.isOnlyTimed { return nil }
        let initialLoss = run.points[0].loss
        let finalLoss = run.kept.loss
        return finalLoss < initialLoss && run.status != .diverged ? finalLoss + slack * (initialLoss - finalLoss) : nil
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

    /// The speed-up of `run` over `single` in rows per second and, if it can be known, in the time to the loss `goal`.
    private static func speedUp(of run: RunRecord, over single: RunRecord, at goal: Double?) -> RunRecord.SpeedUp? {
        guard single.updatesPerSecond > 0, run.updatesPerSecond > 0 else { return nil }
        // A straggler changes only the speed of a single worker, not its steps. This factor cancels the slowdown.
        let pace = single.undisturbedRowsPerSecond.map { single.appliedRowsPerSecond / $0 } ?? 1
        var speedUp = RunRecord.SpeedUp(inUpdatesPerSecond: pace * run.updatesPerSecond / single.updatesPerSecond)
        speedUp.inRowsPerSecond =
            single.appliedRowsPerSecond > 0 ? pace * run.appliedRowsPerSecond / single.appliedRowsPerSecond : nil
        let isComparable =
            run.defaults?.shortening == single.defaults?.shortening && run.lacksTuning == single.lacksTuning
        guard var loss = goal, run.status != .interrupted, isComparable else { return speedUp }
        let initialLoss = single.points[0].loss
        speedUp.loss = loss
        guard run.status != .diverged else { return speedUp }
        // A run that misses the goal is compared at its own final loss.
        if !run.evaluations.contains(where: { $0.loss <= loss }) {
            loss = run.kept.loss
            speedUp.ownLoss = run.kept.loss
        }
        guard loss < initialLoss, let ofRun = run.crossing(where: { $0.loss <= loss }), ofRun.after.seconds > 0,
            let ofSingle = single.crossing(where: { $0.loss <= loss })
        else { return speedUp }
        // Whether the target was crossed before the first evaluation. Interpolating from the start would then be
        // unreliable, because the loss falls steeply at first.
        func isUnknown(_ crossing: Crossing) -> Bool {
            run.settings.workers > 1 && crossing.isBound && crossing.before.updates == 0 && crossing.after.loss < loss
        }
        func seconds(to crossing: Crossing) -> Double {
            isUnknown(crossing) ? crossing.after.seconds : crossing.seconds(at: loss)
        }
        // If both times are unknown, get a lower bound by assuming that the single worker needed only one update.
        let areBothUnknown = isUnknown(ofRun) && isUnknown(ofSingle)
        let secondsOfSingle = areBothUnknown ? 1 / single.updatesPerSecond : seconds(to: ofSingle)
        speedUp.secondsToLoss = seconds(to: ofRun)
        speedUp.inTimeToLoss = pace * secondsOfSingle / seconds(to: ofRun)
        if isUnknown(ofRun) { speedUp.bound = ">" } else if isUnknown(ofSingle) { speedUp.bound = "<" }
        return speedUp
    }
}
