import Measurement
import Platform
import Testing

/// Tests staleness grouped by the workers' placement, and by the time spent waiting for the lock.
@Suite struct StalenessPlacesTests {
    private func summary(cpus: [Int?]) -> StalenessSummary {
        let recorders = [(2, 1), (4, 3), (5, 2)].map { tau, count in
            let recorder = StalenessRecorder()
            recorder.record(UInt64(tau), count: UInt64(count))
            return recorder
        }
        var summary = StalenessSummary(method: .exact, every: 1, recorders: recorders)
        summary.delayedBy = [[0, 2, 0], [5, 0, 7], [1, 9, 0]]
        summary.note(
            cpus.enumerated().map { rank, cpu in
                Placement.Worker(
                    rank: rank, cpu: cpu, core: cpu, package: 0, node: cpu.map { $0 / 8 }, memoryNode: nil, replica: 0,
                    cache: cpu.map { $0 / 4 })
            }, cpuCount: 2)
        return summary
    }

    @Test func `caches and nodes have the updates, the mean tau and the delays of their workers`() throws {
        let found = summary(cpus: [0, 1, 4])
        let caches = try #require(found.perCache)
        #expect(caches.map(\.number) == [0, 1] && caches.map(\.ranks) == [[0, 1], [2]])
        #expect(caches.map(\.count) == [4, 2] && caches.map(\.mean) == [3.5, 5])
        #expect(caches.map(\.delayedBy) == [[7, 7], [10, 0]])
        #expect(found.perNode?.map(\.mean) == [4] && found.perNode?.map(\.delayedBy) == [[24]])
    }

    @Test func `workers take turns if they share CPUs, but not because a server does`() {
        let all: [[Int?]] = [[0, 1, 4], [0, 1, 4, 0], [0, 1, 0], [nil, nil, nil]]
        #expect(all.map { summary(cpus: $0).takesTurns } == [nil, nil, true, true])
        #expect(summary(cpus: all[3]).perCache == nil)
    }

    @Test func `the part of tau that is waiting for the lock is its share in all workers' samples`() throws {
        var waits = [LockWaits(), LockWaits()]
        #expect(LockWaits.meanMissed(of: waits, meanTau: 7) == nil)
        // The sampled updates are far staler than the mean, and have missed half of their tau during the wait.
        for (worker, missed) in [(0, 6), (0, 8), (1, 10), (1, 16)] {
            waits[worker].record(missed: UInt64(missed), of: 20)
        }
        let mean = try #require(LockWaits.meanMissed(of: waits, meanTau: 7))
        // The squared deviations are 16, 4, 0 and 36.
        #expect(mean.meanUpdates == 3.5)
        #expect(abs(mean.standardErrorUpdates - 7.0 / 20 * (56.0 / 3 / 4).squareRoot()) < 1e-12)
    }
}
