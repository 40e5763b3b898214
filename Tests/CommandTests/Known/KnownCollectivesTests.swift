import Collectives
import Messaging
import Platform
import Reporting
import Testing

@testable import Benchmarks
@testable import Planning

/// Each column and key of `bench collectives` shows its own quantity.
@Suite struct KnownCollectivesTests {
    private func row(_ microseconds: [Double] = [10, 20, 90]) -> CollectiveRow {
        let sweep = CollectiveSweep(
            collective: .allReduce(.ring), workers: 4, clock: .native, computeSeconds: 0, straggler: .none,
            sizes: [40_960], warmups: 0, keptEvents: 0)
        let round = CollectiveRound(
            bytes: 40_960, done: microseconds.map { $0 * 1e-6 }, sentBytes: 200,
            rankSeconds: [21e-6, 33e-6, 11e-6, 22e-6],
            lateSeconds: [3e-6, 1e-6, 6e-6], copySeconds: 40_960 / 13e9, wrong: 7)
        return CollectiveRow([round], of: CollectivePart(sweep: sweep, placement: nil), predictedSeconds: 16e-6)
    }

    @Test func `a coarse clock times short exchanges in batches, and the figures are those of one exchange`() throws {
        func measure(isCoarse: Bool) throws -> (batches: [Int], sentBytes: [Double]) {
            var sweep = CollectiveSweep(
                collective: .allReduce(.ring), workers: 3, clock: .native, computeSeconds: 0, straggler: .none,
                sizes: [96, 96 << 10], warmups: 0, keptEvents: 0)
            sweep.hasCoarseClock = isCoarse
            sweep.iterations = [2, 2]
            let rounds = try sweep.run(placement: .unpinned(workers: 3), isChecked: true).round
            #expect(rounds.map(\.wrong) == [0, 0])
            return (sweep.sizes.map(sweep.exchangesPerTiming), rounds.map(\.sentBytes))
        }
        let fine = try measure(isCoarse: false)
        let coarse = try measure(isCoarse: true)
        #expect(fine.batches == [1, 1] && coarse.batches == [37, 1])
        #expect(fine.sentBytes == [384, 393_216] && coarse.sentBytes == fine.sentBytes)
    }

    @Test func `the tables`() {
        func details(isModel: Bool) -> String {
            TextTable([row()], CollectiveRow.details([.allReduce(.ring)], isModel: isModel, namesWorkers: false))
                .rendered(width: nil)
        }
        let head = "algorithm|size (B)|count|mean (us)|algbw (GB/s)|busbw (GB/s)|#wrong|min|p50|p99|"
        let line = "ring-allreduce|40960|10240|40.00|2.05|3.07|7|10.00|20.00|-|"
        let (more, tail) = ("|p99.9|max|fastest|rank|slowest|rank", "|-|90.00|11.00|2|33.00|1")
        expectLines(details(isModel: false), [head + "memcpy (GB/s)" + more, line + "13.0" + tail])
        expectLines(
            details(isModel: true),
            [head + "predicted (us)|p50/predicted|late (us)" + more, line + "16.00|1.2500|3.000" + tail])
        expectLines(
            CollectiveOutline([[row(), row([40, 80, 360])]]).text,
            [
                "size|time|algbw (GB/s)|busbw (GB/s)|predicted|p99.9|max", "40.0 KiB|20 us|2.05|3.07|16 us|-|90 us",
                "times are until the slowest rank is done; average bus bandwidth: 1.92 GB/s",
            ])
    }

    @Test func `the record`() throws {
        try expectNumbers(
            JSONOutput.text(of: row()),
            [
                "workers": 4, "bytes": 40_960, "count": 10_240, "iterations": 3, "seconds.p50Seconds": 20e-6,
                "algorithmBytesPerSecond": 2.048e9, "busBytesPerSecond": 3.072e9, "wrong": 7,
                "copyBytesPerSecond": 13e9, "predictedSeconds": 16e-6, "p50OverPredicted": 1.25,
                "lateP50Seconds": 3e-6, "lateMaximumSeconds": 6e-6, "fastestRank": 2, "fastestRankSeconds": 11e-6,
                "slowestRank": 1, "slowestRankSeconds": 33e-6, "sentBytes": 200,
            ])
    }

    @Test func `wrong elements are summed over the rows`() {
        let lines = BenchmarkPlan.wrongResults(in: [row(), row(), row()].map(\.summary))
        #expect(lines == ["ring-allreduce cannot win, because a check found wrong results: 21"])
    }
}
