import Foundation
import Measurement
import Reporting
import Testing

/// The figures that `report` makes from a file with these runs.
func figures(_ runs: [RunRecord]) throws -> ReportFigures {
    let path = FileManager.default.temporaryDirectory.path + "/figures-\(UUID().uuidString).json"
    defer { try? FileManager.default.removeItem(atPath: path) }
    try RunRecords(runs, isList: true).write(RunEnvironment(seed: 1), to: path)
    return try ReportFigures([StoredRecord(readingFrom: path)])
}

/// Figures of staleness, which leave out the merge delay of replicas.
@Suite struct StalenessFiguresTests {
    /// A run whose updates have these values of tau, each with its count.
    private func run(
        _ algorithm: String, workers: Int, seed: UInt64 = 1, _ counts: [UInt64: UInt64], countsMerges: Bool = false
    ) -> RunRecord {
        var run = record(algorithm, seed: seed)
        let recorder = StalenessRecorder()
        for (tau, count) in counts { recorder.record(tau, count: count) }
        run.settings.workers = workers
        run.staleness = StalenessSummary(method: .exact, every: 1, recorders: [recorder])
        if countsMerges { run.staleness.counts = .mergeDelay }
        return run
    }

    private func curves(_ figure: Figure) throws -> [Figure.Curve] {
        guard case .curves(let curves, _) = figure.content else { throw CancellationError() }
        return curves
    }

