// Reads a list of a vector's nonzeros, and applies it to a dense vector.

/// A view of entries, which are stored one after the other. An entry is a 32-bit index and `width` floats, for the
/// elements from that index on. Entries may come in any order, and those with equal indices add up.
@usableFromInline @unsafe package struct SparseEntries {
    /// How many entries ahead the dense vector is prefetched, if an entry has one float, and if it has more.
    static var ahead: Int { 32 }
    private static var wideAhead: Int { 4 }

    @usableFromInline let words: UnsafePointer<UInt32>  // `width` + 1 words for each entry
    @usableFromInline package let count: Int
    @usableFromInline package let width: Int

    init(_ words: UnsafePointer<UInt32>, count: Int, width: Int) {
        unsafe self.words = words
        unsafe self.count = count
        unsafe self.width = width
    }

    /// The entries in a message, which must be aligned to 4 bytes.
    package init(_ bytes: UnsafeRawBufferPointer, width: Int) {
        let first = unsafe bytes.baseAddress?.assumingMemoryBound(to: UInt32.self)
        // An empty message may have no address. It gets an aligned dummy address, which is never read.
        unsafe self.init(first ?? UnsafePointer(bitPattern: 8)!, count: bytes.count / (4 + 4 * width), width: width)
    }

    package var bytes: UnsafeRawBufferPointer {
        unsafe UnsafeRawBufferPointer(start: words, count: 4 &* count &* (width &+ 1))
    }

    /// The entries, which must have the width 1.
    package var pairs: UnsafeBufferPointer<Pair> {
        unsafe UnsafeBufferPointer(start: UnsafeRawPointer(words).assumingMemoryBound(to: Pair.self), count: count)
    }

    @inlinable @inline(__always) package func index(_ entry: Int) -> UInt32 { unsafe words[entry &* (width &+ 1)] }

    @inlinable @inline(__always) package func firstValue(_ entry: Int) -> Float {
        unsafe Float(bitPattern: words[entry &* (width &+ 1) &+ 1])
    }

    @inline(__always) func values(_ entry: Int) -> UnsafePointer<Float> {
        unsafe UnsafeRawPointer(words + (entry &* (width &+ 1) &+ 1)).assumingMemoryBound(to: Float.self)
    }

    package subscript(range: Range<Int>) -> SparseEntries {
        unsafe SparseEntries(words + range.lowerBound &* (width &+ 1), count: range.count, width: width)
    }

    /// The number of floats that are not 0.
    package var nonzeroCount: Int {
        var nonzeros = 0
        for entry in unsafe 0..<count {
            for k in unsafe 0..<width where unsafe values(entry)[k] != 0 { nonzeros &+= 1 }
        }
        return nonzeros
    }

    /// The sum of the squares of all floats. It is the vector's squared norm only if no index occurs twice.
    package var sumOfSquares: Double {
        var sum = 0.0
        for entry in unsafe 0..<count {
            for k in unsafe 0..<width {
                let value = unsafe Double(values(entry)[k])
                sum += value * value
            }
        }
        return sum
    }

    /// The number of entries at the start whose indices are in `range`. No later entry may have such an index.
    package func countLeading(in range: Range<Int>) -> Int {
        var (low, high) = unsafe (0, count)
        while low < high {
            let middle = (low &+ high) / 2
            if unsafe range.contains(Int(index(middle))) { low = middle &+ 1 } else { high = middle }
        }
        return low
    }

    /// x += factor * self.
    package func add(to x: UnsafeMutablePointer<Float>, scaledBy factor: Float) {
        if unsafe width == 1 {
            return unsafe forEachElement(in: x) { element, value in unsafe element.pointee.addProduct(factor, value) }
        }
        @inline(always) func add(_ strip: Strip) {
            for entry in unsafe 0..<count {
                unsafe strip.prefetch(x + Int(index(min(entry &+ Self.wideAhead, count &- 1))))
                unsafe strip.add(factor, times: strip.load(values(entry)), to: x + Int(index(entry)))
            }
        }
        unsafe Strip.forEach(of: width, add)
    }

    /// Copies the elements that these entries belong to from one dense vector to another.
    package func copyElements(from source: UnsafeMutablePointer<Float>, to target: UnsafeMutablePointer<Float>) {
        unsafe forEachElement(in: target) { element, _ in unsafe element.pointee = source[element - target] }
    }

    /// Calls `body` for each float, in order, with its element of `x`.
    @inline(__always) func forEachElement(
        in x: UnsafeMutablePointer<Float>, _ body: (_ element: UnsafeMutablePointer<Float>, _ value: Float) -> Void
    ) {
        if unsafe width > 1 {
            for entry in unsafe 0..<count {
                let later = unsafe min(entry &+ Self.wideAhead, count &- 1)
                unsafe prefetchWeights(x + Int(index(later)), of: 0, classes: width)
                let elements = unsafe x + Int(index(entry))
                let values = unsafe values(entry)
                for k in unsafe 0..<width { unsafe body(elements + k, values[k]) }
            }
            return
        }
        // The entries from here on prefetch nothing, so that no index is read beyond the end of the list.
        let prefetchEnd = unsafe max(0, count &- Self.ahead)
        // With the width 1, an entry is two words: its index and its value.
        @inline(__always) func visit(_ entry: Int) {
            unsafe body(x + Int(words[2 &* entry]), Float(bitPattern: words[2 &* entry &+ 1]))
        }
        for entry in unsafe 0..<min(count, Self.ahead) { unsafe prefetchWeight(x, words[2 &* entry]) }
        for entry in 0..<prefetchEnd {
            unsafe prefetchWeight(x, words[2 &* (entry &+ Self.ahead)])
            visit(entry)
        }
        for entry in unsafe prefetchEnd..<count { visit(entry) }
    }
}
