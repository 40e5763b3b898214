// Builds and searches arrays on all cores.

public import Platform
public import Synchronization

// `Blocks` cuts a loop over `0..<count` into blocks of `length` indices, and runs them on all cores. These helpers
// are inlinable, so that the compiler can inline the closures of other modules into the loops.
extension Blocks {
    /// A block length for loops that take 10 nanoseconds or more for each element, such as searches in a hash table.
    package static let shortLength = 1 << 12

    /// The block length for rows of `width` elements each.
    package static func length(forRowsOf width: Int) -> Int { max(1, usualLength / max(1, width)) }

    /// The array of `element(0)` to `element(count - 1)`.
    @inlinable @inline(__always) package static func elements<Element>(
        of count: Int, length: Int = usualLength, _ element: (Int) -> Element
    ) -> [Element] {
        unsafe array(of: count, length: length) { block, start in
            for k in block { unsafe (start + k).initialize(to: element(k)) }
        }
    }

    /// Counts the indices below `count` that satisfy the predicate.
    @inlinable @inline(__always) package static func matches(
        of count: Int, length: Int = usualLength, where isChosen: (Int) -> Bool
    ) -> Int {
        sum(of: count, length: length) { $0.count(where: isChosen) }
    }

    /// The first index below `count` that satisfies the predicate.
    @inlinable @inline(__always) package static func firstIndex(
        of count: Int, length: Int = usualLength, where isChosen: (Int) -> Bool
    ) -> Int? {
        map(of: count, length: length) { $0.first(where: isChosen) }.compactMap(\.self).first
    }

    /// All indices below `count` that satisfy the predicate, in ascending order.
    @inlinable @inline(__always) package static func indices(
        of count: Int, length: Int = usualLength, where isChosen: (Int) -> Bool
    ) -> [Int] {
        concatenated(map(of: count, length: length) { $0.filter(isChosen) })
    }

    /// The elements of all parts, in order.
    @inlinable package static func concatenated<Element>(_ parts: [[Element]]) -> [Element] {
        if parts.count == 1 { return parts[0] }
        let places = consecutiveRanges(parts.map(\.count))
        return unsafe [Element](uninitialised: places.last?.upperBound ?? 0) { buffer, initialised in
            let all = unsafe buffer
            forEach(in: places) { k in _ = unsafe all[places[k]].initialize(fromContentsOf: parts[k]) }
            initialised = places.last?.upperBound ?? 0
        }
    }

    /// Calls `body` with the index of each range, in parallel. Several short ranges form one task.
    @usableFromInline package static func forEach(in ranges: [Range<Int>], _ body: (Int) -> Void) {
        let elements = ranges.reduce(0) { $0 + $1.count }
        forEach(of: ranges.count, length: length(forRowsOf: elements / max(1, ranges.count))) { $0.forEach(body) }
    }
}

/// Consecutive ranges with these lengths, starting at 0.
@usableFromInline package func consecutiveRanges(_ lengths: [Int]) -> [Range<Int>] {
    var end = 0
    return lengths.map { length in
        end += length
        return end - length..<end
    }
}

extension UnsafeMutablePointer where Pointee: AtomicRepresentable & FixedWidthInteger {
    /// The same pointer, cast for atomic access by several threads.
    @inlinable @inline(__always) package var atomic: UnsafeMutablePointer<Atomic<Pointee>> {
        unsafe UnsafeMutableRawPointer(self).assumingMemoryBound(to: Atomic<Pointee>.self)
    }
}
