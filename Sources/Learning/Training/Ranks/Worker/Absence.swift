// Remembers when a worker took no part in a run.

/// The latest span of steps in which a worker was inactive, because a fault stopped it or because it was not sampled.
struct Absence: Sendable {
    private var start: UInt64 = 0
    /// The first step after that span.
    private var end: UInt64 = 0

    mutating func add(step t: UInt64) {
        if t > end { start = t }
        end = t + 1
    }

    /// The ranks of the workers whose models are included in an evaluation after `steps` steps. These are the workers
    /// that took part in the last step. If none did, the latest step that had any worker is used instead.
    static func participants(_ absences: [Absence], after steps: UInt64) -> [Int] {
        // An absence that ended before the last step counts as 0.
        let stepsAbsent = absences.map { $0.end < steps ? 0 : steps - min(steps, $0.start) }
        let fewest = stepsAbsent.min()
        return stepsAbsent.indices.filter { stepsAbsent[$0] == fewest }
    }
}
