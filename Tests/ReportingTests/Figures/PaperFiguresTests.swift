import Foundation
import Measurement
import Platform
import Testing

@testable import Reporting

/// Figures of a given size, the colours of algorithms, and histograms with a constant delay.
@Suite struct PaperFiguresTests {
    private static let places = ["one-l3", "across-l3s", "across-nodes", "across-sockets"]

    private func size(_ text: String) throws(InputError) -> FigureSize { try FigureSize(parsing: text, at: "--size") }

    private func run(_ algorithm: String, _ counts: [UInt64: UInt64], law: String?, at placement: String = "none")
        -> RunRecord
    {
        var run = record(algorithm)
        let recorder = StalenessRecorder()
        for (tau, count) in counts { recorder.record(tau, count: count) }
        run.settings.workers = 8
        run.settings.placement = placement
        run.staleness = StalenessSummary(method: .exact, every: 1, recorders: [recorder])
        run.staleness.fit = .init(law: law, distance: 0.01)
        return run
    }

    /// At each of four distances, a constant delay beside a flat distribution.
    private func study() throws -> Figure {
        try figures(
            Self.places.flatMap { place in
                [
                    run("asgd", [7: 10], law: "constant:7", at: place),
                    run("hogwild", [0: 2, 1: 2, 2: 2, 3: 2, 4: 2], law: "poisson:2", at: place),
                ]
            }
        ).stalenessLaws
    }

    @Test(arguments: [60, 90]) func `panels are as wide as their legends`(letters: Int) throws {
        let name = String(repeating: "n", count: letters)
        let drawing = try Gnuplot.draw(study().renamed([name], at: ""), as: .svg, theme: .light)
        let width = String(decoding: drawing, as: UTF8.self).firstMatch(of: /width="(\d+)"/).flatMap { Double($0.1) }
        #expect(width ?? 0 > 2 * Sheet.width(of: name))
    }

    /// Contestant k has the value (20 - k) times the size.
    private func benchmark(contestants: Int, sizes: [Double]) -> Figure {
        let curves = (0..<contestants).map { k in
            Figure.Curve("c\(k)'`", sizes.map { Figure.Point($0, Double(20 - k) * $0) }, color: k)
        }
        var figure = Figure(
            "f", title: "", caption: "", x: .init("bytes"), y: .init("s", .logarithmic), .curves(curves))
        figure.showsContestants = true
        return figure
    }

    @Test func `a benchmark of one size has a row for each contestant, in the order of their values`() throws {
        let figure = benchmark(contestants: 3, sizes: [4])
        let chart = try #require(DotChart(figure, width: (3.3 * Sheet.pixelsPerInch).rounded()))
        #expect(chart.names == [["c2'`"], ["c1'`"], ["c0'`"]])
        #expect(chart.dots.curves.map(\.points) == [[.init(72, 0.5), .init(76, 1.5), .init(80, 2.5)]])
        let drawing = try Gnuplot.draw(figure, as: .svg, theme: .light, size: size("3.3in"))
        #expect(String(decoding: drawing, as: UTF8.self).contains("4 B"))
    }

    @Test(arguments: [(14, nil), (15, ["4 B", "16 B", "64 B"])])
    func `too many curves become rows with three of their sizes`(contestants: Int, sizes: [String]?) throws {
        let chart = DotChart(
            benchmark(contestants: contestants, sizes: [4, 8, 16, 32, 64]), width: (3.3 * Sheet.pixelsPerInch).rounded()
        )
        #expect(chart?.dots.curves.map(\.label) == sizes)
    }

    @Test func `a size has a unit, and may have a height`() throws {
        for (text, width, height) in [
            ("3.3in", 3.3, nil), ("7.62cm", 3, nil), ("216ptx101.6mm", 3, 4), ("3.3x4in", 3.3, 4),
        ] as [(String, Double, Double?)] {
            let found = try size(text)
            #expect(abs(found.width - width) < 1e-9 && abs((found.height ?? 0) - (height ?? 0)) < 1e-9, "\(text)")
        }
    }

