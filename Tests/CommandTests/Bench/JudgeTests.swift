import Foundation
import Kernels
import Measurement
import Testing

@testable import Benchmarks

/// The judge of times, on times whose true ratio is known.
struct JudgeTests {
    /// Times with log-normal noise, of which one in twenty is disturbed by a factor of 1.5 to 4.
    private func times(_ truth: Double, rounds: Int, noise: Double, _ stream: inout RandomStream) -> [Double] {
        (0..<rounds).map { _ in
            let disturbance = stream.nextUnitDouble() < 0.05 ? 1.5 + 2.5 * stream.nextUnitDouble() : 1
            return truth * exp(noise * stream.nextNormal()) * disturbance
        }
    }

    private func verdicts(_ truth: Double, rounds: Int, noise: Double, trials: Int) -> [TimeRatio.Verdict] {
        var stream = RandomStream(seed: UInt64(1_000 * truth + 100 * noise) + 100_000 * UInt64(rounds))
        return (0..<trials).map { _ in
            let reference = times(1, rounds: rounds, noise: noise, &stream)
            return TimeRatio(times(truth, rounds: rounds, noise: noise, &stream), over: reference).verdict()
        }
    }

    @Test(arguments: 1...20) func `at most one answer in 100 is false, and no large ratio is equal`(rounds: Int) {
        var wrong = 0
        var all = 0
        for truth in [1, 1.1, 1.21, 1.5, 2, 3, 4, 6] {
            for noise in [0.02, 0.1, 0.2] {
                let found = verdicts(truth, rounds: rounds, noise: noise, trials: 100)
                let right: TimeRatio.Verdict = truth == 1 ? .equal : .slower
                wrong += found.count { $0 != right && $0 != .undecided }
                all += found.count
                #expect(truth < 1.2 || !found.contains(.equal))
            }
        }
        #expect(all == 2_400 && wrong <= 24)
    }

    @Test func `enough rounds decide`() {
        #expect(verdicts(1, rounds: 20, noise: 0.02, trials: 300).count { $0 == .equal } >= 270)
        #expect(verdicts(2, rounds: 5, noise: 0.05, trials: 300).count { $0 == .slower } >= 255)
    }

    @Test func `two rounds name a lead of 2, and only the measured share of a time has noise`() {
        #expect(TimeRatio([2, 2.2], over: [1, 1]).verdict() == .slower)
        #expect(TimeRatio([59.6], over: [48.2]).verdict() == .undecided)
        #expect(TimeRatio([59.6], over: [48.2], measuredShare: 0.01).verdict() == .slower)
        #expect(TimeRatio([1.04], over: [1], measuredShare: 0).verdict() == .equal)
        #expect(TimeRatio([1], over: [1.06], measuredShare: 0).verdict() == .faster)
    }

    private func entry(_ name: String, _ bytes: Int, _ rounds: Double...) -> Contest.Entry {
        Contest.Entry(name: name, bytes: bytes, roundSeconds: rounds)
    }

    @Test func `the answer has a line for each range of sizes`() {
        let contest = Contest([
            entry("a", 4, 1, 1, 1, 1, 1), entry("b", 4, 2, 2, 2, 2, 2),
            // The machine's speed changes, but the ratio stays.
            entry("a", 16, 1, 5, 1, 9, 1), entry("b", 16, 3, 15, 3, 27, 3),
            entry("a", 64, 1, 2, 1, 2, 1), entry("b", 64, 2, 1, 2, 1, 1.5),
            entry("a", 256, 8, 8, 8, 8, 8), entry("b", 256, 8.1, 8.1, 8.1, 8.1, 8.1), nil,
        ])
        #expect(
            contest.lines == [
                "fastest for 4 B to 16 B: a, by a factor of 2.0 to 3.0 (interval 1.9 to 3.1)",
                "undecided for 64 B: a and b", "tie for 256 B: a and b, within 5%",
            ])
        #expect(contest.undecided == [4, 5] && contest.standings[8] == nil)
        #expect(Contest([entry("a", 4, 1)]).lines == [])
    }

    @Test func `the factor is that of the table, which never contradicts a tie`() {
        let other = Contest.Entry(name: "b", bytes: 4, roundSeconds: [1, 1, 1, 1, 1], seconds: 3.6)
        let standing = Contest([entry("a", 4, 1, 1, 1, 1, 1), other]).standings[1]
        #expect(standing?.place == .undecided && standing?.ratio.value == 3.6)
    }
}
