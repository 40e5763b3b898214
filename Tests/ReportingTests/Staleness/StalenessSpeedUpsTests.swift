import Measurement
import Platform
import Testing

@testable import Reporting

/// The speed-up over one worker.
@Suite struct StalenessSpeedUpsTests {
    /// The cells of N and of the speed-up in each line of the table.
    private func table(_ speedUps: StalenessSpeedUps) -> [String] {
        let series = StudiedConfig.all(of: speedUps.runs)
        let table = StudyTable(series, StudyColumn.ofSpeed(series), keepsEmptyRows: true).paperTable
        guard let column = table.head.firstIndex(of: "speed-up") else { return [] }
        return table.rows.map { "\($0[1])|\($0[column].replacing("x", with: ""))" }
    }

    /// A run whose loss falls from 2 through `losses`, with an evaluation every `seconds`.
    private func run(
        _ workers: Int, rate: Double, seconds: Double, _ losses: [Double],
        _ change: (inout RunRecord) -> Void = { _ in }
    ) throws -> RunRecord {
        try knownRun { run in
            run.settings.workers = workers
            run.updatesPerSecond = rate
            run.samplesPerSecond = rate
            run.keptPoint = 3
            for (k, loss) in ([2] + losses).enumerated() {
                (run.points[k].loss, run.points[k].seconds) = (loss, Double(k) * seconds)
            }
            run.identity = RunIdentity()
            change(&run)
            run.identity?[.workers] = "\(workers)"
            run.identity?[.seed] = "\(run.settings.seed)"
            run.identity?[.batchSize] = "\(run.settings.batchSize)"
            // A default that depends on N does not prevent the comparison.
            run.identity?[.stepSize] = "\(1 / Double(workers))"
        }
    }

    @Test func `both speed-ups are in the records and in the table`() throws {
        let speedUps = try StalenessSpeedUps([
            run(4, rate: 350, seconds: 2, [1.5, 1.2, 1.009]), run(1, rate: 100, seconds: 7.5, [1.4, 1.005, 1]),
            run(8, rate: 40, seconds: 1, [1.5, 1.2, 1.011]) { $0.staleness.takesTurns = true },
            run(16, rate: 900, seconds: 1, [1, 5, .nan]) { $0.status = .diverged },
        ])
        let four = try #require(speedUps.runs[0].speedUp)
        // Both cross the loss 1.01 between two evaluations.
        let (own, alone) = (4 + 2 * 0.19 / 0.191, 7.5 + 7.5 * 0.39 / 0.395)
        #expect(four.inUpdatesPerSecond == 3.5 && abs((four.inTimeToLoss ?? 0) - alone / own) < 1e-9)
        #expect(abs((four.secondsToLoss ?? 0) - own) < 1e-9)
        #expect(four.loss == 1.01 && speedUps.runs[1].speedUp?.inTimeToLoss == 1)
        #expect(table(speedUps) == ["1|1.00", "4|3.50", "8*|0.40", "16|9.00"])
    }

    @Test(arguments: [(1.0, 1.4, ">"), (1.0, 1.0, ">"), (1.5, 1.0, "<")])
    func `a loss that a run has at its first evaluation gives a bound`(own: Double, alone: Double, bound: String) throws
    {
        let runs = try StalenessSpeedUps([
            run(1, rate: 100, seconds: 5, [alone, 1.2, 1].map { min($0, alone) }),
            run(2, rate: 100, seconds: 2, [own, 1, 1]),
        ]).runs
        #expect(runs[1].speedUp?.bound == bound)
    }

