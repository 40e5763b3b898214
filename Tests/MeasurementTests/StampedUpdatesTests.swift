import Measurement
import Platform
import TestSupport
import Testing

/// Staleness from three time stamps for each update.
@Suite struct StampedUpdatesTests {
    private func times(_ read: UInt64, _ write: UInt64, _ end: UInt64) -> UpdateTimes {
        UpdateTimes(beforeRead: read, beforeWrite: write, afterWrite: end)
    }

    private func distribution(_ values: [Int], rank: Int? = nil) -> StalenessSummary.Distribution {
        let recorder = StalenessRecorder()
        for value in values { recorder.record(UInt64(value)) }
        return StalenessSummary.Distribution(recorder, rank: rank)
    }

    @Test func `scripted stamps give exact counts`() {
        let stamps = [
            [times(10, 50, 60)], [times(1, 5, 20), times(20, 25, 30), times(30, 45, 70)],
            [times(1, 3, 8), times(8, 55, 58)],
        ]
        let summary = StalenessSummary(stamps: stamps, secondsPerTick: 0.5)
        #expect(summary.all.histogram == [[0, 4], [2, 2]])
        #expect(summary.overlap?.histogram == [[0, 3], [1, 1], [3, 1], [4, 1]])
        #expect(summary.delayedBy == [[0, 2, 0], [0, 0, 0], [0, 2, 0]])
        #expect(summary.meanSecondsUnderWay == 113.0 / 6 * 0.5)
    }

    /// Short steps make many ties, and updates that take no time.
    @Test(arguments: [1, 2, 7, 256, 257], [2, 50] as [UInt64])
    func `all counts follow their definitions`(workers: Int, longestStep: UInt64) {
        var random = SplitMix(seed: UInt64(workers))
        let stamps = (0..<workers).map { _ in
            var now: UInt64 = 0
            func next() -> UInt64 {
                now += .random(in: 0..<longestStep, using: &random)
                return now
            }
            return (0..<Int.random(in: 1...600 / workers, using: &random)).map { _ in times(next(), next(), next()) }
        }
        var delayedBy = stamps.map { _ in stamps.map { _ in UInt64(0) } }
        var taus = stamps.map { _ in [Int]() }
        var overlaps: [Int] = []
        for (rank, updates) in stamps.enumerated() {
            for own in updates {
                var tau = 0
                var writing = 0
                for peer in stamps.indices where peer != rank {
                    let missed = stamps[peer].count {
                        own.beforeRead < $0.afterWrite && $0.afterWrite <= own.beforeWrite
                    }
                    delayedBy[rank][peer] += UInt64(missed)
                    tau += missed
                    writing += stamps[peer].count {
                        $0.beforeWrite < own.beforeWrite && own.beforeWrite < $0.afterWrite
                    }
                }
                taus[rank].append(tau)
                overlaps.append(tau + writing)
            }
        }
        let summary = StalenessSummary(stamps: stamps, secondsPerTick: 1)
        #expect(summary.perWorker == taus.enumerated().map { distribution($1, rank: $0) })
        #expect(summary.overlap == distribution(overlaps))
        #expect(summary.delayedBy == (workers <= 256 ? delayedBy : nil))
    }

    @Test func `the stamps of Hogwild's workers give what their probes give`() throws {
        var simulated = SimulatedWorkers(workers: 5)
        try simulated.run(every: 1, ticks: 60_000, seed: 7)
        let stamps = simulated.truth.map { updates in updates.map { times($0.begin, $0.write, $0.end) } }
        let summary = StalenessSummary(stamps: stamps, secondsPerTick: 1)
        #expect(summary.all == simulated.summary.all && summary.delayedBy == simulated.results.map(\.delayedBy))
        #expect(summary.overlap == .init(StalenessRecorder(all: simulated.results.map(\.overlap))))
    }

    @Test func `versions continue from stretch to stretch`() {
        var updates = StampedUpdates(workers: 2)
        var lines: [[UInt64]] = []
        for start: UInt64 in [0, 100] {
            let stamps = [[times(start, start + 1, start + 2)], [times(start, start + 3, start + 4)]]
            updates.add(stamps) { rank, versions in lines.append([UInt64(rank), versions.read, versions.write]) }
        }
        #expect(lines == [[0, 0, 0], [1, 0, 1], [0, 2, 2], [1, 2, 3]])
        let summary = updates.summary(secondsPerTick: 1)
        #expect(summary.all.histogram == [[0, 2], [1, 2]] && summary.delayedBy == [[0, 0], [2, 0]])
    }

    @Test func `5,000 workers that take turns have a tau of N - 1`() {
        let workers: UInt64 = 5_000
        let stamps = (0..<workers).map { rank in
            (0..<20).map { times(rank + workers * $0, rank + workers * ($0 + 1), rank + workers * ($0 + 1)) }
        }
        let last = StalenessSummary(stamps: stamps, secondsPerTick: 1).perWorker[4_999]
        #expect(last.mean == 4_999 && last.max == 4_999)
    }
}

extension StalenessSummary {
    /// The staleness of the updates that `stamps` lists for each rank, as for `StampedUpdates.add`.
    fileprivate init(stamps: [[UpdateTimes]], secondsPerTick: Double) {
        var updates = StampedUpdates(workers: stamps.count)
        updates.add(stamps)
        self = updates.summary(secondsPerTick: secondsPerTick)
    }
}