    @Test(arguments: [
        "", "3.3", "in", "3inx", "3inx4", "3inx4inx5in", "-3in", "1e1in", "nanin", "1in", "3inx99in", "9px",
    ])
    func `a size that is malformed or out of range is refused`(text: String) {
        #expect(#expect(throws: InputError.self) { try size(text) }?.place == "--size")
    }

    @Test func `any text is refused, or is a size within the limits`() {
        let parts = ["3", "0", ".", "x", "in", "cm", "pt", "-", "e9", "٣", "½", " ", "\0", "999999999999999999999"]
        var accepted = 0
        for number in 0..<parts.count * parts.count * parts.count * parts.count {
            let digits = sequence(first: number) { $0 / parts.count }.prefix(4)
            guard let found = try? size(digits.map { parts[$0 % parts.count] }.joined()) else { continue }
            accepted += 1
            #expect((2...20).contains(found.width) && (1...40).contains(found.height ?? 1))
        }
        #expect(accepted > 0)
    }

    @Test func `a constant delay is a bar that leaves the panel, and has no line`() throws {
        let figure = try study()
        #expect(figure.panels == Self.places.map { "placement " + $0 } && figure.sharesRanges)
        let panel = figure.curves.filter { $0.panel == figure.panels[0] }
        // Eight workers make 1,000 updates per second. During a gradient of asgd, the seven others make one each.
        let paces = ["8 ms", "2.29 ms"].map { "1.00 k updates/s, age " + $0 }
        #expect(panel.map(\.label) == ["asgd (constant:7): " + paces[0], "hogwild: " + paces[1], "poisson:2"])
        let notes = ["asgd: 1.00 k updates/s\nage 8 ms, constant", "hogwild: 1.00 k updates/s\nage 2.29 ms, poisson"]
        #expect(panel.compactMap(\.note) == notes)
        #expect(Figure.top(ofBars: panel) == 0.25)
        #expect(figure.ranges(ofBars: panel, .of(.light)).contains("↑1.0"))
        // If the constant delay is alone in its panel, its bar is not cut off.
        #expect(Figure.top(ofBars: [panel[0]]) == 1)
    }

    @Test func `the figure of tau has the whole overlap, and no law`() throws {
        var hogwild = run("hogwild", [0: 1, 1: 3], law: "poisson:1")
        hogwild.staleness.overlap = run("hogwild", [20: 1, 21: 1], law: nil).staleness.all
        let curves = try figures([hogwild]).figure(named: "tau", at: "--figure").curves
        #expect(curves.map(\.label) == ["hogwild", "overlap of hogwild"])
        #expect(curves[1].points.map(\.x) == [20, 21] && curves[1].points.map(\.y) == [0.5, 0.5])
    }

    @Test func `the tails of tau and of the overlap can be drawn against a swept option`() throws {
        let runs = zip(Self.places, [UInt64(5), 9]).map { place, most in
            var hogwild = run("hogwild", [1: 998, 2: 1, most: 1], law: nil, at: place)
            hogwild.staleness.overlap = run("hogwild", [3: 999, 2 * most: 1], law: nil).staleness.all
            return hogwild
        }
        let heights = try ["p99-staleness", "max-staleness", "p99-overlap", "max-overlap"].map {
            try figures(runs).figure(named: $0 + "-by-placement", at: "--figure").curves[0].points.map(\.y)
        }
        #expect(heights == [[1, 1], [5, 9], [3, 3], [10, 18]])
    }

    @Test func `in a column of a paper, the longest law still leaves one line for each algorithm`() throws {
        let runs = ["asgd", "hogwild"].map { run($0, [0: 8, 1: 2, 2: 1], law: "negative-binomial:0.4:2") }
        let grid = try PaperLayout(figures(runs).stalenessLaws.withSharedLabels, size: size("3.3in")).grid
        let notes = grid.titles.joined().filter { !$0.isEmpty }
        #expect(notes.count == 2 && notes.allSatisfy { $0.hasSuffix(", neg. binomial") }, "\(notes)")
    }