    @Test(arguments: [2, 3]) func `the time to a loss is shown only as a range over three seeds or more`(seeds: Int)
        throws
    {
        let runs = try [(1, 100.0, 10.0), (2, 200, 5), (1, 100, 10), (2, 200, 40), (1, 100, 10), (2, 200, 1)]
            .enumerated()
            .prefix(2 * seeds).map { index, one in
                try run(one.0, rate: one.1, seconds: one.2, [1.5, 1.2, 1]) { $0.settings.seed = UInt64(index / 2) }
            }
        #expect(table(StalenessSpeedUps(runs)) == ["1|1.00", "2|2.00"])
        let lines = cells(StudyReport(StalenessSpeedUps(runs).runs).text)
        let range = "speed-up of asgd to the loss of one worker, over 3 seeds: 0.25 to 10 at N = 2"
        #expect(lines.filter { $0.contains("to the loss") } == (seeds == 3 ? [range] : []))
    }

    @Test func `a single worker that was a straggler counts with its usual speed`() throws {
        let runs = try StalenessSpeedUps([
            run(1, rate: 10, seconds: 80, [1.5, 1.2, 1]) { $0.undisturbedRowsPerSecond = 100 },
            run(8, rate: 700, seconds: 2, [1.5, 1.2, 1]),
        ]).runs
        let eight = try #require(runs[1].speedUp)
        #expect(abs(eight.inUpdatesPerSecond - 7) < 1e-9 && abs((eight.inTimeToLoss ?? 0) - 4) < 1e-9)
        #expect(table(StalenessSpeedUps(runs)) == ["1|0.10", "8|7.00"])
    }

    @Test func `an older first repeat takes its speed-up from the run of one worker`() throws {
        func result(_ rate: Double?) -> RunRecord.Repeat.Result {
            .init(loss: 1, hasDiverged: false, rowsPerSecond: rate)
        }
        let repeats = [(200.0, nil), (400, 50.0)].map {
            RunRecord.Repeat(stale: result($0), twin: result(nil), oneWorker: result($1), baseline: nil)
        }
        let runs = try StalenessSpeedUps([
            run(1, rate: 100, seconds: 8, [1.5, 1.2, 1]),
            run(8, rate: 200, seconds: 2, [1.5, 1.2, 1]) { $0.repeats = repeats },
        ]).runs
        #expect(StudiedConfig([runs[1]]).speedUps == [2, 8])
    }

    @Test(arguments: [nil, "constant:0:4"])
    func `a migrated speed-up says if it is over a straggler`(straggler: String?) throws {
        var runs = try StalenessSpeedUps(
            [(1, 25.0), (8, 700)].map { try run($0, rate: $1, seconds: 2, [1.5, 1.2, 1]) }
        ).runs
        runs[1].identity?[.straggler] = straggler
        runs[1].speedUp?.inRowsPerSecond = nil
        RecordMigration.migrate(&runs) { $0 }
        #expect(runs[1].speedUp?.inRowsPerSecond == 28)
        #expect(RunWarnings.on(seeds: [runs[1]]).joined().contains("over one straggler") == (straggler != nil))
    }

    @Test func `an algorithm that gains from its workers can still lose to one worker of another`() throws {
        let runs = try [
            ("asgd", 1, 12.0, 1.0), ("asgd", 8, 5, 1), ("hogwild", 1, 2, 1), ("hogwild", 8, 4, 1), ("gd", 1, 9, 1.45),
        ].map {
            name, workers, seconds, last in
            try run(workers, rate: 1 / seconds, seconds: seconds, [1.5, 1.48, last]) { $0.settings.algorithm = name }
        }
        let speedUps = StalenessSpeedUps(runs)
        #expect(abs((speedUps.runs[1].speedUp?.inTimeToLoss ?? 0) - 2.4) < 1e-9)
        let overFastest = try #require(speedUps.runs[1].speedUpOverFastest)
        #expect(overFastest.baseline == "hogwild" && abs((overFastest.inTimeToLoss ?? 0) - 0.4) < 1e-9)
    }

    @Test(arguments: [(0.0001, "<.1%"), (0.034, "3.4%"), (0.0996, "10%"), (0.47, "47%")])
    func `lost changes fit their column`(share: Double, text: String) throws {
        let run = try knownRun { $0.staleness.lostUpdateRate = share }
        var table = StalenessTable(first: run, workers: [1, 256])
        #expect(table.line([run]).hasSuffix(" \(text)\n") && table.header.prefix { $0 != "\n" }.count <= 80)
    }

