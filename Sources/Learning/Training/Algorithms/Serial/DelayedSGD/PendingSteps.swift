// Keeps track of the delayed steps that are not applied yet. One thread uses this code.

/// A ring of slots, one for each step whose rows are chosen. Each version of the model has a linked list of the steps
/// that read it, so that their gradients can be computed while the model has this version.
struct PendingSteps {
    private struct Slot {
        var delay = 0
        /// The first step that reads the model as it is before this step; -1 if there is none.
        var firstReader = -1
        /// The next step that reads the same version of the model as this step; -1 if there is none.
        var nextReader = -1
    }

    private var slots: [Slot]
    /// The slot of the step that is applied next.
    private(set) var now = 0
    /// The slot of the step that is added next.
    private(set) var last = 0

    /// `count` must exceed the longest delay.
    init(count: Int) { slots = Array(repeating: Slot(), count: count) }

    /// The delay of the step that is applied next, and the slot of the version that it has read. A version shares
    /// its slot with the step that is applied to it.
    var delay: Int { slots[now].delay }
    var read: Int { slot(now, minus: delay) }

    /// Appends a step, which reads the model as it was `delay` steps earlier.
    @inline(__always) mutating func add(delay: Int) {
        let read = slot(last, minus: delay)
        slots[last].delay = delay
        slots[last].nextReader = slots[read].firstReader
        slots[read].firstReader = last
        last = slot(after: last)
    }

    /// Removes one step from the readers of the current version, and returns its slot; nil if none is left.
    @inline(__always) mutating func takeReader() -> Int? {
        let reader = slots[now].firstReader
        if reader < 0 { return nil }
        slots[now].firstReader = slots[reader].nextReader
        return reader
    }

    @inline(__always) mutating func advance() { now = slot(after: now) }

    private func slot(after slot: Int) -> Int { slot + 1 == slots.count ? 0 : slot + 1 }
    private func slot(_ slot: Int, minus delay: Int) -> Int { slot - delay + (slot < delay ? slots.count : 0) }
}
