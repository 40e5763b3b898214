// Sorts floats without allocating. Any thread may run this code on its own memory.

/// Sorts finite floats in ascending order, with -0 before +0.
enum FloatSorter {
    /// Up to this many floats are sorted by insertion, which is faster than clearing the counts of a radix sort.
    private static var insertionSortLimit: Int { 40 }

    /// Writes the `count` floats of `source` to `target`, sorted. `spare` must have room for as many.
    static func sort(
        _ source: UnsafePointer<Float>, count: Int, into target: UnsafeMutablePointer<Float>,
        spare: UnsafeMutablePointer<Float>
    ) {
        // The floats are sorted as integer keys, in the same memory.
        for i in 0..<count { unsafe target[i] = Float(bitPattern: key(of: source[i])) }
        unsafe target.withMemoryRebound(to: UInt32.self, capacity: count) { keys in
            if count <= insertionSortLimit { return unsafe sortByInsertion(keys, count: count) }
            unsafe spare.withMemoryRebound(to: UInt32.self, capacity: count) { spare in
                unsafe sortByRadix(keys, count: count, spare: spare)
            }
        }
        for i in 0..<count { unsafe target[i] = float(of: target[i].bitPattern) }
    }

    /// An integer that has the same order as the float: all bits of a negative float are flipped, and the sign bit of
    /// the others.
    @inline(__always) private static func key(of value: Float) -> UInt32 {
        let onesIfNegative: UInt32 = 0 &- (value.bitPattern >> 31)
        return value.bitPattern ^ (onesIfNegative | 0x8000_0000)
    }

    @inline(__always) private static func float(of key: UInt32) -> Float {
        let onesIfNegative: UInt32 = (key >> 31) &- 1
        return Float(bitPattern: key ^ (onesIfNegative | 0x8000_0000))
    }

    private static func sortByInsertion(_ keys: UnsafeMutablePointer<UInt32>, count: Int) {
        for i in 0..<count {
            let key = unsafe keys[i]
            var place = i
            while place > 0, unsafe keys[place &- 1] > key {
                unsafe keys[place] = keys[place &- 1]
                place &-= 1
            }
            unsafe keys[place] = key
        }
    }

    /// Sorts by each of the four bytes in turn, the lowest first. The keys move back and forth, and end in `keys`.
    private static func sortByRadix(
        _ keys: UnsafeMutablePointer<UInt32>, count: Int, spare: UnsafeMutablePointer<UInt32>
    ) {
        // For each value of a byte: first the number of keys with it, and then the next place for such a key. The four
        // bytes of a key have adjacent entries.
        unsafe withUnsafeTemporaryAllocation(of: UInt32.self, capacity: 4 * 256) { table in
            let places = table.baseAddress!
            @inline(__always) func entry(_ key: UInt32, byte: Int) -> UnsafeMutablePointer<UInt32> {
                unsafe places + (4 &* Int(key &>> UInt32(8 &* byte) & 0xFF) &+ byte)
            }
            unsafe places.initialize(repeating: 0, count: 4 * 256)
            for i in 0..<count {
                let key = unsafe keys[i]
                for byte in 0..<4 { unsafe entry(key, byte: byte).pointee &+= 1 }
            }
            // Turn the counts into places by prefix sums, for all four bytes at once.
            var smallerKeys = SIMD4<UInt32>()
            for value in 0..<256 {
                let lanes = unsafe UnsafeMutableRawPointer(places + 4 &* value)
                let counts = unsafe lanes.loadUnaligned(as: SIMD4<UInt32>.self)
                unsafe lanes.storeBytes(of: smallerKeys, as: SIMD4<UInt32>.self)
                smallerKeys = smallerKeys &+ counts
            }
            @inline(__always) func scatter(_ from: UnsafePointer<UInt32>, to: UnsafeMutablePointer<UInt32>, byte: Int) {
                for i in 0..<count {
                    let key = unsafe from[i]
                    let next = unsafe entry(key, byte: byte)
                    let index = unsafe next.pointee
                    unsafe next.pointee = index &+ 1
                    unsafe to[Int(index)] = key
                }
            }
            unsafe scatter(keys, to: spare, byte: 0)
            unsafe scatter(spare, to: keys, byte: 1)
            unsafe scatter(keys, to: spare, byte: 2)
            unsafe scatter(spare, to: keys, byte: 3)
        }
    }
}
