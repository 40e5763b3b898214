// Compares the sampled measurement of staleness with the exact one. The coordinator's thread runs this code.

internal import Measurement
internal import Platform

/// Computes what the default method, `sampled`, would report for a run in which every update has timestamps. It uses
/// only the timestamps that sampling would have taken: those within the short time spans of `ProbeWindows`.
///
/// A stretch is the training between two pauses. The team is the workers' threads, which run `merge` in a pause.
final class MethodComparison {
    private final class WorkerSample: @unchecked Sendable {
        // Sendable: between stretches, one thread of the team writes it. Otherwise only the coordinator uses it.
        // Starting and ending the team separates these accesses.

        /// The log that this worker would have written with sampling.
        let probe: UpdateProbe
        /// The tau of the updates that have timestamps in `probe`.
        let staleness = StalenessRecorder()
        var result: UpdateMerge.Result

        init(_ probe: UpdateProbe, workers: Int) {
            self.probe = probe
            result = UpdateMerge.Result(workers: workers)
        }
    }

    private let samples: [WorkerSample]
    private var estimate = StalenessEstimate()
    private let thresholds: UpdateProbe.Thresholds

    init(workers: Int, capacity: Int, _ thresholds: UpdateProbe.Thresholds) throws(InputError) {
        var samples: [WorkerSample] = []
        for _ in 0..<workers {
            samples.append(WorkerSample(try UpdateProbe(capacity: capacity, thresholds: thresholds), workers: workers))
        }
        self.samples = samples
        self.thresholds = thresholds
    }

    /// Adds a stretch of training; `fullLogs` has a log for each worker, with the timestamps of every update.
    func merge(_ fullLogs: [UpdateProbe], in windows: ProbeWindows, team: WorkerTeam) {
        let samples = samples
        let probes = samples.map(\.probe)
        // First reduce each log to what sampling would have recorded.
        team.run { rank in
            if rank < fullLogs.count { probes[rank].replay(fullLogs[rank], in: windows) }
        }
        // Then count tau. This is a separate pass, because each thread reads the reduced logs of all workers.
        team.run { rank in
            guard rank < fullLogs.count else { return }
            let sample = samples[rank]
            let unusedReadSpans = StalenessRecorder()
            UpdateMerge.merge(
                rank: rank, of: probes, staleness: sample.staleness, readSpan: unusedReadSpans, into: &sample.result)
        }
        estimate.add(windowsOf: samples.map(\.result))
    }

    /// The estimated mean staleness so far, and its parts.
    var means: StalenessParts? { estimate.parts(samples.map(\.result), logPeriod: thresholds.logPeriod) }
}
