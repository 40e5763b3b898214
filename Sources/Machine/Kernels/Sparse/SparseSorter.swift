// Sorts and merges lists of nonzeros. Only one thread at a time uses an instance.
//
// An entry of a list is an index and `width` floats. An entry of width 1 is a `Pair`. A list is "sorted" if its indices
// strictly increase. The loops for pairs have no branches that depend on the indices, because the processor could not
// predict them.

/// Sorts lists whose indices are below a known limit, with a radix sort.
@safe package final class SparseSorter {
    private let indexBits: Int
    /// Two buffers of pairs. Each pass of the sort moves the pairs from one to the other.
    private let scratch = (SparseVector(width: 1), SparseVector(width: 1))
    /// For each value of a digit: first the number of pairs that have it, then the position of the next such pair.
    private let starts = UnsafeMutablePointer<UInt32>.allocate(capacity: 1 << mostDigitBits)

    private static var mostDigitBits: Int { 11 }
    /// Up to this length, insertion beats the radix sort. Such a list is mostly a single row, which is sorted already.
    private static var mostInserted: Int { 32 }

    /// A sorter for vectors of `elements` floats.
    package init(elements: Int) { indexBits = Int.bitWidth - max(1, elements - 1).leadingZeroBitCount }

    deinit { unsafe starts.deallocate() }

    /// Replaces `sum` by the sorted form of `list`. Entries with equal indices are added in their order in `list`.
    package func sort(_ list: SparseEntries, into sum: SparseVector) {
        let count = unsafe list.count
        let width = unsafe list.width
        sum.removeAll()
        scratch.0.removeAll()
        scratch.1.removeAll()
        let buffers = unsafe (pairs(scratch.0.extend(by: count)), pairs(scratch.1.extend(by: count)))
        let target = unsafe sum.extend(by: count)
        if width == 1 {
            let sorted = unsafe sorted(pairs(UnsafeMutablePointer(mutating: list.words)), count, buffers)
            sum.count = unsafe Self.addEqual(sorted, count, into: pairs(target))
            return
        }
        // Wider entries are not moved by the sort. It sorts pairs whose value holds the bits of the entry's number.
        for entry in 0..<count {
            unsafe buffers.1[entry] = Pair(index: list.index(entry), value: Float(bitPattern: UInt32(entry)))
        }
        let order = unsafe sorted(buffers.1, count, buffers)
        sum.count = 0
        for i in 0..<count {
            let entry = unsafe Int(order[i].value.bitPattern)
            if unsafe i > 0 && order[i].index == order[i &- 1].index {
                unsafe sum.addToLast(list.values(entry))
            } else {
                unsafe sum.append(list[entry..<entry &+ 1])
            }
        }
    }

    /// Sorts `source` by index, and returns the buffer that has the result. The first pass writes to `buffers.0`.
    private func sorted(
        _ source: UnsafeMutablePointer<Pair>, _ count: Int,
        _ buffers: (UnsafeMutablePointer<Pair>, UnsafeMutablePointer<Pair>)
    ) -> UnsafeMutablePointer<Pair> {
        if count <= Self.mostInserted { return unsafe Self.sortedByInsertion(source, count, into: buffers.0) }
        // A pass also takes time for each possible digit, so short lists get short digits.
        let digitBitsLimit = min(Self.mostDigitBits, max(4, Int.bitWidth - count.leadingZeroBitCount))
        let passes = (indexBits + digitBitsLimit - 1) / digitBitsLimit
        let digitBits = (indexBits + passes - 1) / passes
        let starts = unsafe starts
        let mask = UInt32((1 << digitBits) - 1)
        var from = unsafe source
        for pass in 0..<passes {
            let to = unsafe pass.isMultiple(of: 2) ? buffers.0 : buffers.1
            let shift = UInt32(pass * digitBits)
            unsafe starts.update(repeating: 0, count: 1 << digitBits)
            for i in 0..<count { unsafe starts[Int(from[i].index &>> shift & mask)] &+= 1 }
            var total: UInt32 = 0
            for digit in 0..<1 << digitBits { unsafe (starts[digit], total) = unsafe (total, total &+ starts[digit]) }
            for i in 0..<count {
                // Moves the pair as one word, whose low half is the index.
                let pair = unsafe UnsafeRawPointer(from + i).loadUnaligned(as: UInt64.self)
                let start = unsafe starts + Int(UInt32(truncatingIfNeeded: pair) &>> shift & mask)
                let place = unsafe start.pointee
                unsafe start.pointee = place &+ 1
                unsafe UnsafeMutableRawPointer(to + Int(place)).storeBytes(of: pair, as: UInt64.self)
            }
            unsafe from = to
        }
        return unsafe from
    }

    private static func sortedByInsertion(
        _ source: UnsafePointer<Pair>, _ count: Int, into sorted: UnsafeMutablePointer<Pair>
    )
        -> UnsafeMutablePointer<Pair>
    {
        for i in 0..<count {
            var place = i
            while unsafe place > 0 && sorted[place &- 1].index > source[i].index {
                unsafe sorted[place] = sorted[place &- 1]
                place &-= 1
            }
            unsafe sorted[place] = source[i]
        }
        return unsafe sorted
    }

    /// Adds adjacent entries with equal indices. Returns the number of entries in `sum`.
    private static func addEqual(_ list: UnsafePointer<Pair>, _ count: Int, into sum: UnsafeMutablePointer<Pair>) -> Int
    {
        var last = Pair(index: .max, value: 0)  // no entry has this index, so the first one counts as new
        var sumCount = 0
        for i in 0..<count {
            let next = unsafe list[i]
            let isNew = next.index != last.index
            last = Pair(index: next.index, value: last.value.kept(if: !isNew) + next.value)
            sumCount &+= isNew ? 1 : 0
            unsafe sum[sumCount &- 1] = last
        }
        return sumCount
    }
}

