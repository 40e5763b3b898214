// Compares the sampled measurement of staleness with the exact one. The coordinator's thread runs this code.

internal import Measurement
internal import Platform

/// Computes what the default method, `sampled`, would report for a run in which every update has timestamps. It uses
/// only the timestamps that sampling would have taken.
final class MethodComparison {
    private final class WorkerSample: @unchecked Sendable {
        // Sendable: between stretches, one thread of the team writes it. Otherwise only the coordinator uses it.
        // Starting and ending the team separates these accesses.

        let probe: UpdateProbe
        let stamped = StalenessRecorder()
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

    /// Adds a stretch of training; `all` has the stamps of every update.
    func merge(_ all: [UpdateProbe], in windows: ProbeWindows, team: WorkerTeam) {
        let samples = samples
        let probes = samples.map(\.probe)
        team.run { rank in
            if rank < all.count { probes[rank].replay(all[rank], in: windows) }
        }
        team.run { rank in
            guard rank < all.count else { return }
            let sample = samples[rank]
            UpdateMerge.merge(
                rank: rank, of: probes, staleness: sample.stamped, readSpan: StalenessRecorder(), into: &sample.result)
        }
        estimate.add(windowsOf: samples.map(\.result))
    }

    /// The estimated mean staleness so far, and its parts.
    var means: StalenessParts? { estimate.parts(samples.map(\.result), logPeriod: thresholds.logPeriod) }
}