    @Test func `panels have one vertical range, unless it would flatten one of them`() throws {
        func top(_ counts: [UInt64: UInt64]) throws -> Double? {
            let flat = run("hogwild", [0: 1, 1: 1, 2: 1, 3: 1], law: nil, at: "one-l3")
            return try figures([flat, run("hogwild", counts, law: nil, at: "spread")]).stalenessHistogram.commonTop
        }
        #expect(try top([1: 1, 2: 1]) == 0.5)
        #expect(try top([2: 1]) == nil)
    }

    @Test(arguments: [("2.5in", 1), ("3.3in", 2), ("7in", 4), ("3.3inx7in", 1), ("7inx5in", 2)])
    func `panels rearrange`(text: String, columns: Int) throws {
        #expect(try PaperLayout(study().withSharedLabels, size: size(text)).grid.columns == columns)
    }

    @Test func `a height that is too small is refused, and the one that the error names fits`() throws {
        let figure = try study().withSharedLabels
        let error = try #require(#expect(throws: InputError.self) { try PaperLayout(figure, size: size("3.3inx1in")) })
        let least = try #require(error.expected.firstMatch(of: /[\d.]+in/)).0
        #expect(throws: Never.self) { try PaperLayout(figure, size: size("3.3inx\(least)")) }
    }

    @Test func `long names are broken into lines, and lose no character`() {
        let name = "csgd:codec=qsgd:levels=4,bucket=64, step-size 0.1, " + String(repeating: "W", count: 40)
        let lines = Sheet.lines(of: name, within: 150)
        #expect(lines.allSatisfy { Sheet.width(of: $0) <= 150 } && lines[0] == "csgd:codec=qsgd:")
        #expect(lines.joined().filter { $0 != " " } == name.filter { $0 != " " })
    }

    @Test(.enabled(if: GnuplotTests.isInstalled, "gnuplot is not installed"))
    func `a drawing has the size that was asked for, text of at least 7 points, and the user's words`() throws {
        var figure = try study().withSharedLabels.renamed(["it's `x` a_b"], at: "--legend")
        figure.heading = "100% @mine"
        func draw(_ format: Gnuplot.Format) throws -> [UInt8] {
            try Gnuplot.draw(figure, as: format, theme: .light, size: size("3.3inx3in"))
        }
        let svg = String(decoding: try draw(.svg), as: UTF8.self)
        #expect(svg.contains(#"width="3.3in" height="3in""#))
        let units = try #require(svg.firstMatch(of: /viewBox="0 0 (\d+)/).flatMap { Double($0.1) })
        let points = svg.matches(of: /font-size="([\d.]+)"/).compactMap { Double($0.1) }.map { $0 * 3.3 * 72 / units }
        #expect(points.count > 20 && points.allSatisfy { $0 >= 7 })
        for words in ["it's `x` a_b", "100% @mine", "hogwild, fitted", "placement across-sockets"] {
            #expect(svg.contains(words), "\(words)")
        }
        // The header of a PNG has its width and its height: 990 and 900 pixels.
        #expect(try Array(draw(.png)[16..<24]) == [0, 0, 3, 222, 0, 0, 3, 132])
    }

    @Test(arguments: [["hogwild"], ["asgd", "hogwild"], ["hogwild", "sgd", "asgd"], ["mine", "yours", "hogwild"]])
    func `an algorithm has one colour, whatever it is compared with`(algorithms: [String]) throws {
        let runs = algorithms.flatMap { algorithm in
            [2, 8].map { workers in
                var run = run(algorithm, algorithm == "sgd" ? [0: 4] : [0: 1, 1: 2, 3: 1], law: nil)
                run.settings.workers = workers
                return run
            }
        }
        // Where each algorithm has its own panel, colours stand for N.
        let curves = try figures(runs).all.filter { $0.name != "staleness-scaled" }.flatMap(\.curves).filter {
            !$0.isDashed
        }
        let own = curves.filter {
            $0.label.hasPrefix("hogwild") || ($0.label == "tau" && $0.panel?.hasPrefix("hogwild") == true)
        }
        #expect(own.count > 8 && own.allSatisfy { $0.color == 1 })
        #expect(curves.count { $0.color == 1 } == own.count)
    }
}
