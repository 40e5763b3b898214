// Finds the evaluations between which a run reached a loss. Any thread may use these plain values.

/// The first evaluation that meets a target, and the one before it.
package struct Crossing: Sendable {
    /// Both are the same if the initial model meets the target.
    package let before, after: TrainingPoint

    /// Whether the evaluations are more than one update and 5 percent apart, so that `after` is only an upper bound.
    package var isBound: Bool { !isExact && Double(before.updates) + 1 < 0.95 * Double(after.updates) }
    private var isExact: Bool { Double(after.updates) <= Double(before.updates) + 1 }

    /// The earliest time at which the target can have been met.
    package var earliestSeconds: Double { isExact ? after.seconds : before.seconds }

    /// The time at which a straight line between the two has this loss.
    package func seconds(at loss: Double) -> Double {
        let share = (before.loss - loss) / (before.loss - after.loss)
        return share.isFinite && !isExact ? before.seconds + share * (after.seconds - before.seconds) : after.seconds
    }
}

extension RunRecord {
    /// The points and the probes, in order.
    package var evaluations: [TrainingPoint] {
        probes.map { ($0 + points).sorted { $0.updates < $1.updates } } ?? points
    }

    /// Nil if no evaluation is a target.
    package func crossing(where isTarget: (TrainingPoint) -> Bool) -> Crossing? {
        let all = evaluations
        return all.firstIndex(where: isTarget).map { Crossing(before: all[max(0, $0 - 1)], after: all[$0]) }
    }

    /// Where the run met its own target; nil if it did not.
    package var targetCrossing: Crossing? { updatesToTarget.flatMap { updates in crossing { $0.updates >= updates } } }
}