extension SparseVector {
    /// Replaces this list by the entries of `list`, which has the width 1, in the order of their chunks. Chunk c has
    /// the indices below `ends[c]`, and the chunks must be nearly equally long. `places` is scratch, as long as `ends`.
    package func group(_ list: SparseEntries, byChunksEndingAt ends: [Int], places: inout [Int]) {
        removeAll()
        let source = unsafe pairs(UnsafeMutablePointer(mutating: list.words))
        let target = unsafe pairs(extend(by: list.count))
        // This is a counting sort. `chunksPerIndex` is a fixed-point number with 32 bits of fraction.
        let chunksPerIndex = (ends.count << 32) / ends[ends.count - 1]
        unsafe ends.withUnsafeBufferPointer { ends in
            unsafe places.withUnsafeMutableBufferPointer { places in
                // Estimates the chunk by a multiplication, because a division would take longer than all the rest. The
                // loop corrects the rare estimate that is too low.
                @inline(__always) func chunk(_ entry: Int) -> Int {
                    let index = unsafe Int(source[entry].index)
                    var chunk = (index &* chunksPerIndex) &>> 32
                    while unsafe index >= ends[chunk] { chunk &+= 1 }
                    return chunk
                }
                unsafe places.update(repeating: 0)
                for entry in unsafe 0..<list.count { unsafe places[chunk(entry)] &+= 1 }
                var total = 0
                for chunk in 0..<places.count { unsafe (places[chunk], total) = unsafe (total, total &+ places[chunk]) }
                for entry in unsafe 0..<list.count {
                    let chunk = chunk(entry)
                    unsafe target[places[chunk]] = source[entry]
                    unsafe places[chunk] &+= 1
                }
            }
        }
    }

    /// Replaces this list by the sorted sum of two other sorted lists. a + b and b + a give the same bits.
    package func merge(_ a: SparseEntries, _ b: SparseEntries) {
        removeAll()
        var i = 0
        var j = 0
        if width == 1 {
            let sum = unsafe pairs(extend(by: a.count &+ b.count))
            let left = unsafe pairs(UnsafeMutablePointer(mutating: a.words))
            let right = unsafe pairs(UnsafeMutablePointer(mutating: b.words))
            var sumCount = 0
            while unsafe i < a.count && j < b.count {
                let u = unsafe left[i]
                let v = unsafe right[j]
                let takesLeft = u.index <= v.index
                let takesRight = v.index <= u.index
                unsafe sum[sumCount] = Pair(
                    index: min(u.index, v.index), value: u.value.kept(if: takesLeft) + v.value.kept(if: takesRight))
                sumCount &+= 1
                i &+= takesLeft ? 1 : 0
                j &+= takesRight ? 1 : 0
            }
            count = sumCount
        }
        // Merges wider entries. With the width 1, one of the lists is already used up.
        while unsafe i < a.count && j < b.count {
            let u = unsafe a.index(i)
            let v = unsafe b.index(j)
            unsafe append(u <= v ? a[i..<i &+ 1] : b[j..<j &+ 1])
            if u == v { unsafe addToLast(b.values(j)) }
            i &+= u <= v ? 1 : 0
            j &+= v <= u ? 1 : 0
        }
        unsafe append(a[i..<a.count])
        unsafe append(b[j..<b.count])
    }

    /// Adds `width` floats to those of the last entry.
    fileprivate func addToLast(_ values: UnsafePointer<Float>) {
        let last = unsafe UnsafeMutablePointer(mutating: entries.values(count &- 1))
        for k in 0..<width { unsafe last[k] += values[k] }
    }
}

@inline(__always) private func pairs(_ words: UnsafeMutablePointer<UInt32>) -> UnsafeMutablePointer<Pair> {
    unsafe UnsafeMutableRawPointer(words).assumingMemoryBound(to: Pair.self)
}

extension Float {
    /// This value or 0, chosen without a branch.
    @inline(__always) fileprivate func kept(if isKept: Bool) -> Float {
        Float(bitPattern: bitPattern & (0 &- UInt32(isKept ? 1 : 0)))
    }
}
