/// The update counts of a window.
public struct WindowState: Sendable {
    /// Updates applied so far.
    public internal(set) var version: UInt64 = 0
    /// By rank: the number of its updates, and whether its program has ended.
    package var updates: [UInt64]
    var ended: [Bool]
    /// The running rank with the fewest updates, and on a tie the lowest one; nil if all ranks have ended.
    var slowest: Int?

    /// The number of updates that `rank` has made.
    public func updates(by rank: Int) -> UInt64 { updates[rank] }

    /// Whether the program of `rank` has ended, so that it makes no more updates.
    package func hasEnded(_ rank: Int) -> Bool { ended[rank] }

    /// The smallest number of updates that a running rank in `ranks` has made; `UInt64.max` if none of them is running.
    /// Bounded staleness limits how far a rank may be ahead of this number.
    package func fewestUpdates(by ranks: Range<Int>) -> UInt64 {
        guard let slowest else { return .max }
        // The fast path: waiting ranks ask for this again and again, usually for all ranks.
        if ranks.contains(slowest) { return updates[slowest] }
        var fewest = UInt64.max
        for rank in ranks where !ended[rank] { fewest = min(fewest, updates[rank]) }
        return fewest
    }
}

/// Keeps a `WindowState` up to date, in amortised constant time per update.
package struct TrackedState {
    package private(set) var state: WindowState
    /// The number of ranks that `state` knows to have ended.
    package private(set) var leavers = 0

    package init(updates: [UInt64]) {
        state = WindowState(updates: updates, ended: Array(repeating: false, count: updates.count))
        findSlowest()
    }

    mutating func setVersion(_ version: UInt64) { state.version = version }

    /// Counts an update, and finds the new slowest rank if necessary.
    ///
    /// Counts only rise. So it is enough to search the higher ranks for one that still has the old minimum. A full
    /// search is needed only when no running rank has that count any more.
    package mutating func countUpdate(by rank: Int) {
        let oldCount = state.updates[rank]
        state.updates[rank] = oldCount + 1
        guard rank == state.slowest else { return }
        state.slowest = (rank + 1..<state.updates.count).first { state.updates[$0] == oldCount && !state.ended[$0] }
        if state.slowest == nil { findSlowest() }
    }

    package mutating func noteLeavers(_ hasLeft: (_ rank: Int) -> Bool) {
        state.ended = state.ended.indices.map(hasLeft)
        leavers = state.ended.count { $0 }
        findSlowest()
    }

    private mutating func findSlowest() {
        state.slowest = state.updates.indices.lazy.filter { [state] in !state.ended[$0] }
            .min { [state] in state.updates[$0] < state.updates[$1] }
    }
}
