// Assigns numbers to the names of users, items or categories. The thread that reads the names fills a table. Once a data set has
// the table, it no longer changes.

/// Distinct names and their numbers, from 0 in the order in which they first occur.
@_documentation(visibility: internal)
public struct NameTable: Sendable {
    /// A slot of the hash table: the key and the number of a name. The number is -1 if the slot is free.
    private struct Slot {
        var key: UInt64 = 0
        var number: Int32 = -1
    }

    /// The hash table. Its size is a power of two, and at most half of the slots are used.
    private var slots = [Slot](repeating: Slot(), count: 1 << 10)
    private var shift: UInt64 = 64 - 10
    /// The bytes of all names, one after another, and the end of each.
    private var bytes: [UInt8] = []
    private var ends: [Int] = []
    /// The greatest number of names.
    static let limit = Int(Int32.max)

    public init() {}

    /// Creates a table that numbers the names in their order. Duplicates are left out.
    public init(_ names: some Sequence<String>) { for name in names { insert(name) } }

    public var count: Int { ends.count }

    /// The name with a number.
    public subscript(number: Int) -> String { String(decoding: bytes[range(number)], as: UTF8.self) }

    /// The number of a name; nil if it is not in the table.
    public func number(of name: String) -> Int? {
        unsafe Self.withKey(of: name) { key, text in unsafe find(key, text).number }
    }

    /// The same for a text that is not empty, and after which 7 bytes are readable.
    func number(ofPadded text: UnsafeBufferPointer<UInt8>) -> Int? {
        unsafe find(Self.key(text.baseAddress!, text.count), text).number
    }

    /// The number of a name, which is added if it is new.
    @discardableResult public mutating func insert(_ name: String) -> Int {
        unsafe Self.withKey(of: name) { key, text in unsafe Int(number(key, text).number) }
    }

    private func range(_ number: Int) -> Range<Int> { (number == 0 ? 0 : ends[number - 1])..<ends[number] }

    /// The first name that differs from another one only in no-break spaces; nil if there is none.
    package var nearlyTwice: String? {
        // A no-break space is 0xC2 0xA0 in UTF-8. Hardly any names have one.
        if !bytes.contains(0xA0) { return nil }
        return (0..<count).lazy.map { self[$0] }.first { name in
            name.contains("\u{A0}") && number(of: name.replacing("\u{A0}", with: " ")) != nil
        }
    }

    // MARK: Hash table

    /// The key of a name. A name of up to 8 bytes is its own key, so equal keys mean equal names. The key of a longer name is a hash that ends in
    /// 0xFF, a byte that never occurs in UTF-8; if two such keys are equal, the names must be compared. 7 bytes after the text must be readable.
    @inline(__always) static func key(_ text: UnsafePointer<UInt8>, _ count: Int) -> UInt64 {
        func word(_ place: Int) -> UInt64 {
            unsafe UInt64(littleEndian: UnsafeRawPointer(text + place).loadUnaligned(as: UInt64.self))
        }
        if count == 0 { return 0 }
        let last = UInt64.max &>> UInt64(truncatingIfNeeded: 8 &* ((8 &- count & 7) & 7))
        if count <= 8 { return word(0) & last }
        var hash = UInt64(truncatingIfNeeded: count)
        var place = 0
        while place &+ 8 < count {
            hash = mixed(hash ^ word(place))
            place &+= 8
        }
        return mixed(hash ^ word(place) & last) | 0xFF &<< 56
    }

    private static func withKey<Result>(
        of name: String, _ body: (UInt64, UnsafeBufferPointer<UInt8>) -> Result
    ) -> Result {
        let padded = Array(name.utf8) + [UInt8](repeating: 0, count: 8)
        return unsafe padded.withUnsafeBufferPointer { padded in
            let text = unsafe UnsafeBufferPointer(rebasing: padded.dropLast(8))
            return unsafe body(key(text.baseAddress!, text.count), text)
        }
    }

    @inline(__always) private static func mixed(_ word: UInt64) -> UInt64 {
        let product = word.multipliedFullWidth(by: 0x9E37_79B9_7F4A_7C15)
        return product.high ^ product.low
    }

    /// Returns a name's number and whether the name is new. A new name is added to the table.
    @inline(__always)
    mutating func number(_ key: UInt64, _ text: UnsafeBufferPointer<UInt8>) -> (number: UInt32, isNew: Bool) {
        let (found, place) = unsafe find(key, text)
        if let found { return (UInt32(truncatingIfNeeded: found), false) }
        return unsafe (append(key, text, at: place), true)
    }

    /// The slot at which the search for a key begins.
    @inline(__always) private func place(of key: UInt64) -> Int {
        Int(truncatingIfNeeded: ((key ^ key &>> 32) &* 0x9E37_79B9_7F4A_7C15) &>> shift)
    }

    /// The number of a name and its slot; if the name is new, nil and the free slot for it.
    @inline(__always) private func find(_ key: UInt64, _ text: UnsafeBufferPointer<UInt8>) -> (number: Int?, place: Int)
    {
        var place = place(of: key)
        while slots[place].number >= 0 {
            let number = Int(slots[place].number)
            if unsafe slots[place].key == key && (key &>> 56 != 0xFF || isEqual(number, text)) {
                return (number, place)
            }
            place = (place &+ 1) & (slots.count &- 1)
        }
        return (nil, place)
    }

    private func isEqual(_ number: Int, _ text: UnsafeBufferPointer<UInt8>) -> Bool {
        let range = range(number)
        return range.count == text.count
            && range.indices.allSatisfy { unsafe bytes[$0] == text[$0 - range.lowerBound] }
    }

    @inline(never)
    private mutating func append(_ key: UInt64, _ text: UnsafeBufferPointer<UInt8>, at place: Int) -> UInt32 {
        precondition(ends.count < Self.limit, "more than \(Self.limit) names")
        slots[place] = Slot(key: key, number: Int32(ends.count))
        unsafe bytes.append(contentsOf: text)
        ends.append(bytes.count)
        if 2 * ends.count > slots.count { grow() }
        return UInt32(ends.count - 1)
    }

    private mutating func grow() {
        let old = slots
        slots = [Slot](repeating: Slot(), count: 4 * old.count)
        shift -= 2
        for slot in old where slot.number >= 0 {
            var place = place(of: slot.key)
            while slots[place].number >= 0 { place = (place + 1) & (slots.count - 1) }
            slots[place] = slot
        }
    }

    // MARK: Merging

    /// The number that each name of `other` has in this table. New names are added.
    mutating func merge(_ other: NameTable) -> [UInt32] { (0..<other.count).map { UInt32(insert(other[$0])) } }

    /// The number that each name of `other` has in this table, or `Rating.unknown`.
    ///
    /// `101.0` counts as `101`, since some programs store a column of integers as floats if values are missing.
    func numbers(of other: NameTable) -> [UInt32] {
        (0..<other.count).map { k in
            let name = other[k]
            let number = number(of: name) ?? Self.otherSpelling(name).flatMap { self.number(of: $0) }
            return number.map { UInt32($0) } ?? Rating.unknown
        }
    }

    /// `101` for `101.0` and vice versa; nil for a name that is not an integer.
    private static func otherSpelling(_ name: String) -> String? {
        let digits = name.utf8.prefix { $0 &- 48 < 10 }
        if digits.isEmpty { return nil }
        if digits.count == name.utf8.count { return name + ".0" }
        return name.dropFirst(digits.count) == ".0" ? String(digits) : nil
    }
}
