// Stores a vector as a list of its nonzeros. Only one thread at a time uses an instance.

internal import Glibc

/// A list that grows as needed, and keeps its memory when it is emptied. An entry takes `width` + 1 words: an index,
/// and the floats for the elements from that index on. `SparseEntries` is a view of such a list.
///
/// A run's memory check leaves this list out. It counts a dense gradient instead, which is larger and stays untouched.
@safe package final class SparseVector {
    /// The number of floats in an entry.
    package let width: Int
    /// The number of entries.
    @safe @exclusivity(unchecked) package internal(set) var count = 0
    @safe @exclusivity(unchecked) private var capacity = 0
    @exclusivity(unchecked) private(set) var words: UnsafeMutablePointer<UInt32>

    package init(width: Int) {
        self.width = width
        unsafe words = malloc(8).assumingMemoryBound(to: UInt32.self)  // a placeholder until the list grows
    }

    deinit { unsafe free(words) }

    /// Valid until the list changes.
    package var entries: SparseEntries { unsafe SparseEntries(words, count: count, width: width) }

    /// The floats of the first entry, to change them in place. One word lies between the floats of two entries.
    package var firstValues: UnsafeMutablePointer<Float> { unsafe UnsafeMutablePointer(mutating: entries.values(0)) }

    package func removeAll() { count = 0 }

    /// Empties the list, and gives it room for at least `entries`. It writes to that memory, so that the pages are
    /// mapped now, on the node of the calling thread.
    package func allocate(entries: Int) {
        removeAll()
        unsafe extend(by: entries).update(repeating: 0, count: entries * (width + 1))
        removeAll()
    }

    /// Appends `more` entries with arbitrary content, and returns the first word of these.
    @inline(__always) func extend(by more: Int) -> UnsafeMutablePointer<UInt32> {
        let first = count
        count = first &+ more
        if count > capacity { grow() }
        return unsafe words + first &* (width &+ 1)
    }

    @inline(never) private func grow() {
        capacity = count + count / 4
        guard let memory = unsafe realloc(words, 4 * capacity * (width + 1)) else {
            preconditionFailure("no memory for \(capacity) entries of a sparse vector")
        }
        unsafe words = memory.assumingMemoryBound(to: UInt32.self)
    }

    /// Appends the entries of another list of the same width.
    package func append(_ other: SparseEntries) {
        unsafe extend(by: other.count).update(from: other.words, count: other.count &* (width &+ 1))
    }

    /// Appends an entry for each float of `other`. This list must have the width 1.
    package func append(splitting other: SparseEntries) {
        for entry in unsafe 0..<other.count {
            unsafe append(other.values(entry), count: other.width, at: Int(other.index(entry)))
        }
    }

    /// Appends the `count` adjacent elements that begin at `index`. `count` must be a multiple of the width.
    package func append(_ values: UnsafePointer<Float>, count: Int, at index: Int) {
        let width = width
        var entry = unsafe extend(by: count / width)
        for first in stride(from: 0, to: count, by: width) {
            unsafe entry[0] = UInt32(truncatingIfNeeded: index &+ first)
            for k in 0..<width { unsafe entry[1 &+ k] = values[first &+ k].bitPattern }
            unsafe entry += width &+ 1
        }
    }

    /// Appends `count` entries, which the caller must write. This list must have the width 1.
    package func appendPairs(_ count: Int) -> UnsafeMutablePointer<Pair> {
        unsafe UnsafeMutableRawPointer(extend(by: count)).assumingMemoryBound(to: Pair.self)
    }

    package func removeLast(_ entries: Int) { count &-= entries }

    /// Appends the outer product of a sparse row and `width` factors. The entry of feature j has the index j * `width`.
    package func appendProducts(
        _ indices: UnsafePointer<UInt32>, _ values: UnsafePointer<Float>, count: Int,
        times factors: UnsafePointer<Float>
    ) {
        let width = width
        let entries = unsafe extend(by: count)
        if width == 1 {
            let factor = unsafe factors[0]
            let pairs = unsafe UnsafeMutableRawPointer(entries).assumingMemoryBound(to: Pair.self)
            for i in 0..<count { unsafe pairs[i] = Pair(index: indices[i], value: factor * values[i]) }
            return
        }
        // An entry is its index, followed by `width` floats.
        let stride = width &+ 1
        for i in 0..<count { unsafe entries[i &* stride] = indices[i] &* UInt32(truncatingIfNeeded: width) }
        let products: Matrix = unsafe (UnsafeMutableRawPointer(entries + 1).assumingMemoryBound(to: Float.self), stride)
        @inline(always) func multiply(_ strip: Strip) {
            let ownFactors = unsafe strip.load(factors)
            for i in 0..<count { unsafe strip.store(ownFactors.times(values[i]), row(i, of: products)) }
        }
        Strip.forEach(of: width, multiply)
    }

    /// Multiplies all floats by `factor`.
    package func scale(by factor: Float) {
        let entries = unsafe entries
        for entry in 0..<count {
            let values = unsafe UnsafeMutablePointer(mutating: entries.values(entry))
            if width == 1 { unsafe values[0] *= factor } else { unsafe Kernels.scale(values, by: factor, count: width) }
        }
    }

    // MARK: As a journal of changes

    /// x += factor * `step`. Appends the values that x had before, so that `undo` can restore them.
    package func record(adding step: SparseEntries, to x: UnsafeMutablePointer<Float>, scaledBy factor: Float) {
        if width == 1 { return unsafe recordFloats(adding: step, to: x, scaledBy: factor) }
        let first = count
        unsafe append(step)
        let width = width
        // The copy of `step` has the right indices. The loop overwrites its floats with the old values of x.
        var journal = unsafe words + first &* (width &+ 1)
        var floatsLeftInEntry = 0
        unsafe step.forEachElement(in: x) { element, value in
            // Skip the index at the start of an entry.
            if floatsLeftInEntry == 0 {
                unsafe journal = unsafe journal + 1
                floatsLeftInEntry = width
            }
            unsafe journal.pointee = element.pointee.bitPattern
            unsafe journal = unsafe journal + 1
            floatsLeftInEntry = floatsLeftInEntry &- 1
            unsafe element.pointee.addProduct(factor, value)
        }
    }

    /// `record` for the width 1. It needs no prefetch: the gradient of `step` has just read the same elements.
    private func recordFloats(adding step: SparseEntries, to x: UnsafeMutablePointer<Float>, scaledBy factor: Float) {
        let journal = unsafe appendPairs(step.count)
        let pairs = unsafe step.pairs
        for i in unsafe 0..<step.count {
            let pair = unsafe pairs[i]
            let old = unsafe x[Int(pair.index)]
            unsafe journal[i] = Pair(index: pair.index, value: old)
            unsafe x[Int(pair.index)] = old.addingProduct(factor, pair.value)
        }
    }

    /// Like `appendProducts` followed by `record`, without the list in between. This journal must have the width 1.
    package func record(
        addingRow indices: UnsafePointer<UInt32>, _ values: UnsafePointer<Float>, count: Int, times rowFactor: Float,
        to x: UnsafeMutablePointer<Float>, scaledBy factor: Float
    ) {
        let journal = unsafe appendPairs(count)
        for i in 0..<count {
            let index = unsafe indices[i]
            let old = unsafe x[Int(index)]
            unsafe journal[i] = Pair(index: index, value: old)
            unsafe x[Int(index)] = old.addingProduct(factor, rowFactor * values[i])
        }
    }

    /// Gives x the bits that it had before the first `record`. The list then holds the changes that were undone.
    package func undo(in x: UnsafeMutablePointer<Float>) {
        let entries = unsafe entries
        @inline(__always) func undo(width: Int) {
            let journal = unsafe SparseEntries(entries.words, count: entries.count, width: width)
            for entry in unsafe (0..<journal.count).reversed() {
                if unsafe entry >= SparseEntries.ahead {
                    unsafe prefetchWeight(x, journal.index(entry &- SparseEntries.ahead))
                }
                let elements = unsafe x + Int(journal.index(entry))
                let old = unsafe UnsafeMutablePointer(mutating: journal.values(entry))
                for k in 0..<width { unsafe (elements[k], old[k]) = unsafe (old[k], elements[k] - old[k]) }
            }
        }
        // The width 1 gets its own inlined copy, in which the width is a constant.
        if width == 1 { undo(width: 1) } else { undo(width: width) }
    }
}

/// An entry of width 1.
@usableFromInline package struct Pair {
    @usableFromInline package var index: UInt32
    @usableFromInline package var value: Float

    @inlinable package init(index: UInt32, value: Float) {
        self.index = index
        self.value = value
    }
}
