// Finds the constant delay at which plain SGD needs twice the rows. One thread uses this code.

import Glibc
import Reporting
import Training

/// Makes complete runs of twice the rows that one worker needs, with growing delays, until they miss the goal.
final class ToleranceSearch {
    private static let repeats = 1...4

    private let single: Contestant
    private let goal: Goal
    private let rows: Double
    private let limits: SearchLimits
    private var step: Double
    private var tuned: [UInt64: (runs: CompleteRuns, step: Double)] = [:]

    /// `arrival` is what `single` needs without delays.
    init(of single: Contestant, _ arrival: RowsToTarget, for goal: Goal, _ limits: SearchLimits) {
        self.single = single
        self.goal = goal
        self.limits = limits
        rows = 2 * arrival.meanRows
        step = arrival.stepSize
    }

    /// Nil if the time runs out, or if the runs are too short for any delay.
    func result() throws -> ToleratedDelay? {
        // With a longer delay, much of the run would not see it.
        let longest = min(single.longestDelay, UInt64(rows / single.fewestRows / 2))
        guard longest >= 2 else { return nil }
        do {
            // Long runs tolerate long delays, so they begin higher.
            var tau = min(longest < 1 << 14 ? 16 : 64, longest / 2)
            while 8 * tau <= longest, try gap(at: 4 * tau, of: 0...0) <= 0 { tau *= 4 }
            while tau > 1, try gap(at: tau, of: Self.repeats) > 0 { tau /= 2 }
            while 2 * tau <= longest, try gap(at: 2 * tau, of: Self.repeats) <= 0 { tau *= 2 }
            guard 2 * tau <= longest else { return ToleratedDelay(tau: Double(tau), isLowerBound: true) }
            let below = try gap(at: tau, of: Self.repeats)
            let share = try below / (below - gap(at: 2 * tau, of: Self.repeats))
            return ToleratedDelay(tau: Double(tau) * exp2(below < 0 ? share : 0), isLowerBound: false)
        } catch is SearchLimits.OutOfTime { return nil }
    }

    /// The mean gap to the goal of these repeats, at the best step size for the delay.
    private func gap(at tau: UInt64, of numbers: ClosedRange<Int>) throws -> Double {
        let runs = tuned[tau]?.runs ?? CompleteRuns(single.replaying([[tau, 1]]), limits)
        step = try tuned[tau]?.step ?? runs.bestStep(rows: rows, from: step, by: goal.judge).step
        tuned[tau] = (runs, step)
        let ends = try runs.ends(of: numbers.map { .init(rows: rows, step: step, number: $0) }, by: goal.judge)
        return ends.reduce(0) { $0 + goal.gap(of: min($1.loss, goal.start)) } / Double(ends.count)
    }
}
