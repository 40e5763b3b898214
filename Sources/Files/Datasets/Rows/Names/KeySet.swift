// Finds keys that occur in more than one row. All cores fill the set; afterwards any thread may search it.

internal import Kernels
package import Platform
internal import Synchronization

/// A hash set of the 64-bit keys of some rows. It takes 12 bytes for each row.
package struct KeySet: ~Copyable {
    /// Each slot holds the bitwise complement of a key, or 0 if it is free. So new, zeroed pages are an empty set.
    private let slots: PageBuffer<UInt64>
    /// The number of rows whose key also occurs in an earlier row.
    package let repeats: Int

    /// The set of the keys of `count` rows. A row may have no key, and no key may be `UInt64.max`.
    package init(count: Int, key: (_ row: Int) -> UInt64?) throws(InputError) {
        let capacity = count + count / 2 + 1
        let buffer = try PageBuffer<UInt64>(count: capacity, hugePages: true)
        let slots = unsafe buffer.pointer
        repeats = Blocks.sum(of: count, length: Blocks.shortLength) { rows in
            let keys = rows.compactMap(key)
            return keys.indices.count { k in
                let upcomingKey = keys[min(k + 8, keys.count - 1)]
                unsafe prefetchForReading(slots + Self.place(of: upcomingKey, among: capacity))
                return unsafe !Self.insert(keys[k], into: slots, capacity)
            }
        }
        self.slots = buffer
    }

    package func contains(_ key: UInt64) -> Bool {
        var place = Self.place(of: key, among: slots.count)
        while unsafe slots.pointer[place] != 0 {
            if unsafe slots.pointer[place] == ~key { return true }
            place = place + 1 == slots.count ? 0 : place + 1
        }
        return false
    }

    /// Returns false if the set already has the key.
    private static func insert(_ key: UInt64, into slots: UnsafeMutablePointer<UInt64>, _ capacity: Int) -> Bool {
        var place = place(of: key, among: capacity)
        while true {
            let slot = unsafe (slots + place).atomic
            // Relaxed ordering suffices: a slot is written once, and publishes no other data.
            var stored = unsafe slot.pointee.load(ordering: .relaxed)
            if stored == 0 {
                stored = unsafe slot.pointee.compareExchange(expected: 0, desired: ~key, ordering: .relaxed).original
            }
            if stored == 0 || stored == ~key { return stored == 0 }
            place = place + 1 == capacity ? 0 : place + 1
        }
    }

    /// The slot at which linear probing begins. Two multiplications scramble the key. The high word of
    /// hash * capacity is then below `capacity`, without a division.
    private static func place(of key: UInt64, among capacity: Int) -> Int {
        let product = key.multipliedFullWidth(by: Checksum.factor)
        let hash = (product.high ^ product.low) &* Checksum.factor
        return Int(hash.multipliedFullWidth(by: UInt64(capacity)).high)
    }
}
