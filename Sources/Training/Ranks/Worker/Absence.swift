// Remembers when a worker took no part in a run. Any thread may use these plain values.

/// The latest consecutive steps in which a worker computed nothing, because of a fault or because it was not drawn.
struct Absence: Sendable {
    private var first: UInt64 = 0
    /// The step after the last one.
    private var end: UInt64 = 0

    mutating func add(step t: UInt64) {
        if t > end { first = t }
        end = t + 1
    }

    /// The ranks of the workers whose models count after `steps` steps: those that took part in the last step or, if
    /// none did, in the latest step that had a worker.
    static func participants(_ absences: [Absence], after steps: UInt64) -> [Int] {
        let lengths = absences.map { $0.end < steps ? 0 : steps - min(steps, $0.first) }
        let shortest = lengths.min()
        return lengths.indices.filter { lengths[$0] == shortest }
    }
}
