// Builds, searches and compacts arrays on all cores. Any thread may use this code.

package import Platform
internal import Synchronization

// These helpers are in the same module as their callers, so that the compiler can inline the closures into the loops.
extension Blocks {
    /// A block length for loops that take 10 nanoseconds or more for each element, such as searches in a hash table.
    static let shortLength = 1 << 12

    /// The block length for rows of `width` elements each.
    static func length(forRowsOf width: Int) -> Int { max(1, usualLength / max(1, width)) }

    /// The array of `element(0)` to `element(count - 1)`.
    @inline(__always) package static func elements<Element>(
        of count: Int, length: Int = usualLength, _ element: (Int) -> Element
    ) -> [Element] {
        unsafe array(of: count, length: length) { block, start in
            for k in block { unsafe (start + k).initialize(to: element(k)) }
        }
    }

    /// Counts the indices below `count` that satisfy the predicate.
    @inline(__always) static func matches(
        of count: Int, length: Int = usualLength, where isChosen: (Int) -> Bool
    ) -> Int {
        sum(of: count, length: length) { $0.count(where: isChosen) }
    }

    /// The first index below `count` that satisfies the predicate.
    @inline(__always) static func firstIndex(
        of count: Int, length: Int = usualLength, where isChosen: (Int) -> Bool
    ) -> Int? {
        map(of: count, length: length) { $0.first(where: isChosen) }.compactMap(\.self).first
    }

    /// All indices below `count` that satisfy the predicate, in ascending order.
    @inline(__always) static func indices(
        of count: Int, length: Int = usualLength, where isChosen: (Int) -> Bool
    ) -> [Int] {
        concatenated(map(of: count, length: length) { $0.filter(isChosen) })
    }

    /// The elements of all parts, in order.
    static func concatenated<Element>(_ parts: [[Element]]) -> [Element] {
        if parts.count == 1 { return parts[0] }
        let places = consecutiveRanges(parts.map(\.count))
        return unsafe [Element](unsafeUninitializedCapacity: places.last?.upperBound ?? 0) { buffer, initialised in
            let all = unsafe buffer
            forEach(in: places) { k in _ = unsafe all[places[k]].initialize(fromContentsOf: parts[k]) }
            initialised = places.last?.upperBound ?? 0
        }
    }

    /// Calls `body` with the index of each range, in parallel. Several short ranges form one task.
    static func forEach(in ranges: [Range<Int>], _ body: (Int) -> Void) {
        let elements = ranges.reduce(0) { $0 + $1.count }
        forEach(of: ranges.count, length: length(forRowsOf: elements / max(1, ranges.count))) { $0.forEach(body) }
    }

    /// Removes the gaps between ascending `ranges`, by moving their elements down towards `start`. Returns the new
    /// ranges.
    ///
    /// Threads move ranges in parallel, so one thread could overwrite the end of the previous range before it has been
    /// moved. These ends are therefore saved first, in about `spareBytes` of memory.
    @discardableResult static func closeGaps<Element: BitwiseCopyable>(
        between ranges: [Range<Int>], in start: UnsafeMutablePointer<Element>, spareBytes: Int = 4 << 20
    ) -> [Range<Int>] {
        let places = consecutiveRanges(ranges.map(\.count))
        var round: [(from: Range<Int>, shift: Int)] = []
        var spare = 0
        for (range, place) in zip(ranges, places) where range != place {
            let shift = range.lowerBound - place.lowerBound
            for first in stride(from: range.lowerBound, to: range.upperBound, by: usualLength) {
                let piece = first..<min(range.upperBound, first + usualLength)
                round.append((piece, shift))
                spare += min(shift, piece.count) * MemoryLayout<Element>.stride
                if spare < spareBytes { continue }
                unsafe moveDown(round, in: start)
                round = []
                spare = 0
            }
        }
        unsafe moveDown(round, in: start)
        return places
    }

    private static func moveDown<Element: BitwiseCopyable>(
        _ pieces: [(from: Range<Int>, shift: Int)], in start: UnsafeMutablePointer<Element>
    ) {
        let tails = pieces.map { $0.from.suffix($0.shift) }
        let places = consecutiveRanges(tails.map(\.count))
        let copies = UnsafeMutablePointer<Element>.allocate(capacity: places.last?.upperBound ?? 0)
        defer { unsafe copies.deallocate() }
        forEach(in: tails) { k in
            unsafe (copies + places[k].lowerBound).initialize(from: start + tails[k].lowerBound, count: tails[k].count)
        }
        forEach(in: pieces.map(\.from)) { k in
            let (piece, shift) = pieces[k]
            let headCount = piece.count - tails[k].count
            let target = unsafe start + (piece.lowerBound - shift)
            unsafe target.update(from: start + piece.lowerBound, count: headCount)
            unsafe (target + headCount).update(from: copies + places[k].lowerBound, count: tails[k].count)
        }
    }
}

/// Consecutive ranges with these lengths, starting at 0.
func consecutiveRanges(_ lengths: [Int]) -> [Range<Int>] {
    var end = 0
    return lengths.map { length in
        end += length
        return end - length..<end
    }
}

extension UnsafeMutablePointer where Pointee: AtomicRepresentable & FixedWidthInteger {
    /// The same pointer, cast for atomic access by several threads.
    @inline(__always) var atomic: UnsafeMutablePointer<Atomic<Pointee>> {
        unsafe UnsafeMutableRawPointer(self).assumingMemoryBound(to: Atomic<Pointee>.self)
    }
}
