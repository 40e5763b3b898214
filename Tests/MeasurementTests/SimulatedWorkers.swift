import Measurement
import Synchronization
import TestSupport

/// Workers on a simulated clock, whose updates take random times. They observe their updates as `hogwild` does.
struct SimulatedWorkers {
    /// The true times of an update, in ticks.
    struct Update {
        let begin: UInt64
        let readEnd: UInt64
        let write: UInt64
        let end: UInt64
        /// Whether the worker slept between the read and the write.
        let isInterrupted: Bool
    }

    let workers: Int
    /// The time that stamping adds to each of the three parts of an update, in ticks.
    var stampTicks: UInt64 = 0
    /// One in this many updates is interrupted for 40,000 ticks, in any of its parts. 0 for none.
    var sleepEvery: UInt64 = 0
    /// The limits by which the probes detect absences.
    var thresholds = UpdateProbe.Thresholds.none
    private(set) var truth: [[Update]] = []
    private(set) var probes: [UpdateProbe] = []
    private(set) var recorders: [StalenessRecorder] = []
    private(set) var readSpans: [StalenessRecorder] = []
    private(set) var results: [UpdateMerge.Result] = []

    init(workers: Int) { self.workers = workers }

    var summary: StalenessSummary {
        StalenessSummary(method: .sampled, every: 1, recorders: recorders, readSpans: readSpans)
    }

    /// Runs for `ticks` ticks. About one update in `every` is stamped.
    mutating func run(every: Int, ticks: UInt64, seed: UInt64) throws {
        (truth, probes) = ([], [])
        let windows = Self.windows(every: every)
        for rank in 0..<workers {
            let probe = try makeProbe(ticks: ticks)
            truth.append(work(probe, windows, from: 1_000_000, to: 1_000_000 + ticks, seed: seed &+ UInt64(rank) << 32))
            probes.append(probe)
        }
        recorders = probes.map { _ in StalenessRecorder() }
        readSpans = probes.map { _ in StalenessRecorder() }
        results = probes.map { _ in UpdateMerge.Result(workers: workers) }
        for rank in 0..<workers {
            UpdateMerge.merge(
                rank: rank, of: probes, staleness: recorders[rank], readSpan: readSpans[rank], into: &results[rank])
        }
    }

    static func windows(every: Int) -> ProbeWindows {
        ProbeWindows(every: every, now: 1_000_000, updateTicks: 100, segment: 1)
    }

    func makeProbe(ticks: UInt64) throws -> UpdateProbe {
        // A worker that sleeps has left its core, so the number of context switches rises with each absence.
        let switches = Counter()
        return try UpdateProbe(capacity: Int(ticks) / 50, thresholds: thresholds) {
            switches.value.add(1, ordering: .relaxed).newValue
        }
    }

    private func work(
        _ probe: UpdateProbe, _ windows: ProbeWindows, from start: UInt64, to end: UInt64, seed: UInt64
    ) -> [Update] {
        var random = SplitMix(seed: seed)
        var updates: [Update] = []
        // The workers begin at random ticks.
        var now = start + random.next() % 100
        func next(_ extra: UInt64) -> Update {
            // The read, the derivative and the step take about 60, 10 and 30 ticks. The times vary with the length of
            // the row.
            let length = 50 + random.next() % 100
            var times = [length * 6 / 10 + extra, length / 10 + extra, length * 3 / 10 + extra]
            var isInterrupted = false
            if sleepEvery > 0, random.next() % sleepEvery == 0 {
                let part = Int(random.next() % 3)
                times[part] += 40_000
                isInterrupted = part < 2
            }
            let begin = now
            let readEnd = begin + times[0]
            let write = readEnd + times[1]
            now = write + times[2]
            return Update(begin: begin, readEnd: readEnd, write: write, end: now, isInterrupted: isInterrupted)
        }
        probe.begin(windows, at: now, completed: 0)
        while now < end {
            if probe.mode == .stamping {
                var window = probe.window()
                while now < end, window.isOpen(at: now) {
                    let update = next(stampTicks)
                    window.record(
                        begin: update.begin, readEnd: update.readEnd, write: update.write,
                        completed: UInt64(updates.count))
                    updates.append(update)
                    if update.end - update.begin > probe.pauseThresholdTicks {
                        probe.noteAbsence(
                            in: &window, until: update.end, completed: UInt64(updates.count),
                            interrupted: update.isInterrupted)
                    }
                }
                probe.leave(window, at: now, completed: UInt64(updates.count))
            } else {
                var isInterrupted = false
                for _ in 0..<probe.updatesUntilClockCheck(completed: UInt64(updates.count)) where now < end {
                    updates.append(next(0))
                    isInterrupted = isInterrupted || updates[updates.count - 1].isInterrupted
                }
                probe.look(at: now, completed: UInt64(updates.count), interrupted: isInterrupted)
            }
        }
        probe.finish(at: now, completed: UInt64(updates.count))
        return updates
    }

    /// The number of updates that rank `rank` had applied by `time`.
    func applied(by rank: Int, at time: UInt64) -> UInt64 {
        // Updates end in order, so bisection finds the number.
        var (low, high) = (0, truth[rank].count)
        while low < high {
            let middle = (low + high) / 2
            if truth[rank][middle].end <= time { low = middle + 1 } else { high = middle }
        }
        return UInt64(low)
    }

    /// For each update of `rank`, the number of updates by each other worker that it missed.
    func exactStaleness(of rank: Int) -> [[UInt64]] {
        truth[rank].map { update in
            (0..<workers).map { peer in
                peer == rank ? 0 : applied(by: peer, at: update.write) - applied(by: peer, at: update.begin)
            }
        }
    }

    /// The mean staleness of all updates, and the part of it that is due to interrupted updates.
    var exactMeans: (total: Double, interruption: Double) {
        var (total, interrupted) = (UInt64(0), UInt64(0))
        for rank in 0..<workers {
            for (update, delays) in zip(truth[rank], exactStaleness(of: rank)) {
                let tau = delays.reduce(0, +)
                total += tau
                if update.isInterrupted { interrupted += tau }
            }
        }
        let count = Double(truth.reduce(0) { $0 + $1.count })
        return (Double(total) / count, Double(interrupted) / count)
    }

    /// The mean staleness of all updates.
    var exactMean: Double { exactMeans.total }
}

private final class Counter: Sendable {
    let value = Atomic<UInt64>(0)
}
