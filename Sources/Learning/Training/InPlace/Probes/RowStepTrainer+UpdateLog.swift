// Makes the log of updates of workers without a lock, from their time stamps. Runs on the coordinator's thread.

internal import Measurement
internal import Platform

extension RowStepTrainer {
    /// Throws unless the run can stamp all its updates, and keep them for as long as it must.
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
        if options.updateLogPath == nil {
            log.add(UpdateLogFile.bytesPerUpdate + 2 * MemoryLayout<UpdateLogEntry>.stride, times: updates)
            try log.requireFit(at: "\(Setting.updateLog)", "\(updates) updates, which are all kept until the end")
        } else {
            log.add(UpdateLogFile.bytesPerUpdate, times: min(updates, perEpoch))
        }
        try MemoryCount.add(log.bytes)
    }

    /// Moves the updates of the latest stretch to `logFile`. The run had made `earlier` updates before it.
    func writeUpdateLog(after earlier: UInt64) {
        guard let logFile else { return }
        logFile.append(workers.map { UpdateLogFile.Updates(worker: $0.rank, versions(of: $0, after: earlier)[...]) })
        for worker in workers { worker.logResult.versions?.removeAll(keepingCapacity: true) }
    }

    /// A version is the number of finished updates, so writes that overlap can have the same one. A single worker
    /// records no versions, because its update k reads and writes version k.
    private func versions(of worker: SharedWorker, after earlier: UInt64) -> [UpdateLogFile.Versions] {
        worker.logResult.versions ?? (earlier..<worker.updates).map { (read: $0, write: $0) }
    }

    /// The entries of all workers, if they have not gone to a file.
    var updateLog: [UpdateLogEntry] {
        workers.flatMap { worker in
            versions(of: worker, after: 0).enumerated().map { number, version in
                UpdateLogEntry(
                    worker: worker.rank, chunk: 0, minibatch: UInt64(number), readVersion: version.read,
                    writeVersion: version.write, part: 0, stepSize: .nan, readSeconds: .nan, writeSeconds: .nan)
            }
        }
    }
}
