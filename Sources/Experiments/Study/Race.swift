// Holds the target of a study's runs and what single workers need to reach it, and searches for the same with N
// workers. The thread that executes a run uses this code.

import Measurement
import Messaging
import Platform
import Reporting
import Training

/// What the runs on one problem and one clock are compared with. `RacePlanner` makes it.
struct Race: Sendable {
    /// Real workers need a run of about this length to overlap as they do in a long run.
    private static let shortestRealSeconds = 0.25
    /// No search goes beyond this multiple of the study's own length.
    private static let mostLengths = 16.0

    /// The target or the reason why there is none, and the tolerated delay.
    var common = RaceResult()
    var goal: Goal?
    /// What one worker needs, by the identity of its series.
    var singles: [RunIdentity: RowsToTarget] = [:]
    /// About how long the fastest single worker takes, on the runs' clock.
    var secondsOfBaseline = 0.0

    init(omission: String? = nil) { common.omission = omission }

    /// The result for a run that has finished with `record`. Throws if a stop is requested.
    func result(for run: PreparedRun, _ record: RunRecord, _ limits: SearchLimits) throws -> RaceResult {
        var result = common
        guard let goal else { return result }
        guard let single = singles[run.single.identity.series] else {
            result.omission = RaceResult.noCompleteRuns
            return result
        }
        result.single = single
        result.isTuned = !run.hasGivenStep
        do {
            result.own = run.isItsOwnSingle ? single : try rows(of: run, record, to: goal, beside: single, limits)
            if result.own == nil { result.omission = RaceResult.noTime }
        } catch let error as InputError where !limits.stop.isRequested {
            result.omission = "\(error)"
        }
        return result
    }

    private func rows(
        of run: PreparedRun, _ record: RunRecord, to goal: Goal, beside single: RowsToTarget, _ limits: SearchLimits
    ) throws -> RowsToTarget? {
        var contestant = Contestant(run)
        let isTooShort = single.meanRows < Self.shortestRealSeconds * record.samplesPerSecond
        if !run.options.clock.kind.isModel, isTooShort, run.mayReplay, record.staleness.countsTau {
            contestant = contestant.replaying(record.staleness.all.histogram)
        }
        // With more rows, these workers are clearly slower than the baseline. A few are tried anyway, because they show
        // what the delays cost.
        let useful = max(4 * single.meanRows, 2 * secondsOfBaseline * record.samplesPerSecond)
        return try RowsSearch(
            CompleteRuns(contestant, limits), for: goal, step: single.stepSize * run.shareOfSingleStep,
            mostRows: min(useful, Self.mostLengths * contestant.plannedRows)
        ).result(near: single.meanRows, repeats: single.rows.count)
    }
}