    @Test func `mean tau against N has a curve with standard errors for each algorithm, and one for N - 1`() throws {
        let figure = try figures([
            run("asgd", workers: 1, [0: 8]), run("asgd", workers: 4, [2: 8]),
            run("asgd", workers: 4, seed: 2, [4: 8]), run("hogwild", workers: 4, [1: 6, 3: 2]),
        ]).figure(named: "staleness-workers", at: "--figure")
        let curves = try curves(figure)
        #expect(curves.map(\.label) == ["asgd", "hogwild", "N - 1"])
        // The standard deviation of 2 and 4 is sqrt(2), so the standard error of their mean is 1.
        let (low, high) = (curves[0].points[1].low ?? 0, curves[0].points[1].high ?? 0)
        #expect(curves[0].points.map(\.x) == [1, 4] && curves[0].points.map(\.y) == [0, 3])
        #expect(abs(low - 2) < 1e-12 && abs(high - 4) < 1e-12)
        #expect(curves[1].points == [Figure.Point(4, 1.5)])
        #expect(curves[2].points == [Figure.Point(1, 0), Figure.Point(4, 3)])
        #expect(
            figure.csv == """
                algorithm,workers,seed,tau,count,standardError
                asgd,1,1,0,8,
                asgd,4,1,2,8,
                asgd,4,2,4,8,
                hogwild,4,1,1.5,8,

                """)
    }

    @Test(
        arguments: [
            "staleness-histogram", "staleness-workers", "staleness-tail", "staleness", "staleness-by-step-size",
        ],
        ["virtual", "wall"])
    func `the axis of tau says whether it is simulated`(name: String, clock: String) throws {
        var run = run("asgd", workers: 4, [2: 3, 3: 8])
        run.exchange = RunRecord.Exchange(
            collective: "server", codec: nil, errorFeedback: false, momentum: 0, nesterov: false, weightDecay: 0,
            clipNorm: nil, warmUpEpochs: 0, clock: clock, latencySeconds: 0, secondsPerMegabyte: 0, ports: nil,
            straggler: nil, computeSeconds: 1, computeWasMeasured: false)
        let sweep = ["0.1", "0.2"].map { step in
            (run.settings.stepSize, run.settings.options) = (step, ["step-size": step])
            return run
        }
        let figure = try figures(name.contains("-by-") ? sweep : [run]).figure(named: name, at: "--figure")
        let label = try #require([figure.x.label, figure.y.label].first { $0.hasSuffix("tau (updates)") })
        #expect(label.contains("simulated") == (clock == "virtual"))
    }

    @Test func `runs with more workers than cores have a curve of their own, also in older records`() throws {
        var runs = [2, 4, 8].map { run("asgd", workers: $0, [UInt64($0): 8]) }
        runs[1].staleness.takesTurns = true
        runs[2].settings.cpus = [0, 1, 0, 1, 0, 1, 0, 1]
        let curves = try curves(figures(runs).figure(named: "staleness-workers", at: "--figure"))
        #expect(curves.map(\.label) == ["asgd", "asgd, more workers than cores", "N - 1"])
        #expect(curves.map { $0.points.map(\.x) } == [[2], [4, 8], [2, 4, 8]])
    }

    @Test func `the tail figure shows the share of updates above each tau, over all seeds, for each N`() throws {
        let figure = try figures([
            run("asgd", workers: 2, [0: 1, 1: 2, 5: 1]), run("asgd", workers: 2, seed: 2, [0: 4]),
            run("asgd", workers: 3, [2: 10]), run("sgd", workers: 1, [0: 9]),
        ]).figure(named: "staleness-tail", at: "--figure")
        let curves = try curves(figure)
        #expect(curves.count == 2)
        #expect(curves[0].points == [Figure.Point(0, 3 / 8), Figure.Point(1, 1 / 8), Figure.Point(5, 1 / 8)])
        // All updates have tau = 2, so none is above that.
        #expect(curves[1].points == [Figure.Point(0, 1), Figure.Point(2, 1)])
        #expect(
            figure.csv == """
                algorithm,workers,seed,tau,count
                asgd,2,1,0,1
                asgd,2,1,1,2
                asgd,2,1,5,1
                asgd,2,2,0,4
                asgd,3,1,2,10
                sgd,1,1,0,9

                """)
    }

    @Test func `the distribution leaves out runs without stale updates, unless there are no others`() throws {
        let (alone, two) = (run("asgd", workers: 1, [0: 8]), run("asgd", workers: 2, [0: 2, 1: 6]))
        let drawn = try curves(figures([alone, two]).figure(named: "staleness", at: "--figure"))
        #expect(drawn.map(\.label) == ["asgd, N = 2: mean 0.7500"])
        #expect(try figures([alone, two]).figure(named: "staleness", at: "--figure").csv.contains("N = 1: mean 0"))
        #expect(try curves(figures([alone]).figure(named: "staleness", at: "--figure")).count == 1)
    }

    @Test(arguments: [(3, false), (9_000, true)] as [(UInt64, Bool)])
    func `the distribution of one run has a logarithmic axis if it has a long tail`(most: UInt64, isWide: Bool) throws {
        let figure = try figures([run("asgd", workers: 2, [1: 99, most: 1])]).figure(named: "staleness", at: "--figure")
        #expect(figure.x.scale == (isWide ? .logarithmicFromZero : .linear))
    }

    @Test func `the merge delay of replicas appears only in its own figure`() throws {
        let figures = try figures([
            run("hogwild", workers: 2, [9_000: 5], countsMerges: true), run("asgd", workers: 2, [1: 5]),
        ])
        for name in ["staleness", "staleness-workers", "staleness-tail"] {
            let curves = try curves(figures.figure(named: name, at: "--figure"))
            #expect(!curves.contains { $0.label.hasPrefix("hogwild") }, "\(name)")
        }
        let delays = try curves(figures.figure(named: "merge-delay", at: "--figure"))
        #expect(delays.count == 1 && delays[0].label.hasPrefix("hogwild") && delays[0].points.last?.x == 9_000)
    }

    @Test func `tables show the merge delay in its own column`() {
        let replicas = run("hogwild", workers: 2, [9_000: 5], countsMerges: true)
        let table = TrainingTables.comparison(of: [replicas, run("asgd", workers: 2, [1: 5])])
        let lines = table.split(separator: "\n").map { $0.split(separator: " ").joined(separator: " ") }
        #expect(lines[0].contains("mean tau") && lines[0].hasSuffix("lost merge delay ended"))
        // The columns for tau and lost updates show dashes. The merge delay follows them.
        #expect(lines[2].hasSuffix("- - - - - - 9000 completed") && lines[3].hasSuffix(" - completed"))
        #expect(TrainingTables.staleness(of: replicas).hasPrefix("merge delay"))
        #expect(!TrainingTables.staleness(of: replicas).contains("tau"))
        #expect(
            RunSummary(of: [replicas])?.meanStaleness == nil
                && RunSummary(of: [replicas])?.meanMergeDelay?.mean == 9_000)
    }
}
