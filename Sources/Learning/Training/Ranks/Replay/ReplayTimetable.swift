// Sorts a recorded order by workers and segments. All ranks of a replay read it.

/// The recorded order of updates, indexed for the ranks of a replay.
final class ReplayTimetable: Sendable {
    /// One entry for each gradient. An update may take several, so `updateCount` can be smaller than their number.
    let updates: [RecordedOrder.Update]
    let updateCount: UInt64
    /// The update counts at which the recorded run was evaluated, which end the replay's segments. Empty unless the
    /// replay is evaluated equally often.
    let ends: [UInt64]
    /// For each worker, the indices of its gradients in `updates`.
    let places: [[Int]]

    init(_ order: RecordedOrder, for run: RunPlan) {
        updates = order.updates
        updateCount = order.updateCount
        ends = order.evaluations(of: run.options)
        var places = [[Int]](repeating: [], count: run.workers)
        for (place, update) in order.updates.enumerated() { places[Int(update.worker)].append(place) }
        self.places = places
    }
}
