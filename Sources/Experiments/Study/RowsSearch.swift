// Finds how many rows a contestant needs to reach a loss. One thread uses this code.

import Glibc
import Reporting
import Training

/// The loss that a race is to reach.
struct Goal: Sendable {
    let judge: Judge
    let loss: Double
    /// The loss of a model that has learnt nothing.
    let start: Double

    /// The logarithm of the distance to a loss slightly below the best, which is 0 at the goal. This distance falls
    /// about like a power of the rows, so interpolations use it.
    func gap(of found: Double) -> Double { log(max(0.1, 1 + (found - loss) / (0.07 * (start - loss)))) }
}

/// Makes complete runs of doubling length, each at its best step size, and interpolates between the two that enclose
/// the goal. Evaluations within one long run would hide most of the harm of delays.
final class RowsSearch {
    /// A search makes 8 repeats, or 4 if the runs of one worker have more rows than this.
    private static let manyRows = 100_000.0

    private let runs: CompleteRuns
    private let goal: Goal
    /// Rung k has 2^k epochs.
    private let rungs: ClosedRange<Int>
    /// The best step size of each rung so far.
    private var steps: [Int: Double] = [:]
    private var latestStep: Double
    /// The most rows that the tuning runs have found too few.
    private var tooFewRows: Double?
    private(set) var ranOutOfTime = false

    /// The search begins with `step`, and tries at most about `mostRows`.
    init(_ runs: CompleteRuns, for goal: Goal, step: Double, mostRows: Double) {
        let epoch = Double(runs.contestant.problem.rowCount)
        let lowest = Int(log2(runs.contestant.fewestRows / epoch).rounded(.up))
        self.runs = runs
        self.goal = goal
        rungs = lowest...max(lowest, Int(log2(mostRows / epoch).rounded(.up)))
        latestStep = step
    }

    /// Searches from about `rows` on. The result is a lower bound if the longest runs miss the goal, or if the time
    /// runs out. Nil if it ran out before anything was known. By default, the number of `repeats` follows from the work.
    func result(near rows: Double, repeats: Int? = nil) throws -> RowsToTarget? {
        var found: [(rows: Double, isBound: Bool)] = []
        var step = latestStep
        do {
            if let rung = try firstRungAtGoal(near: rows) {
                step = steps[rung] ?? step
                let count = repeats ?? (self.rows(at: rung) > Self.manyRows ? 4 : 8)
                for first in stride(from: 1, through: count, by: max(2, runs.width)) {
                    let numbers = Array(first...min(count, first + max(2, runs.width) - 1))
                    for known in [rung, rung - 1] where rungs.contains(known) { _ = try ends(at: known, of: numbers) }
                    found += try numbers.map { try self.rows(of: $0, near: rung) }
                }
            }
        } catch is SearchLimits.OutOfTime {
            // Keep the repeats that are complete.
            ranOutOfTime = true
        }
        if found.isEmpty, let tooFewRows { found = [(tooFewRows, true)] }
        if found.isEmpty { return nil }
        return RowsToTarget(
            rows: found.map(\.rows), isLowerBound: found.contains(where: \.isBound),
            isReplayed: runs.contestant.isReplay, stepSize: step)
    }

    private func rows(at rung: Int) -> Double { Double(runs.contestant.problem.rowCount) * exp2(Double(rung)) }

    /// Tunes the step size of a rung, and returns the end of its best run.
    private func tune(_ rung: Int) throws -> CompleteRuns.End {
        let best = try runs.bestStep(rows: rows(at: rung), from: steps[rung] ?? latestStep, by: goal.judge)
        steps[rung] = best.step
        latestStep = best.step
        return best.end
    }

    private func ends(at rung: Int, of numbers: [Int]) throws -> [CompleteRuns.End] {
        if steps[rung] == nil && !runs.contestant.hasGivenStep { _ = try tune(rung) }
        let step = steps[rung] ?? runs.contestant.firstStep
        return try runs.ends(of: numbers.map { .init(rows: rows(at: rung), step: step, number: $0) }, by: goal.judge)
    }

    /// Whether a longer run than this one may still reach the goal. It cannot if a long run has learnt nothing.
    private func mayLengthen(_ rung: Int, _ end: CompleteRuns.End) -> Bool {
        rung < rungs.upperBound && (end.loss < goal.start || end.rows < runs.contestant.plannedRows)
    }

    private func firstRungAtGoal(near rows: Double) throws -> Int? {
        let wanted = Int(log2(rows / self.rows(at: 0)).rounded(.up))
        var rung = min(rungs.upperBound, max(rungs.lowerBound, wanted))
        while case let end = try tune(rung), end.loss > goal.loss {
            tooFewRows = end.rows
            guard mayLengthen(rung, end) else { return nil }
            rung += 1
        }
        while rung > rungs.lowerBound, try tune(rung - 1).loss <= goal.loss { rung -= 1 }
        return rung
    }

    /// The rows that one repeat needs.
    private func rows(of number: Int, near start: Int) throws -> (rows: Double, isBound: Bool) {
        func end(_ rung: Int) throws -> CompleteRuns.End { try ends(at: rung, of: [number])[0] }
        var rung = start
        while case let last = try end(rung), last.loss > goal.loss {
            guard mayLengthen(rung, last) else { return (last.rows, true) }
            rung += 1
        }
        while rung > rungs.lowerBound, try end(rung - 1).loss <= goal.loss { rung -= 1 }
        let after = try end(rung)
        guard rung > rungs.lowerBound, case let before = try end(rung - 1), before.loss.isFinite else {
            return (after.rows, false)
        }
        let share = goal.gap(of: before.loss) / (goal.gap(of: before.loss) - goal.gap(of: after.loss))
        return (before.rows * pow(after.rows / before.rows, share.isFinite ? share : 1), false)
    }
}
