import Measurement
import Platform
import Testing

/// The two counts of a lock-free update, on scripted time stamps.
@Suite struct OverlapTests {
    /// A worker whose updates follow each other from `start` on. Each has the times of its write and of its end.
    private func log(from start: UInt64, _ updates: [(write: UInt64, end: UInt64)]) throws -> UpdateProbe {
        let probe = try UpdateProbe(capacity: 20)
        probe.begin(ProbeWindows(start: 0, period: 1, length: 1, updatesPerLook: 1), at: start, completed: 0)
        var window = probe.window()
        var begin = start
        for (number, update) in updates.enumerated() {
            window.record(begin: begin, readEnd: begin + 1, write: update.write, completed: UInt64(number))
            begin = update.end
        }
        probe.leave(window, at: begin, completed: UInt64(updates.count))
        probe.finish(at: begin, completed: UInt64(updates.count))
        return probe
    }

    @Test func `tau counts finished writes, and the overlap also those under way`() throws {
        let probes = [
            try log(from: 10, [(50, 60)]), try log(from: 1, [(5, 20), (25, 30), (45, 70)]),
            try log(from: 1, [(3, 8), (55, 58)]),
        ]
        let tau = StalenessRecorder()
        var result = UpdateMerge.Result(workers: 3)
        result.versions = []
        UpdateMerge.merge(rank: 0, of: probes, staleness: tau, readSpan: StalenessRecorder(), into: &result)
        // Worker 1 finishes two writes and begins a third. Worker 2 writes before the read and after the write.
        #expect(tau.total == (1, 2) && result.overlap.total == (1, 3))
        #expect(result.versions?.map { [$0.read, $0.write] } == [[1, 3]])
    }

    @Test(arguments: [2, 5], [0, 300] as [UInt64]) func `the overlap of each update follows its definition`(
        workers: Int, sleepEvery: UInt64
    ) throws {
        var simulated = SimulatedWorkers(workers: workers)
        simulated.sleepEvery = sleepEvery
        try simulated.run(every: 1, ticks: 60_000, seed: 7)
        for rank in 0..<workers {
            let others = simulated.truth.indices.filter { $0 != rank }.flatMap { simulated.truth[$0] }
            let expected = StalenessRecorder()
            for own in simulated.truth[rank] {
                expected.record(UInt64(others.count { $0.write < own.write && $0.end > own.begin }))
            }
            let found = simulated.results[rank].overlap
            #expect(StalenessSummary.Distribution(found) == StalenessSummary.Distribution(expected))
        }
    }

    @Test(arguments: [1, 7, 61]) func `the mean overlap is N - 1, also in a sample`(every: Int) throws {
        var simulated = SimulatedWorkers(workers: 8)
        try simulated.run(every: every, ticks: 2_000_000, seed: 2)
        let all = StalenessSummary.Distribution(StalenessRecorder(all: simulated.results.map(\.overlap)))
        #expect(abs(all.mean / 7 - 1) < 0.02 && simulated.summary.all.mean < 6)
    }

    @Test func `successive delays have the correlation of their pairs`() throws {
        func correlation(_ sequences: [[UInt64]]) -> Double? {
            var sums = SuccessiveDelays(workers: 4)
            for sequence in sequences {
                sums.interrupt()
                for tau in sequence { sums.record(tau) }
            }
            return SuccessiveDelays.correlation(of: [sums])
        }
        #expect(correlation([[1, 5, 1, 5, 1]]) == -1 && correlation([[1, 1, 1], [5, 5, 5]]) == 1)
        #expect(correlation([[1, 1, 5, 5, 1]]) == 0 && correlation([[3, 3, 3]]) == nil)
        #expect(correlation([[1, 2, 1_000_000, 1]]) == correlation([[1, 2, 32, 1]]))
    }

    @Test(arguments: [false, true]) func `a worker that has slept was within an update, whatever its mark says`(
        hasSlept: Bool
    ) throws {
        let switches = Locked<UInt64>(0)
        let sleeps = Locked<UInt64>(0)
        let windows = ProbeWindows(start: 0, period: 1 << 40, length: 1, updatesPerLook: 1)
        let paused = try UpdateProbe(
            capacity: 20, thresholds: .init(absence: 100, logPeriod: 1_000),
            contextSwitches: { switches.withLock { $0 } }, sleeps: { sleeps.withLock { $0 } })
        paused.begin(windows, at: 10, completed: 0)
        paused.look(at: 20, completed: 1, interrupted: false)
        switches.withLock { $0 = 1 }
        sleeps.withLock { $0 = hasSlept ? 1 : 0 }
        paused.look(at: 10_030, completed: 2, interrupted: false)
        paused.finish(at: 10_030, completed: 2)
        let other = try UpdateProbe(capacity: 20)
        other.begin(windows, at: 25, completed: 0)
        other.finish(at: 10_025, completed: 1_000)
        var result = UpdateMerge.Result(workers: 2)
        UpdateMerge.merge(
            rank: 0, of: [paused, other], staleness: StalenessRecorder(), readSpan: StalenessRecorder(), into: &result)
        #expect(result.logged.missedInUpdate[1] == (hasSlept ? 1_000 : 0))
        #expect(result.logged.missedBetweenUpdates[1] == (hasSlept ? 0 : 1_000))
    }
}