    @Test func `lost changes are unknown if any seed could not count them`() throws {
        let unknown = try knownRun { ($0.staleness.lostUpdateRate, $0.staleness.lostUpdateSamples) = (nil, 0) }
        var table = StalenessTable(first: unknown, workers: [1, 256])
        #expect(try table.line([knownRun(), unknown]).hasSuffix(" ?\n"))
    }

    @Test func `each layout has its own run of one worker`() throws {
        let runs = try [("hogwild", 100.0), ("hogwild:layout=auto", 200)].flatMap { name, rate in
            try [1, 4].map {
                try run($0, rate: $0 == 1 ? rate : 400, seconds: 1, [1.5, 1.2, 1]) { $0.settings.algorithm = name }
            }
        }
        #expect(StalenessSpeedUps(runs).runs.map(\.speedUp?.inUpdatesPerSecond) == [1, 4, 1, 2])
    }

    @Test(arguments: [(0.01, 2.0, 1, true), (0.009, 2, 1, false), (0.009, 2, 500, true), (7, 0.5, 500, false)])
    func `a run with many interruptions gets the same warning everywhere, however few its updates`(
        seconds: Double, interruption: Double, pauses: UInt64, isRemarked: Bool
    )
        throws
    {
        let busy = try knownRun {
            ($0.seconds, $0.staleness.takesTurns) = (seconds, false)
            $0.staleness.parts?.interruption.meanUpdates = interruption
            $0.staleness.parts?.interruptedUpdates = pauses
        }
        #expect(StalenessRemarks.text(on: [busy]).contains("the machine was busy") == isRemarked)
        #expect(busy.warnings.contains { "\($0)".contains("the machine was busy") } == isRemarked)
    }

    @Test(arguments: [0, 0.5]) func `only the probes of the cores can show a busy machine to a host's workers`(
        load: Double
    ) throws {
        let hosted = try knownRun {
            ($0.seconds, $0.staleness.takesTurns) = (1, false)
            $0.staleness.parts?.interruption.meanUpdates = 2
            $0.loadOfOthers = load
            $0.state([.waitsForHost])
        }
        #expect(hosted.warnings.contains { "\($0)".contains("the machine was busy") } == (load > 0))
    }

    @Test func `a run is compared only with one worker of the same seed and settings`() throws {
        func run(_ workers: Int, rate: Double, batch: Int, seed: UInt64, last: Double = 1) throws -> RunRecord {
            try self.run(workers, rate: rate, seconds: 100 / rate, [1.5, 1.4, last]) {
                $0.settings.batchSize = batch
                $0.settings.seed = seed
                $0.varied = ["batch-size": "\(batch)"]
            }
        }
        var other = try run(2, rate: 5, batch: 1, seed: 1)
        other.identity?[.latency] = "0.001"
        let speedUps = try StalenessSpeedUps([
            run(1, rate: 100, batch: 1, seed: 1), run(1, rate: 10, batch: 8, seed: 1),
            run(1, rate: 50, batch: 1, seed: 2), run(2, rate: 200, batch: 1, seed: 1),
            run(2, rate: 15, batch: 8, seed: 1), run(2, rate: 200, batch: 1, seed: 2, last: 1.3),
            run(2, rate: 5, batch: 1, seed: 3), other,
        ])
        #expect(speedUps.runs.map(\.speedUp?.inUpdatesPerSecond) == [1, 1, 1, 2, 1.5, 4, nil, nil])
        // The seeds of batch size 1 have the speed-ups 2 and 4.
        #expect(table(speedUps) == ["1|1.00", "2|2.8 ± 1.0", "1|1.00", "2|1.50"])
        #expect(table(StalenessSpeedUps([other])).isEmpty)
    }
}
