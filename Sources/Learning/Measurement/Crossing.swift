// Finds the evaluations between which a run reached a loss.

/// The first evaluation that meets a target, and the one before it.
package struct Crossing: Sendable {
    /// The two evaluations. They are the same if the initial model already meets the target.
    package let before, after: TrainingPoint

    /// Whether `after` is only an upper bound on when the target was met. This is so if the two evaluations are far
    /// apart: by more than one update and more than 5 percent.
    package var isBound: Bool { !isExact && Double(before.updates) + 1 < 0.95 * Double(after.updates) }
    /// Whether at most one update separates the two evaluations, so that no model lies between them.
    private var isExact: Bool { Double(after.updates) <= Double(before.updates) + 1 }

    /// The earliest time at which the target can have been met.
    package var earliestSeconds: Double { isExact ? after.seconds : before.seconds }

    /// The time at which the run reached `loss`, interpolated linearly between the two evaluations.
    package func seconds(at loss: Double) -> Double {
        let share = (before.loss - loss) / (before.loss - after.loss)
        guard share.isFinite, !isExact else { return after.seconds }
        return before.seconds + share * (after.seconds - before.seconds)
    }
}

extension RunRecord {
    /// All evaluations of the run in order: the regular `points`, and the extra ones in `probes`.
    package var evaluations: [TrainingPoint] {
        guard let probes else { return points }
        return (probes + points).sorted { $0.updates < $1.updates }
    }

    /// Finds the first evaluation for which `isTarget` is true; nil if there is none.
    package func crossing(where isTarget: (TrainingPoint) -> Bool) -> Crossing? {
        let all = evaluations
        return all.firstIndex(where: isTarget).map { Crossing(before: all[max(0, $0 - 1)], after: all[$0]) }
    }

    /// Where the run met its own target; nil if it did not.
    package var targetCrossing: Crossing? { updatesToTarget.flatMap { updates in crossing { $0.updates >= updates } } }
}
