// Stores elements that were chosen from a vector, and writes received elements into a vector. Only one thread at a time
// uses an instance.

package import Kernels
package import Platform

/// Chosen elements of a vector of `count` floats: their values and places, in order.
///
/// A "place" is a 16-bit index within a block of 65,536 elements, so it takes two bytes however long the vector is.
@usableFromInline @safe package struct SparseSelection: ~Copyable {
    /// The number of elements in a block.
    @inlinable package static var block: Int { 1 << 16 }

    package let count: Int
    /// The largest number of elements that can be chosen.
    package let capacity: Int
    /// The number of elements that have been chosen.
    package internal(set) var kept = 0
    let places: PageBuffer<UInt16>
    /// The memory of `values`.
    let floats: PageBuffer<Float>
    /// The number of chosen elements in each block.
    let keptOfBlock: PageBuffer<UInt32>

    /// Reserves space for `capacity` elements. Pages that are never used take no memory.
    package init(count: Int, capacity: Int) throws(InputError) {
        // The kernels write up to 64 elements beyond the chosen ones.
        let places = try PageBuffer<UInt16>(count: capacity + 64, hugePages: true)
        let floats = try PageBuffer<Float>(count: capacity + 64, hugePages: true)
        keptOfBlock = try PageBuffer(count: Self.blockCount(of: count))
        self.places = places
        self.floats = floats
        self.count = count
        self.capacity = capacity
    }

    /// The chosen values, `kept` of them.
    package var values: UnsafeMutablePointer<Float> { unsafe floats.pointer }

    /// The number of blocks in a vector.
    @inlinable package static func blockCount(of count: Int) -> Int { (count + block - 1) / block }

    /// The range of vector indices that a block covers.
    func range(ofBlock index: Int) -> Range<Int> { index * Self.block..<min(count, (index + 1) * Self.block) }

    /// The bytes that encode the indices: a UInt32 per block for its number of chosen elements, then a UInt16 per
    /// element.
    package static func placeBytes(count: Int, kept: Int) -> Int { 4 * blockCount(of: count) + 2 * kept }

    /// Writes the indices of the chosen elements, which take `placeBytes` bytes.
    package func writePlaces(to bytes: UnsafeMutableRawPointer) {
        let countBytes = 4 * keptOfBlock.count
        unsafe bytes.copyMemory(from: keptOfBlock.pointer, byteCount: countBytes)
        unsafe (bytes + countBytes).copyMemory(from: places.pointer, byteCount: 2 * kept)
    }

    /// Writes the places of a list's entries, whose indices ascend, for a vector of `count` floats.
    package static func writePlaces(of list: SparseEntries, count: Int, to bytes: UnsafeMutableRawPointer) {
        let pairs = unsafe list.pairs
        let places = unsafe bytes + 4 * blockCount(of: count)
        var i = 0
        for block in 0..<blockCount(of: count) {
            let first = i
            let end = (block &+ 1) &* Self.block
            while i < pairs.count, unsafe pairs[i].index < end {
                let place = unsafe UInt16(truncatingIfNeeded: pairs[i].index)
                unsafe places.storeBytes(of: place, toByteOffset: 2 &* i, as: UInt16.self)
                i &+= 1
            }
            unsafe bytes.storeBytes(of: UInt32(i &- first), toByteOffset: 4 &* block, as: UInt32.self)
        }
    }

    // MARK: Received places

    /// Returns the number of elements that a received list of indices claims to have. Returns nil if there are too few
    /// bytes for the counts of all blocks, or if a count exceeds the size of its block.
    package static func kept(inPlaces bytes: UnsafeRawPointer, byteCount: Int, count: Int) -> Int? {
        guard byteCount >= 4 * blockCount(of: count) else { return nil }
        var sum = 0
        for block in 0..<blockCount(of: count) {
            let keptInBlock = unsafe Int(bytes.loadUnaligned(fromByteOffset: 4 * block, as: UInt32.self))
            guard keptInBlock <= min(Self.block, count - block * Self.block) else { return nil }
            sum += keptInBlock
        }
        return sum
    }

    /// Checks a received list of indices, which must ascend and lie within the vector. Returns the offset of the first
    /// invalid block, or nil if all are valid. `bytes` must hold as many indices as its counts claim.
    package static func firstBadPlace(in bytes: UnsafeRawPointer, count: Int) -> Int? {
        var offset = 4 * blockCount(of: count)
        for block in 0..<blockCount(of: count) {
            let keptInBlock = unsafe Int(bytes.loadUnaligned(fromByteOffset: 4 * block, as: UInt32.self))
            guard keptInBlock > 0 else { continue }
            let places = unsafe bytes + offset
            var isOutOfOrder = false
            for i in 1..<max(1, keptInBlock) {
                let previous = unsafe place(places, i &- 1)
                let current = unsafe place(places, i)
                isOutOfOrder = isOutOfOrder || previous >= current
            }
            let last = unsafe place(places, keptInBlock - 1)
            if isOutOfOrder || Int(last) >= count - block * Self.block { return offset }
            offset += 2 * keptInBlock
        }
        return nil
    }

    @inlinable @inline(__always) static func place(_ places: UnsafeRawPointer, _ i: Int) -> UInt16 {
        unsafe places.loadUnaligned(fromByteOffset: 2 &* i, as: UInt16.self)
    }

    /// Sets y[i] = value or, if `adding`, y[i] += scale * value, for each received index i. `firstBadPlace` must have
    /// checked the indices.
    ///
    /// Returns whether all values are finite.
    package static func scatter(
        places bytes: UnsafeRawPointer, values: UnsafeRawPointer, count: Int, adding: Bool, scale: Float,
        into y: UnsafeMutablePointer<Float>
    ) -> Bool {
        unsafe forEachElement(places: bytes, values: values, count: count) { index, value in
            unsafe y[index] = adding ? y[index] + scale * value : value
        }
    }

    /// Calls `body` with each received index and its value. Returns whether all values are finite.
    @inlinable @inline(__always) package static func forEachElement(
        places bytes: UnsafeRawPointer, values: UnsafeRawPointer, count: Int, _ body: (Int, Float) -> Void
    ) -> Bool {
        var places = unsafe bytes + 4 * blockCount(of: count)
        var from = unsafe values
        // Stays 0 while all values are finite: infinity * 0 and NaN * 0 are NaN.
        var zeroIfFinite: Float = 0
        for block in 0..<blockCount(of: count) {
            let keptInBlock = unsafe Int(bytes.loadUnaligned(fromByteOffset: 4 * block, as: UInt32.self))
            let first = block * Self.block
            for i in 0..<keptInBlock {
                let value = unsafe from.loadUnaligned(fromByteOffset: 4 &* i, as: Float.self)
                zeroIfFinite += value * 0
                unsafe body(first &+ Int(place(places, i)), value)
            }
            unsafe places += 2 * keptInBlock
            unsafe from += 4 * keptInBlock
        }
        return zeroIfFinite == 0
    }
}
