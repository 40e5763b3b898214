import Measurement
import Testing

@testable import Reporting

/// What the frame of a figure cuts off.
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
        // The bands reach from 0.40 to 0.441, and a fifth of that is added.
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
}
