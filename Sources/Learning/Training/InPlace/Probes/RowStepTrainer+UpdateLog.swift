// Makes the log of updates of workers without a lock, from their time stamps. Runs on the coordinator's thread.

internal import Measurement
internal import Platform

extension RowStepTrainer {
    /// Throws unless the run can stamp all its updates, and keep them until its end.
    static func checkUpdateLog(_ run: InPlaceSetup) throws(InputError) {
        let options = run.plan.options
        let samplingPeriod = options.staleness.givenPeriod ?? 1
        guard options.staleness != .off, samplingPeriod == 1 else {
            throw InputError(at: .updateLog, "needs the times of all updates; use \(Setting.staleness) exact")
        }
        // Each worker may end an epoch with a partial minibatch.
        let perEpoch = run.problem.rowCount / options.rowsPerUpdate + run.team.count
        let updates = options.steps?.multiplied(by: run.team.count) ?? perEpoch.multiplied(by: options.epochs)
        var log = MemoryEstimate()
        // The versions in growing arrays, the entries and their sorted copies, and the lines of text.
        log.add(24 + 3 * MemoryLayout<UpdateLogEntry>.stride + 24, times: updates)
        try log.requireFit(at: "\(Setting.updateLog)", "\(updates) updates, which are all kept until the end")
        try MemoryCount.add(log.bytes)
    }

    /// The entries of all workers. A version is the number of finished updates, so writes that overlap can have the
    /// same one. A single worker records no versions, because its update k reads and writes version k.
    var updateLog: [UpdateLogEntry] {
        workers.flatMap { worker in
            let versions = worker.logResult.versions ?? (0..<worker.updates).map { (read: $0, write: $0) }
            return versions.enumerated().map { number, version in
                UpdateLogEntry(
                    worker: worker.rank, chunk: 0, minibatch: UInt64(number), readVersion: version.read,
                    writeVersion: version.write, part: 0, stepSize: .nan, readSeconds: .nan, writeSeconds: .nan)
            }
        }
    }
}
