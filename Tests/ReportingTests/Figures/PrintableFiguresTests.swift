import Measurement
import Platform
import SwitchModel
import Testing
import Writers

@testable import Reporting

/// Labels, colours and axes of figures that are to be printed as they are.
@Suite struct PrintableFiguresTests {
    private func runs(_ algorithms: [String], workers: [Int] = [40]) -> [RunRecord] {
        algorithms.flatMap { algorithm in
            workers.map { count in
                var run = record(algorithm)
                run.settings.workers = count
                return run
            }
        }
    }

    private func loss(_ runs: [RunRecord]) throws -> Figure { try figures(runs).figure(.loss, against: .epochs) }

    @Test func `the name of the last point stands at its left`() {
        var curves = [[(1.0, 1.0), (16, 1e-6)], [(14, 1.2e-6)]].map { points in
            Figure.Curve("codec", points.map { Figure.Point($0, $1) }, color: 0)
        }
        curves[0].pointNames = ["bits=1", "bits=16"]
        Figure.dropCrowdedNames(of: &curves)
        #expect(curves[0].pointNames == ["bits=1", ""])
    }

    @Test func `a name that would leave the plot on either side is left out`() {
        var curves = [Figure.Curve("codec", [Figure.Point(4, 1), Figure.Point(16, 1e-3)], color: 0)]
        let long = String(repeating: "rounding=stochastic,", count: 3)
        for names in [[long, "bits=16"], ["bits=4", long]] {
            curves[0].pointNames = names
            Figure.dropCrowdedNames(of: &curves)
            #expect(curves[0].pointNames == names.map { $0 == long ? "" : $0 })
        }
    }

    @Test func `names of points give way to other points and to each other`() {
        var curves = [[(1.0, 1.0), (8, 1e-6)], [(1.2, 1.1), (16, 1e-3)]].map { points in
            var curve = Figure.Curve("codec", points.map { Figure.Point($0, $1) }, color: 0)
            curve.pointNames = ["bits=1", "bits=8"]
            return curve
        }
        Figure.dropCrowdedNames(of: &curves)
        #expect(curves.map(\.pointNames) == [["", "bits=8"], ["bits=1", "bits=8"]])
    }

    @Test(arguments: [true, false]) func `the name of a point gives way to a line that is not grey`(isGrey: Bool) {
        var curves = [[(1.0, 1.0), (16, 1e-6)], [(1.2, 1e3), (1.2, 1e-3)]].map { points in
            Figure.Curve("codec", points.map { Figure.Point($0, $1) }, color: 0)
        }
        curves[0].pointNames = ["bits=1", ""]
        curves[1].isMinor = isGrey
        Figure.dropCrowdedNames(of: &curves)
        #expect(curves[0].pointNames == [isGrey ? "bits=1" : "", ""])
    }

    @Test func `labels have only what tells curves apart`() throws {
        for (all, labels, shared) in [
            (runs(["asgd", "dsgd"]), ["asgd", "dsgd"], "N = 40"),
            (runs(["asgd"], workers: [2, 4]), ["N = 2", "N = 4"], "asgd"),
            (runs(["asgd"]), ["asgd, N = 40"], nil),
        ] as [([RunRecord], [String], String?)] {
            let short = try loss(all).withShortLabels
            #expect(short.figure.curves.map(\.label) == labels && short.shared == shared)
        }
    }

    @Test func `new names replace labels in the order of the key`() throws {
        let figure = try loss(runs(["asgd", "dsgd", "ssp"]))
        let renamed = try figure.renamed(["", "ours, N = 40"], at: "--legend").withShortLabels.figure
        #expect(renamed.curves.map(\.label) == ["asgd, N = 40", "ours, N = 40", "ssp, N = 40"])
        #expect(throws: InputError.self) { try figure.renamed(["a", "b", "c", "d"], at: "--legend") }
    }

    @Test(arguments: [[4], [2, 4], [1, 2, 4, 8, 16, 32, 64]])
    func `each variant has a colour while they last, and no two curves look alike`(workers: [Int]) throws {
        let report = try figures(runs(["asgd", "dsgd", "asgd:servers=2"], workers: workers))
        let curves = report.figure(.loss, against: .epochs).curves
        #expect(Set(curves.map { [$0.color, $0.dashes, $0.shade] }).count == 3 * workers.count)
        let byWorkers = report.stalenessByWorkers.curves.filter { !$0.isDashed }
        for curve in (workers.count <= 5 ? curves : []) + byWorkers {
            #expect(curve.color == (curve.label.contains("servers") ? 1 : curve.label.hasPrefix("asgd") ? 0 : 2))
        }
    }

    @Test func `a spike does not flatten the curves, and the caption says so`() throws {
        let spiked = try loss([record("asgd", losses: [0.7, 10, 0.3]), record("dsgd")])
        #expect(abs(spiked.y.most! - 0.84) < 1e-12 && spiked.caption.contains("Spikes"))
        #expect(try !loss([record("asgd", losses: [0.7, 5, 4, 0.3]), record("dsgd")]).caption.contains("Spikes"))
        #expect(try !loss(runs(["asgd", "dsgd"])).caption.contains("Spikes"))
    }

    @Test func `an axis of updates says if they have different batch sizes`() throws {
        var all = runs(["asgd", "dsgd"])
        #expect(try figures(all).figure(.loss, against: .iterations).x.label == "iterations")
        all[1].settings.batchSize = 64
        #expect(
            try figures(all).figure(.loss, against: .iterations).x.label == "iterations (batch sizes differ: 1 to 64)")
    }

    @Test(arguments: [2, 3, 5]) func `in a ring each chunk is passed on by the rank that has just received it`(
        ranks: Int
    ) throws {
        let cost = try NetworkCost(latencySeconds: 1, secondsPerMegabyte: 1)
        let timeline = Timeline(running: PatternPrograms(.ringAllReduce, workers: ranks, megabytes: 1), cost: cost)
        let steps = Array(zip(timeline.passages, RingSteps(of: timeline).steps))
        for chunk in 0..<ranks {
            let way = steps.filter { $1.chunk == chunk }
            #expect(way.count == 2 * (ranks - 1) && zip(way, way.dropFirst()).allSatisfy { $0.0.to == $1.0.from })
            #expect(way.prefix { $1.phase == .reduceScatter }.count == ranks - 1)
        }
    }
}
