// Limits the work of a pilot. The main thread uses this code.

internal import Messaging
internal import Training

/// The rows that the trials of a pilot may train on.
///
/// The limits follow from counted work and not from a clock, so a pilot gives the same result on every machine.
struct PilotBudget {
    /// The pilot of a short run may take this long, even if that is longer than the run.
    private static let freeSeconds = 1.0

    /// The rows that take as long in a trial as the whole run does.
    let rowsOfRun: Double
    /// The rows that take `freeSeconds` in a trial.
    let freeRows: Double

    /// `trial` has the needs of a trial on all rows.
    init(for run: PreparedRun, trial: RunNeeds) {
        // A trial on the virtual clock has one thread, where a run on a real clock has one for each worker.
        let losesThreads = trial.rankThreads == nil && !trial.isInPlace && !run.options.clock.kind.isVirtual
        let isAcrossProcesses = run.options.clock.processes != nil
        let threads = (losesThreads || isAcrossProcesses) ? run.workers : 1
        let seconds = run.usualRows * run.needs.nominalSecondsPerRow / Double(threads)
        rowsOfRun = seconds / trial.nominalSecondsPerRow
        freeRows = Self.freeSeconds / trial.nominalSecondsPerRow
    }

    /// The number of rows that each trial may train on. All `trials` together take a third of the training's time, which
    /// leaves a margin for the errors of the estimates.
    func rows(ofEach trials: Int) -> Double { max(freeRows, rowsOfRun / 3) / Double(trials) }
}
