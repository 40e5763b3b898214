// Records what one worker does, on any clock. One thread uses a log at a time.

/// What a worker does. At each moment of a run it does exactly one of these.
package enum Activity: Int, CaseIterable, Sendable {
    /// The worker computes a gradient or a step.
    case computing
    /// The worker waits for another worker or for a lock.
    case waiting
    /// The worker sends, receives or merges vectors.
    case transfer

    package var name: String {
        switch self {
        case .computing: "computing"
        case .waiting: "waiting"
        case .transfer: "transfer"
        }
    }
}

/// The seconds that a worker has spent on each activity in the whole run, and its first changes of activity.
package struct ActivityLog: Sendable {
    package struct Change: Sendable {
        package let seconds: Double
        package let activity: Activity
    }

    /// The changes before `keptUntil`, in order of time. Consecutive entries differ in both time and activity.
    package private(set) var changes: [Change] = []
    /// From this time on, changes are no longer stored. They still count towards the totals.
    package var keptUntil = Double.infinity
    /// The current activity; nil until the log has begun.
    package private(set) var current: Activity?
    /// When the current activity began.
    package private(set) var since = 0.0
    /// The seconds of each activity before `since`, indexed by its raw value. The fourth lane is unused.
    private var totals = SIMD4<Double>.zero
    private let capacity: Int?

    /// A log with room for `capacity` changes, which never allocates again. With nil it grows until `keptUntil`.
    package init(capacity: Int?) {
        self.capacity = capacity
        // Touches the pages now. A page fault in the run would hold up all workers that wait for this one.
        changes = Array(repeating: Change(seconds: 0, activity: .computing), count: capacity ?? 0)
        changes.removeAll(keepingCapacity: true)
    }

    /// Begins the log, with the activity `computing`. Calls of `enter` before this have no effect.
    package mutating func begin(at seconds: Double) {
        current = .computing
        since = seconds
        storeChange(to: .computing)
    }

    /// Ends the current activity and begins `activity` at `seconds`. If `seconds` lies before the previous change, the
    /// time of the previous change is used instead.
    package mutating func enter(_ activity: Activity, at seconds: Double) {
        guard let ended = current, ended != activity else { return }
        let now = max(seconds, since)
        totals[ended.rawValue] += now - since
        current = activity
        since = now
        if now < keptUntil { storeChange(to: activity) }
    }

    /// Records a transfer that is requested at `seconds` and must wait for a port until `start`.
    package mutating func queue(at seconds: Double, until start: Double) {
        if start > seconds { enter(.waiting, at: seconds) }
        enter(.transfer, at: max(seconds, start))
    }

    /// The seconds spent on `activity`, if the current one lasts until `end`.
    package func seconds(of activity: Activity, until end: Double) -> Double {
        totals[activity.rawValue] + (activity == current ? max(0, end - since) : 0)
    }

    /// Stores a change at the time `since`. It replaces an activity that lasted no time. A full log stops storing.
    private mutating func storeChange(to activity: Activity) {
        if changes.last?.seconds == since { changes.removeLast() }
        if changes.last?.activity == activity { return }
        if changes.count == capacity {
            keptUntil = since
        } else {
            changes.append(Change(seconds: since, activity: activity))
        }
    }
}
