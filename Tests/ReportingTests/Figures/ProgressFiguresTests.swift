import Measurement
import Testing

@testable import Reporting

/// Measures against axes, histograms, and the order of the page.
@Suite struct ProgressFiguresTests {
    @Test func `each measure can be drawn against each axis`() throws {
        let run = try knownRun()
        let (report, point) = (try figures([run]), run.points[2])
        let expected: [(String, Double, Double?)] = [
            ("accuracy-iterations", Double(point.updates), point.accuracy), ("r2-epochs", 3, point.r2),
            ("gradient-norm-virtual-seconds", 4.75, point.gradientNormSquared), ("auc-bytes", 30e-6, point.auc),
            ("train-loss-epochs", 3, point.trainLoss),
        ]
        for (name, x, y) in expected {
            #expect(
                try report.figure(named: name, at: "").curves[0].points.contains { $0.x == x && $0.y == y }, "\(name)")
        }
    }

    @Test func `axes are logarithmic where values span decades`() throws {
        let steep = try figures([record(losses: [1, 0.1, 0.001]), record("gd", seconds: 200)])
        #expect(steep.figure(.loss, against: .epochs).y.scale == .logarithmic)
        #expect(steep.figure(.loss, against: .epochs).x.scale == .linear)
        #expect(steep.figure(.accuracy, against: .seconds).y.scale == .linear)
        #expect(steep.figure(.accuracy, against: .seconds).x.scale == .logarithmic)
    }

    @Test func `a run that diverged does not set the scale`() throws {
        let runs = [record(losses: [1, 0.5, 0.25]), record("gd", losses: [1, 50, 1e30], status: .diverged)]
        let y = try figures(runs).figure(.loss, against: .epochs).y
        #expect(y.scale == .linear && y.most == 1.2)
    }

    @Test(arguments: [(1, 8), (2, 7), (7, 5), (8, 2), (6, 8)])
    func `no two lines look alike`(algorithms: Int, counts: Int) throws {
        let runs = (0..<algorithms * counts).map { index in
            var run = record("a\(index / counts)")
            run.settings.workers = 1 << (index % counts)
            return run
        }
        let report = try figures(runs)
        func looks(_ curves: [Figure.Curve]) -> Int {
            Set(curves.map { [$0.color % 8, $0.dashes, $0.shade, $0.round] }).count
        }
        #expect(looks(report.figure(.loss, against: .epochs).curves) == runs.count)
        let panels = Dictionary(grouping: report.stalenessDistribution.curves, by: \.panel)
        #expect(panels.count == counts && panels.values.allSatisfy { looks($0) == algorithms })
    }

    private func run(workers: Int, _ counts: [UInt64: UInt64], law: String?) -> RunRecord {
        var run = record("asgd")
        let recorder = StalenessRecorder()
        for (tau, count) in counts { recorder.record(tau, count: count) }
        run.settings.workers = workers
        run.staleness = StalenessSummary(method: .exact, every: 1, recorders: [recorder])
        run.staleness.fit = .init(law: law, distance: 0.25)
        return run
    }

    @Test func `a histogram has the shares of tau, and those of its law`() throws {
        let figure = try figures([
            run(workers: 4, [0: 1, 2: 1], law: nil), run(workers: 2, [0: 1, 1: 3], law: "constant:1"),
        ]).stalenessLaws
        #expect(figure.panels == ["N = 2", "N = 4"] && figure.y.scale == .linear)
        #expect(figure.curves.map { $0.label.prefix { $0 != ")" } } == ["asgd (constant:1", "asgd (no law fits"])
        #expect(figure.curves.map { $0.points.map(\.y) } == [[0.25, 0.75], [0.5, 0.5]])
        #expect(
            figure.csv.hasPrefix(
                """
                series,panel,seed,firstTau,lastTau,share,fittedShare,law
                asgd,N = 2,1,0,0,0.25,0,constant:1
                asgd,N = 2,1,1,1,0.75,1,constant:1
                """))
    }

    @Test func `each tau of 256 workers has a bar of its own, and wider bins say so`() throws {
        let narrow = try figures([run(workers: 256, [255: 4], law: nil)]).stalenessHistogram
        #expect(narrow.curves[0].points.map(\.x) == [255] && narrow.curves[0].points.map(\.y) == [1])
        let wide = try figures([run(workers: 512, [511: 4], law: nil)]).stalenessHistogram
        #expect(wide.curves[0].points.map(\.y) == [0.5] && wide.y.label == "share of updates per tau")
    }

    @Test func `the growing bins of a long tail hold all updates`() throws {
        let figure = try figures([run(workers: 2, [0: 6, 700: 1, 1 << 30: 1], law: nil)]).stalenessHistogram
        let bars = figure.curves[0]
        #expect(figure.x.scale == .logarithmicFromZero && figure.y.scale == .logarithmic)
        #expect(zip(bars.points, bars.barWidths).map { ($0.y * $1 * 8).rounded() } == [6, 1, 1])
    }

    @Test func `the page begins with the question of the command, and has no figure of one point`() throws {
        func names(_ verb: String, _ runs: [RunRecord]) throws -> [String] {
            let text = try JSONOutput.text(
                of: ["schema": 1, "commandLine": ["relaxed", verb], "runs": runs] as JSONObject)
            let layout = PageLayout(try figures(files: [("a", text)]))
            return (layout.answers + layout.details).map { $0[0].name }
        }
        let runs = [2, 4].map { run(workers: $0, [0: 1, UInt64($0): 3], law: nil) }
        #expect(try names("staleness", runs).prefix(2) == ["staleness-histogram", "staleness-workers"])
        #expect(try names("train", runs).prefix(2) == ["loss-by-workers", "loss-epochs"])
        #expect(try names("train", [run(workers: 8, [0: 5], law: nil)]) == ["loss-epochs", "accuracy-epochs"])
    }
}
