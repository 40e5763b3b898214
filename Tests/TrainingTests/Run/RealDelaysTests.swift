import Measurement
import Testing

@testable import Training

/// What a run says about its padding and its stragglers, for scripted times.
@Suite struct RealDelaysTests {
    /// A worker that has stalled for 10 minibatches. `usual` and `took` are the seconds of one.
    private func stalled(factor: Double, usual: Double, took: Double, isTimed: Bool = true) -> RealDelays.Worker {
        let tally = Slowdown.Tally(minibatches: 10, factors: 10 * factor, usualSeconds: 10 * usual, seconds: 10 * took)
        return RealDelays.Worker(tally: tally, time: isTimed ? took : nil)
    }

    private func undisturbed(_ time: Double?) -> RealDelays.Worker { RealDelays.Worker(tally: nil, time: time) }

    private func sentence(_ figure: AlgorithmFigure?) -> String? {
        figure?.text?.parts.map { part in
            switch part {
            case .text(let text): text
            case .number(let value, _): "\((10 * value).rounded() / 10)"
            case .seconds(let value): "\((1e6 * value).rounded()) us"
            default: "?"
            }
        }.joined()
    }

    private func figures(padded: Double? = nil, _ workers: RealDelays.Worker...) -> [AlgorithmFigure] {
        RealDelays(paddedSeconds: padded, workers: workers).figures
    }

    @Test func `a straggler with short gradients is compared with the median of the others`() {
        let straggler = stalled(factor: 4, usual: 60e-9, took: 282e-9)
        let found = figures(undisturbed(30e-9), straggler, undisturbed(29e-9), undisturbed(1e-6))
        let expected =
            "worker 1 really had a straggler factor of 9.4, not 4.0; lengthen the gradients with --compute 20us"
        #expect(found.map(sentence) == [expected] && found[0].isRemark)
    }

    @Test(arguments: [(3.1, true), (3.3, false), (4.7, false), (4.9, true)])
    func `a factor is printed if it is off by over a fifth, and always recorded`(real: Double, isPrinted: Bool) throws {
        let found = figures(stalled(factor: 4, usual: 1e-5, took: real * 1e-5), undisturbed(1e-5))
        #expect(found.map(sentence) == [isPrinted ? "worker 0 really had a straggler factor of \(real), not 4.0" : nil])
        let recorded = try #require(found[0].value as? Double)
        #expect(abs(recorded - real) < 1e-9)
    }

    @Test func `of several stragglers, the one that is furthest off is named`() {
        let found = figures(
            stalled(factor: 8, usual: 1e-5, took: 10e-5), undisturbed(1e-5), stalled(factor: 2, usual: 1e-5, took: 3e-5)
        )
        #expect(found.map(sentence) == ["worker 2 really had a straggler factor of 3.0, not 2.0"])
    }

    @Test func `without times of others, only long gradients give a factor`() throws {
        let long = figures(stalled(factor: 4, usual: 1e-5, took: 4e-5), undisturbed(nil))
        #expect(long.map(\.name) == ["stragglerFactor"])
        let factor = try #require(long[0].value as? Double)
        #expect(abs(factor - 4) < 1e-9)
        let short = figures(stalled(factor: 4, usual: 60e-9, took: 282e-9))
        #expect(short.map(\.name) == ["stragglerIsInexact"] && short[0].isRemark)
    }

    @Test func `padding gives the time that gradients really took`() {
        let kept = figures(
            padded: 20e-6, stalled(factor: 4, usual: 20e-6, took: 80e-6), stalled(factor: 1, usual: 20e-6, took: 20e-6))
        #expect(kept.map(sentence) == ["each gradient is padded to 20.0 us", nil])
        let missed = figures(padded: 20e-6, stalled(factor: 1, usual: 50e-6, took: 50e-6))
        #expect(missed.map(sentence) == ["a gradient took 50.0 us, not the 20.0 us of --compute"] && missed[0].isRemark)
        #expect(figures(undisturbed(1e-6), undisturbed(9e-6)).isEmpty)
    }
}
