import Foundation
import Kernels
import Measurement
import Testing

@testable import Reporting

@Suite struct VerdictTests {
    private let known: RunRecord

    init() throws {
        known = try knownRun {
            $0.secondsToTarget = nil
            $0.updatesToTarget = nil
            $0.status = .completed
        }
    }

    private func verdict(_ losses: [[Double]], seconds: [[Double?]]? = nil, target: Double? = nil) throws -> RunVerdict
    {
        let all = losses.indices.map { place in
            let runs = losses[place].indices.map { seed in
                var run = known
                run.settings.seed = UInt64(seed)
                run.settings.targetLoss = target
                run.points[2].loss = losses[place][seed]
                run.secondsToTarget = seconds?[place][seed]
                run.updatesToTarget = run.secondsToTarget.map { UInt64(1_000 * $0) }
                return run
            }
            return (label: ["a", "b"][place], summary: RunSummary(ofAll: runs))
        }
        return try #require(RunVerdict(all))
    }

    /// The pilot has chosen the second step size. If the loss still falls, its fall so far counts, too.
    @Test(arguments: [(0.65, 0.59, "a"), (0.65, 0.3, nil), (0.8, 0.59, nil), (0.8, 0.61, "a")])
    func `a lead must exceed what the loser gains from a neighbouring step size`(
        smaller: Double, larger: Double, winner: String?
    )
        throws
    {
        var pilot = PilotResult()
        pilot.stepSize = 2
        pilot.trials = zip([1, 2, 4, 8], [smaller, 0.6, larger, 0.1]).map {
            PilotResult.Trial(stepSize: $0, heldOutLoss: $1)
        }
        let all = [("a", 0.4), ("b", 0.5)].map { label, loss in
            let runs = (0..<3).map { seed in
                var run = known
                run.settings.seed = UInt64(seed)
                run.points[2].loss = loss + 1e-4 * Double(seed)
                run.add(pilot.figure(repeatedBy: ""))
                return run
            }
            return (label: label, summary: RunSummary(ofAll: runs))
        }
        #expect(try #require(RunVerdict(all)).winner == winner)
    }

    @Test(arguments: [(0.0, 0...8), (5, 90...100)])
    func `of 100 verdicts, few follow noise and most follow a lead`(errors: Double, expected: ClosedRange<Int>) throws {
        var random = RandomStream(seed: 1, for: .madeUpData)
        func seeds(_ mean: Double) -> [Double] {
            (0..<3).map { _ in
                mean + 0.01 * sqrt(-2 * log(1 - .random(in: 0..<1, using: &random)))
                    * cos(.random(in: 0..<2 * .pi, using: &random))
            }
        }
        let winners = try (0..<100).compactMap { _ in
            try verdict([seeds(0.4 + errors * 0.01 * sqrt(2 / 3)), seeds(0.4)]).winner
        }
        #expect(expected.contains(winners.count) && (errors == 0 || !winners.contains("a")))
    }

    @Test(arguments: [
        ([[0.1], [0.5]], "one seed"), ([[0.1, 0.3], [0.2, 0.25]], "undecided against b"),
        ([[0.1, 0.3], [0.1, 0.300001]], "a tie with b"),
    ]) func `without a lead there is no winner, and only equal results tie`(losses: [[Double]], words: String) throws {
        let found = try verdict(losses)
        #expect(found.winner == nil && found.text.contains(words))
    }

    @Test func `interrupted runs are not blamed on their loss`() throws {
        var run = known
        run.status = .interrupted
        let all = ["a", "b"].map { (label: $0, summary: RunSummary(ofAll: [run])) }
        #expect(RunVerdict(all)?.text == "no winner, because runs were interrupted")
    }

    @Test func `a comparison that lacks some of its contestants has no winner`() throws {
        let all = [("a", 0.1), ("b", 0.9)].map { label, loss in
            let runs = (0..<3).map { seed in
                var run = known
                run.points[2].loss = loss + 0.001 * Double(seed)
                run.unfinished = "3 of 9 runs are missing"
                return run
            }
            return (label: label, summary: RunSummary(ofAll: runs))
        }
        let verdict = try #require(RunVerdict(all))
        #expect(verdict.winner == nil && verdict.text.hasSuffix("no winner, because runs were interrupted"))
    }

    @Test(arguments: [(0.00327, "0.00327"), (0.158, "0.158"), (0, "0.000")])
    func `a short time to the target keeps its digits`(seconds: Double, text: String) {
        var run = known
        run.secondsToTarget = seconds
        #expect(RunSummary(ofAll: [run]).text(of: .secondsToTarget) == text)
    }

    @Test func `a target ranks by time, and a missed seed cannot win`() throws {
        let losses = [[0.1, 0.1], [0.2, 0.2]]
        #expect(try verdict(losses, seconds: [[0.9, 0.91], [0.1, 0.11]]).winner == "b")
        #expect(try verdict(losses, seconds: [[0.9, 0.91], [0.1, nil]]).winner != "b")
    }

    @Test(arguments: [0.05, nil]) func `a target that all runs miss is named`(target: Double?) throws {
        let found = try verdict([[0.1, 0.1], [0.2, 0.2]], target: target)
        #expect(found.winner == "a" && found.text.hasSuffix("; no run reached the target") == (target != nil))
    }

    @Test func `a target that is met before the first update shows neither a winner nor a tie`() throws {
        let losses = [[0.1, 0.1], [0.2, 0.2]]
        let found = try verdict(losses, seconds: [[0, 0], [0, 0]])
        #expect(found.text == "no winner: the starting model already meets the target" && found.winner == nil)
        #expect(try verdict(losses, seconds: [[0.9, 0.91], [0, 0]]).winner == "b")
    }
}
