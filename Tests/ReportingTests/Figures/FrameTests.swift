import Measurement
import Testing

@testable import Reporting

/// Tests what the frame of a figure cuts off.
@Suite struct FrameTests {
    /// Two algorithms with two seeds each. The seeds differ more than the algorithms.
    private func loss(epochs: Int) throws -> Figure {
        let runs = [("a", 0.40), ("a", 0.44), ("b", 0.401), ("b", 0.441)].enumerated().map { seed, run in
            record(run.0, losses: [0.7] + Array(repeating: run.1, count: epochs), seed: UInt64(seed))
        }
        return try figures(runs).figure(.loss, against: .epochs)
    }

    @Test func `curves of few points are drawn whole`() throws {
        #expect(try loss(epochs: 2).y.most == nil)
    }

    @Test func `a frame that leaves out the initial loss has room for all later bands`() throws {
        // The bands reach from 0.40 to 0.441, and the axis adds a fifth of that range.
        #expect(abs((try loss(epochs: 10).y.most ?? 0) - 0.4492) < 1e-12)
    }

    private func band(_ y: Figure.Axis, _ points: [Figure.Point]) -> [[Double]] {
        Figure("", title: "", caption: "", x: .init("x"), y: y, .curves([])).band(around: points)
            .map { corner in [corner.x, corner.low, corner.high].map { ($0 * 1e9).rounded() / 1e9 } }
    }

    @Test func `a band has a corner wherever an edge crosses the frame`() {
        var y = Figure.Axis("y", least: 2)
        y.most = 6
        // The lower edge is 8 - x, and the upper edge 8 - x / 2.
        let points = [Figure.Point(0, 8), Figure.Point(8, 2, low: 0, high: 4)]
        #expect(band(y, points) == [[0, 6, 6], [2, 6, 6], [4, 4, 6], [6, 2, 5], [8, 2, 4]])
        #expect(band(.init("y"), points) == [[0, 8, 8], [8, 0, 4]])
    }

    @Test func `on a logarithmic axis the edges are straight as they are drawn`() {
        let points = [Figure.Point(0, 100), Figure.Point(2, 50, low: 1, high: 100)]
        #expect(band(.init("y", .logarithmic, least: 10), points) == [[0, 100, 100], [1, 10, 100], [2, 10, 100]])
    }

    @Test func `both ends of the vertical axis have a label beyond the data`() {
        func frame(_ y: Figure.Axis, _ values: Double...) -> [Float?] {
            let curve = Figure.Curve("a", values.map { .init(1, $0) }, color: 0)
            let axis = Figure("", title: "", caption: "", x: .init("x"), y: y, .curves([curve])).framed.y
            return [axis.least, axis.most, axis.step].map { $0.map(Float.init) }
        }
        var (cut, listed) = (Figure.Axis("y"), Figure.Axis("y", .logarithmic))
        (cut.most, listed.tics) = (2.76, [0.1, 0.2, 0.5, 1, 2, 5, 10])
        #expect(frame(cut, 0.55, 40) == [0.5, 3, 0.5])
        #expect(frame(listed, 0.3, 4.9) == [0.2, 5, nil])
        #expect(frame(.init("y", .logarithmic), 3e-9, 200) == [1e-10, 1e4, 100])
        #expect(frame(.init("y", .logarithmicFromZero, least: 0), 1, 199) == [0, 300, nil])
        #expect(frame(.init("y"), 2, 2) == [nil, nil, nil])
    }

    @Test func `a target is drawn up to the last run that reaches it, and is not in the CSV`() throws {
        let runs = [[0.7, 0.3], [0.7, 0.6, 0.5, 0.4], [0.7, 0.6, 0.5, 0.45]].enumerated().map { seed, losses in
            var run = record(losses: losses, seed: UInt64(seed))
            run.settings.epochs = 3
            return run
        }
        var report = try figures(runs)
        let plain = report.figure(.loss, against: .epochs)
        report.targetLoss = 0.4
        let figure = report.figure(.loss, against: .epochs)
        #expect(figure.curves[0].reachedAt == [1, 3])
        #expect(figure.framed.curves.last?.points == [.init(0, 0.4), .init(3, 0.4)])
        #expect(plain.framed.curves.count == 1 && figure.csv == plain.csv)
        #expect(report.figure(.accuracy, against: .epochs).target == nil)
    }
}
