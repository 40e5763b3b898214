import Measurement
import Testing

@testable import Reporting

/// The table that opens the output of `relaxed staleness`.
@Suite struct TauTableTests {
    /// A run with one histogram for each worker, or one for all of them.
    private func run(_ algorithm: String, workers: Int, _ histograms: [UInt64: UInt64]...) -> RunRecord {
        run(algorithm, workers: workers, histograms)
    }

    private func run(_ algorithm: String, workers: Int, _ histograms: [[UInt64: UInt64]]) -> RunRecord {
        var run = record(algorithm)
        run.settings.workers = workers
        let recorders = histograms.map { counts in
            let recorder = StalenessRecorder()
            for (tau, count) in counts { recorder.record(tau, count: count) }
            return recorder
        }
        run.staleness = StalenessSummary(method: .exact, every: 1, recorders: recorders)
        return run
    }

    private func table(_ runs: [RunRecord]) -> TauTable { TauTable(StudiedConfig.all(of: runs)) }

    @Test func `each algorithm and N has the bars of all its seeds, and each N has its own axis`() {
        let runs = [
            run("asgd", workers: 1, [0: 50]), run("asgd", workers: 3, [2: 999, 2_000: 1]),
            run("asgd", workers: 17, [16: 50]), run("hogwild", workers: 3, [0: 20, 1: 30]),
            run("hogwild", workers: 3, [1: 30, 2: 15, 0: 5]),
        ]
        #expect(
            table(runs).text(width: 80) == """
                          N       mean  p99    max  distribution
                asgd      3       4.00    2  2,000                ██████ ......
                hogwild   3  0.9 ± 0.3    2      2  ▃▃▃▃▃▃ ██████ ▂▂▂▂▂▂
                                               tau  0      1      2      3+
                asgd     17       16.0   16     16                                  ██
                                               tau  0   2   4   6   8   10  12  14    17+
                N is the number of workers, and ± a standard error. A dot is a very low bar.
                  Each histogram has 50 to 1,000 updates.

                """)
    }

    @Test(arguments: [2, 7, 96, 200, 10_000], ["asgd", String(repeating: "long name ", count: 9)])
    func `any N and any name fit into 80 columns, and a long tail does not squeeze the bars`(workers: Int, name: String)
    {
        let usual = UInt64(workers - 1)
        let text = table([run(name, workers: workers, [0: 40, usual: 80, 1 << 40: 10])]).text(width: 80)
        #expect(text.split(separator: "\n").allSatisfy { $0.count <= 80 }, "\(text)")
        #expect(text.contains(/▄+ *█+ *▁/), "\(text)")
    }

    @Test func `delays of very different sizes get an axis each`() {
        let runs = [run("short", workers: 1, [0: 5, 1: 10]), run("long", workers: 1, [400: 5, 900: 10])]
        let text = table(runs).text(width: 80)
        #expect(text.ranges(of: "tau  0").count == 2 && text.matches(of: /▄+ *█/).count == 2, "\(text)")
    }

    @Test func `runs without a distribution have no line`() {
        var merged = run("hogwild", workers: 4, [300: 5])
        merged.staleness.counts = .mergeDelay
        #expect(table([merged]).text().isEmpty)
        let fresh = [1, 2].map { run("dsgd", workers: $0, [0: 9]) }
        #expect(table(fresh).text() == "Tau is always 0 for dsgd.\n")
        #expect(table([run("asgd", workers: 1, [0: 9])]).text() == "With one worker, tau is always 0 for asgd.\n")
        var apart = run("asgd", workers: 2, [0: 9])
        apart.variesBy = .threads
        #expect(table([apart]).text() == "The workers never overlapped in this run, so tau was 0 for asgd.\n")
    }

    @Test(
        arguments: [
            ([3: [3_000: 4]], "worker 3 stands out with a mean tau of 3,000; a typical worker has 14.0."),
            (
                [0: [40: 9], 5: [90: 9]],
                "workers 5 and 0 stand out with a mean tau of 40.0 to 90.0; a typical worker has 14.0."
            ),
            ([2: [1: 900]], "worker 2 stands out with a mean tau of 1.00; a typical worker has 14.0."),
            ([7: [:]], "worker 7 had no update applied before the run ended."),
            ([1: [25: 100], 2: [8: 100]], nil),
        ] as [([Int: [UInt64: UInt64]], String?)])
    func `a worker whose tau stands out is named`(others: [Int: [UInt64: UInt64]], sentence: String?) {
        let run = run("asgd", workers: 16, (0..<16).map { others[$0] ?? [14: 100] })
        #expect(table([run]).onUnusualWorkers == sentence.map { ["In asgd at N = 16, " + $0] } ?? [])
    }

    @Test func `a worker whose updates were not counted is not said to have made none`() {
        var run = run("hogwild", workers: 4, [2: 100], [2: 100], [2: 100], [:])
        #expect(table([run]).onUnusualWorkers.count == 1)
        run.staleness.whileAllWork = true
        #expect(table([run]).onUnusualWorkers.isEmpty)
    }

    @Test func `the first updates of a short run do not make a worker stand out`() {
        #expect(table([run("asgd", workers: 64, (0..<64).map { [$0: 1] })]).onUnusualWorkers.isEmpty)
    }
}
