package import Platform

/// Records the updates that one worker makes to one window (a server's part of the model), with their staleness. It
/// covers one segment, the training between two possible evaluations. A window's version is its number of updates.
///
/// Each update takes 8 bytes, in memory that no other worker touches.
@usableFromInline @safe package final class UpdateTrace: @unchecked Sendable {
    // Sendable: one worker writes while it runs, and the coordinator uses the trace only while all workers pause.

    /// One update.
    package struct Entry: Sendable {
        /// t, the number of earlier updates of the window, counted from the start of the segment.
        let t: UInt32
        /// The staleness tau = t - D(t).
        let tau: UInt32
    }

    private let buffer: PageBuffer<UInt64>
    /// The count of entries, followed by the entries themselves. The count is stored here and not in a property, which
    /// would need an exclusivity check on every append.
    @usableFromInline let cells: UnsafeMutablePointer<UInt64>
    @usableFromInline let capacity: UInt64

    /// Room for `capacity` updates. Only used entries take memory.
    package init(capacity: Int) throws(InputError) {
        self.capacity = UInt64(capacity)
        // The entries are not added to the memory count here, because most of the capacity stays unused. The run counts
        // the memory of all its traces together.
        buffer = try PageBuffer(count: capacity + 1, touching: 1)
        unsafe cells = buffer.pointer
    }

    /// The window's version at the start of the segment.
    package private(set) var start: UInt64 = 0

    /// The version that the worker read first. It is only set for a worker that reads again right after each of its
    /// updates. Nil for other workers, and before the first read.
    ///
    /// It must be set before the first update.
    package var firstRead: UInt64?

    /// Records the update of version `t`, counted from the start of the run. If the trace is full, it only counts the
    /// update. An entry has the lowest 32 bits of t in its upper half, and tau, at most 2^32 - 1, in its lower half.
    @inlinable package func append(t: UInt64, tau: UInt64) {
        // If the count exceeds the capacity, updates are missing.
        let count = unsafe cells[0] &+ 1
        unsafe cells[0] = count
        if count <= capacity { unsafe cells[Int(count)] = t &<< 32 | min(tau, UInt64(UInt32.max)) }
    }

    /// Removes all entries, to send them to another process. Returns the number of updates, followed by the entries.
    package func drain() -> [UInt64] {
        defer { unsafe cells[0] = 0 }
        return unsafe Array(UnsafeBufferPointer(start: cells, count: count + 1))
    }

    /// Records the updates that `drain` has returned.
    package func append(drained words: [UInt64]) {
        for word in words.dropFirst() { append(t: word >> 32, tau: word & 0xFFFF_FFFF) }
        let updatesWithoutEntry = words[0] - UInt64(words.count - 1)
        unsafe cells[0] += updatesWithoutEntry
    }

    package var count: Int { unsafe Int(min(cells[0], capacity)) }
    /// Whether the trace has all updates of the segment.
    package var isComplete: Bool { unsafe cells[0] <= capacity }

    package subscript(index: Int) -> Entry {
        precondition(index >= 0 && index < count, "update \(index) of \(count)")
        let word = unsafe all.entries[index]
        return Entry(t: UInt32(all.relativeVersion(of: word)), tau: UInt32(truncatingIfNeeded: word))
    }

    private var all: TracePart { unsafe TracePart(start: start, entries: .init(start: cells + 1, count: count)) }

    /// The entries from index `first` on, up to version `end`, which is counted from the start of the segment.
    func part(from first: Int, before end: Int) -> TracePart {
        unsafe TracePart(
            start: start, entries: .init(rebasing: all.entries[first..<max(first, all.count(before: end))]))
    }

    /// Begins the next segment at version `start`, and removes the entries of earlier versions. Gradients that were
    /// already collected for the first update of the new segment remain.
    package func begin(at start: UInt64) {
        let first = count > 0 ? all.count(before: Int(start - self.start)) : 0
        let keptCount = count - first
        for index in 0..<keptCount { unsafe cells[1 + index] = cells[1 + first + index] }
        self.start = start
        unsafe cells[0] = UInt64(keptCount)
    }
}

/// Consecutive entries in memory, each with t in the upper and tau in the lower 32 bits. Valid until the trace is
/// written again.
@safe struct TracePart {
    /// The version at the start of the segment, from which relative versions are counted.
    let start: UInt64
    let entries: UnsafeBufferPointer<UInt64>

    var count: Int { unsafe entries.count }

    /// t of an entry, counted from the start of the segment.
    func relativeVersion(of entry: UInt64) -> Int { Int(UInt32(truncatingIfNeeded: (entry >> 32) &- start)) }

    /// t of the entry at `index`, counted from the start of the segment.
    func relativeVersion(at index: Int) -> Int { unsafe relativeVersion(of: entries[index]) }

    /// The number of entries whose relative version is below `end`.
    func count(before end: Int) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if unsafe relativeVersion(of: entries[middle]) < end { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// Counts the consecutive entries, starting at `first` >= 1, whose reads came right after the previous entry's
    /// update. For such an entry, t - tau is the previous t plus 1.
    func countWithoutReadGap(from first: Int) -> Int {
        precondition(first >= 1 && first <= count, "entry \(first) of \(count)")
        guard let entries = unsafe entries.baseAddress else { return 0 }
        /// 0 if the read of the entry at `index` began right after the update of the entry before it.
        func readGap(_ index: Int) -> UInt32 {
            let entry = unsafe entries[index]
            let previous = unsafe entries[index &- 1]
            // Only the lower 32 bits of the result count, so subtracting the whole entry subtracts its tau.
            let readVersion = (entry &>> 32) &- entry
            return UInt32(truncatingIfNeeded: readVersion &- (previous &>> 32) &- 1)
        }
        var next = first
        let block = 16
        while next + block <= count {
            // Checking a block without branches handles several entries at once.
            var gaps: UInt32 = 0
            for index in next..<next &+ block { gaps |= readGap(index) }
            if gaps != 0 { break }
            next += block
        }
        while next < count, readGap(next) == 0 { next += 1 }
        return next - first
    }
}
