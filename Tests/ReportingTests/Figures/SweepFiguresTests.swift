import Measurement
import Platform
import Testing

@testable import Reporting

/// Results against swept settings, and heat maps.
@Suite struct SweepFiguresTests {
    /// A run of `delayed-sgd` as a sweep records it. A loss that is not finite means that it diverged.
    private func run(delay: Int, step: String, loss: Double, seed: UInt64 = 1) -> RunRecord {
        var run = record(
            "delayed-sgd:law=constant:\(delay)", losses: [0.75, loss], seed: seed,
            status: loss.isFinite ? .completed : .diverged)
        run.points[1].accuracy = loss.isFinite ? 1 - loss : nil
        run.settings.algorithmSettings = ["law": "constant:\(delay)", "probes": "0"]
        (run.settings.stepSize, run.settings.options) = (step, ["step-size": step])
        return run
    }

    private var grid: [RunRecord] {
        [
            run(delay: 16, step: "0.1", loss: 0.5), run(delay: 16, step: "0.8", loss: .nan),
            run(delay: 16, step: "0.8", loss: 0.5, seed: 2), run(delay: 2, step: "0.8", loss: 0.125),
            run(delay: 2, step: "0.1", loss: 0.25), run(delay: 2, step: "0.1", loss: 0.5, seed: 2),
        ]
    }

