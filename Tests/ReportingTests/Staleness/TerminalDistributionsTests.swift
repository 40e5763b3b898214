import Measurement
import Reporting
import Testing

/// The small histograms of `relaxed staleness`.
@Suite struct TerminalDistributionsTests {
    private func run(_ algorithm: String, workers: Int, _ counts: [UInt64: UInt64]) -> RunRecord {
        var run = record(algorithm)
        run.settings.workers = workers
        let recorder = StalenessRecorder()
        for (tau, count) in counts { recorder.record(tau, count: count) }
        run.staleness = StalenessSummary(method: .exact, every: 1, recorders: [recorder])
        return run
    }

    @Test func `each algorithm has the bars of all its seeds at the largest N, over one axis`() {
        let runs = [
            run("asgd", workers: 2, [1: 50]), run("asgd", workers: 3, [2: 999, 5_000: 1]),
            run("hogwild", workers: 3, [0: 20, 1: 30]), run("hogwild", workers: 3, [1: 30, 2: 15, 0: 5]),
        ]
        #expect(
            TerminalDistributions(runs).rendered(height: 2, width: 80) == """

                distribution of tau at N = 3; on the right, the share of the highest bar
                                       ██████
                asgd                   ██████ ......   100%
                                ██████
                hogwild  ▇▇▇▇▇▇ ██████ ▄▄▄▄▄▄           60%
                tau      0      1      2      3+

                """)
    }

    @Test(arguments: [2, 7, 96, 200, 10_000], ["asgd", String(repeating: "long name ", count: 9)])
    func `any N and any name fit into 80 columns, and a long tail does not squeeze the bars`(workers: Int, name: String)
    {
        let usual = UInt64(workers - 1)
        let text = TerminalDistributions([run(name, workers: workers, [0: 10, usual: 85, 1 << 40: 5])])
            .rendered(height: 1, width: 80)
        #expect(text.split(separator: "\n").allSatisfy { $0.count <= 80 })
        #expect(text.contains(" 85%") && text.contains("█") && text.hasSuffix("+\n"), "\(text)")
    }

    @Test func `runs without a distribution are left out`() {
        var merged = run("hogwild", workers: 4, [300: 5])
        merged.staleness.counts = .mergeDelay
        #expect(TerminalDistributions([merged]).rendered(height: 3).isEmpty)
    }
}