    @Test func `a result against a swept value has a curve for each other value, and marks divergence`() throws {
        let figure = try figures(grid).figure(named: "loss-by-law", at: "--figure")
        #expect(figure.x.label == "delay tau (updates)" && figure.x.scale == .logarithmic)
        #expect(figure.curves.map(\.label) == ["delayed-sgd, step-size 0.1", "delayed-sgd, step-size 0.8"])
        #expect(figure.curves.map(\.points) == [[.init(2, 0.375, error: 0.125), .init(16, 0.5)], [.init(2, 0.125)]])
        #expect(figure.curves.map(\.divergedAt) == [[], [16]] && figure.y.most ?? 0 > 0.55)
        #expect(
            figure.csv == """
                series,law,mean,standardError,runs,diverged
                "delayed-sgd, step-size 0.1",constant:2,0.375,0.125,2,0
                "delayed-sgd, step-size 0.1",constant:16,0.5,,1,0
                "delayed-sgd, step-size 0.8",constant:2,0.125,,1,0
                "delayed-sgd, step-size 0.8",constant:16,,,2,1

                """)
    }

    @Test func `a heat map is the same from one record and from several, and can be transposed`() throws {
        let apart = try figures(files: grid.enumerated().map { ("\($0).json", try file([$1])) })
        for report in [try figures(grid), apart] {
            let map = try report.figure(named: "loss-by-law-and-step-size", at: "--figure")
            #expect(map.x.ticNames == ["2", "16"] && map.y.ticNames == ["0.1", "0.8"])
            #expect("\(map.content)" == "matrix([[0.375, 0.5], [0.125, nan]])")
            #expect(map.heatMap?.diverged.map { [$0.column, $0.row] } == [[1, 1]] && map.heatMap?.ceiling == 0.75)
            #expect(map.csv.hasPrefix("series,law,step-size,mean,standardError,runs,diverged\n"))
            #expect(map.csv.hasSuffix("delayed-sgd,constant:2,0.8,0.125,,1,0\ndelayed-sgd,constant:16,0.8,,,2,1\n"))
            let transposed = try report.figure(named: "accuracy-by-step-size-and-law", at: "--figure")
            #expect("\(transposed.content)" == "matrix([[0.625, 0.875], [0.5, nan]])")
        }
    }

    @Test func `the colour scale ends at the initial loss, and is logarithmic over decades`() {
        let map = HeatMap(label: "", canSpanDecades: true, ceiling: 2)
        #expect(map.scale(for: [0.5, 1, 9e5]) == (0.5, 2, false) && map.scale(for: [1e-3, 1]) == (1e-3, 1, true))
        let texts = [0.3456, 9.96e-4, 1.23e-5, 2e7].map { HeatMap.text($0, isLogarithmic: false) }
        #expect(texts == ["0.346", "1.0e-3", "1.2e-5", "2.0e7"])
    }

    @Test func `tuned steps, and options that differ only between algorithms, are not swept`() throws {
        let runs = [("a", 1, "0.5"), ("a", 8, "2"), ("b", 1, "1"), ("b", 8, "1")].map { algorithm, batch, step in
            var run = record(algorithm)
            (run.settings.batchSize, run.settings.stepSize) = (batch, step)
            run.settings.options = ["batch-size": "\(batch)", "tune": "step-size"]
            if algorithm == "b" { (run.settings.l2, run.settings.options!["l2"]) = (0.5, "0.5") }
            return run
        }
        let report = try figures(runs)
        #expect(report.swept.map(\.name) == ["batch-size"])
        #expect(try report.figure(named: "loss-by-batch-size", at: "").curves.map(\.label) == ["a", "b, l2 0.5"])
    }

    @Test func `each result has its own value, and the network is swept by latency`() throws {
        let runs = try [50e-6, 5e-3].map { latency in
            try knownRun { ($0.exchange!.latencySeconds, $0.secondsToTarget) = (latency, 1.25) }
        }
        let (report, run) = (try figures(runs), runs[0])
        let (kept, last) = (run.points[run.keptPoint], run.points[run.points.count - 1])
        let expected: [(String, Double?)] = [
            ("loss", kept.loss), ("accuracy", kept.accuracy), ("r2", kept.r2), ("auc", kept.auc),
            ("train-loss", kept.trainLoss), ("gradient-norm", kept.gradientNormSquared),
            ("virtual-seconds", last.seconds), ("staleness", 4.62), ("updates-per-second", run.updatesPerSecond),
            ("seconds-to-target", 1.25),
        ]
        for (name, value) in expected {
            let figure = try report.figure(named: name + "-by-latency", at: "--figure")
            #expect(figure.x.label == "latency (ms)" && figure.curves.map(\.label) == ["asgd sign"])
            #expect(
                figure.curves[0].points.map(\.x) == [50e-6, 5e-3].map { 1e3 * $0 }
                    && figure.curves[0].points[0].y == value, "\(name)")
        }
    }

    @Test func `values whose workers took turns get a star`() throws {
        var runs = [1, 2].map { run(delay: $0, step: "0.1", loss: 0.5) }
        runs[1].staleness.takesTurns = true
        let axis = try figures(runs).figure(named: "loss-by-law", at: "--figure").x
        #expect(axis.ticNames == ["1", "2*"] && axis.label.hasSuffix("(*: too few cores)"))
    }

    @Test(
        arguments: [
            (["qsgd:bits=8", "qsgd:bits=2"], "a qsgd:bits=x", [2, 8]), (["10", "100", "110"], "a", [10, 100, 110]),
            (["0.1/t", "0.2/t"], "a x/t", [0.1, 0.2]), (["5e-05 s", "2e-06 s"], "a (us)", [2, 50]),
            (["2 s", "0.5 s"], "a (s)", [0.5, 2]),
            (["ring", "torus"], "a", [0, 1]), (["0", "1e-6", "1e-3"], "a", [0, 1, 2]), (["1", "inf"], "a", [0, 1]),
        ] as [([String], String, [Double])])
    func `values that differ in one number have a numeric axis`(values: [String], label: String, places: [Double]) {
        let setting = SweptSetting("a", values: values)
        #expect(setting.label == label && setting.axis().positions == places)
    }

    @Test func `any two texts have a place on an axis`() {
        let pieces = ["", "1", "0.5", "e", "-", ":", "=", " s", "/", "%", "nan", "é"]
        let texts = pieces.flatMap { first in pieces.map { first + $0 } }.distinct
        for (index, first) in texts.enumerated() {
            for second in stride(from: index + 1, to: texts.count, by: 7).map({ texts[$0] }) {
                #expect(SweptSetting("a", values: [first, second]).axis().positions.count(where: \.isFinite) == 2)
            }
        }
    }
}
