// Assigns numbers to the names of users, items or categories. The thread that reads the names fills a table. Once a
// data set has the table, it no longer changes.

internal import Platform
internal import Synchronization

/// Distinct names and their numbers, from 0 in the order in which they first occur.
@usableFromInline package struct NameTable: Sendable {
    /// A slot of the hash table: the key and the number of a name. The number is -1 if the slot is free.
    @usableFromInline struct Slot: Sendable {
        @usableFromInline var key: UInt64 = 0
        @usableFromInline var number: Int32 = -1
    }

    /// The hash table, with linear probing. Its size is a power of two, and at most half of the slots are used.
    @usableFromInline var slots = [Slot](repeating: Slot(), count: 1 << 10)
    /// 64 minus log2 of the number of slots. Shifting a 64-bit hash right by this much gives the index of a slot.
    @usableFromInline var shift: UInt64 = 64 - 10
    /// The names in the order of their numbers.
    package private(set) var list = NameList()
    /// The greatest number of names.
    static let limit = Int(Int32.max)

    package init() {}

    /// Creates a table that numbers the names in their order. Duplicates are left out.
    package init(_ names: some Sequence<String>) { for name in names { insert(name) } }

    package var count: Int { list.count }

    /// The name that has this number.
    package subscript(number: Int) -> String { String(decoding: list.bytes[list.range(number)], as: UTF8.self) }

    /// The number of a name; nil if it is not in the table.
    package func number(of name: String) -> Int? {
        unsafe Self.withKey(of: name) { key, text in unsafe find(key, text).number }
    }

    /// Like `number(of:)`, but faster. The text must not be empty, and the 7 bytes after it must be readable.
    @inlinable package func number(ofPadded text: UnsafeBufferPointer<UInt8>) -> Int? {
        unsafe find(Self.key(text.baseAddress!, text.count), text).number
    }

    /// The number of a name, which is added if it is new.
    @discardableResult package mutating func insert(_ name: String) -> Int {
        unsafe Self.withKey(of: name) { key, text in unsafe Int(number(key, text).number) }
    }

    /// The first name that differs from another name only in no-break spaces; nil if there is none.
    package var nameDifferingByNoBreakSpace: String? {
        // A no-break space is 0xC2 0xA0 in UTF-8. Hardly any names have one.
        let bytes = list.bytes
        if Blocks.matches(of: bytes.count, where: { bytes[$0] == 0xA0 }) == 0 { return nil }
        let first = Blocks.firstIndex(of: count, length: Blocks.shortLength) { k in
            self[k].contains("\u{A0}") && number(of: self[k].replacing("\u{A0}", with: " ")) != nil
        }
        return first.map { self[$0] }
    }

    // MARK: Hash table

    /// The key of a name. A name of up to 8 bytes is its own key, so equal keys mean equal names. The key of a longer
    /// name is a hash whose top byte is 0xFF, which never occurs in UTF-8; if two such keys are equal, the names must
    /// be compared. 7 bytes after the text must be readable.
    @inlinable @inline(__always) package static func key(_ text: UnsafePointer<UInt8>, _ count: Int) -> UInt64 {
        func word(_ offset: Int) -> UInt64 {
            unsafe UInt64(littleEndian: UnsafeRawPointer(text + offset).loadUnaligned(as: UInt64.self))
        }
        if count == 0 { return 0 }
        // The last 8-byte word may reach beyond the name. The mask clears these bytes.
        let excessBytes = (8 &- (count & 7)) & 7
        let lastWordMask = UInt64.max &>> UInt64(truncatingIfNeeded: 8 &* excessBytes)
        if count <= 8 { return word(0) & lastWordMask }
        var hash = UInt64(truncatingIfNeeded: count)
        var offset = 0
        while offset &+ 8 < count {
            hash = mixed(hash ^ word(offset))
            offset &+= 8
        }
        return mixed(hash ^ (word(offset) & lastWordMask)) | (0xFF &<< 56)
    }

    private static func withKey<Result>(
        of name: String, _ body: (UInt64, UnsafeBufferPointer<UInt8>) -> Result
    ) -> Result {
        var name = name
        return name.withUTF8 { unsafe body(key(ofUnpadded: $0), $0) }
    }

    /// Like `key`, but never reads beyond the end of the text.
    private static func key(ofUnpadded text: UnsafeBufferPointer<UInt8>) -> UInt64 {
        unsafe withUnsafeTemporaryAllocation(of: UInt8.self, capacity: text.count + 8) { padded in
            let start = padded.baseAddress!
            unsafe (start + padded.initialize(fromContentsOf: text)).initialize(repeating: 0, count: 8)
            return unsafe key(start, text.count)
        }
    }

    /// Scrambles a word: multiplies it by 2^64 divided by the golden ratio, and folds the 128-bit product in half.
    @inlinable @inline(__always) static func mixed(_ word: UInt64) -> UInt64 {
        let product = word.multipliedFullWidth(by: 0x9E37_79B9_7F4A_7C15)
        return product.high ^ product.low
    }

    /// Returns a name's number and whether the name is new. A new name is added to the table.
    @inlinable @inline(__always)
    package mutating func number(_ key: UInt64, _ text: UnsafeBufferPointer<UInt8>) -> (number: UInt32, isNew: Bool) {
        let (found, place) = unsafe find(key, text)
        if let found { return (UInt32(truncatingIfNeeded: found), false) }
        return unsafe (append(key, text, at: place), true)
    }

    /// The slot at which the search for a key begins.
    @inlinable @inline(__always) func place(of key: UInt64) -> Int { Self.place(of: key, shift: shift) }

    /// Fibonacci hashing: the top bits of the product with 2^64 divided by the golden ratio.
    @inlinable @inline(__always) static func place(of key: UInt64, shift: UInt64) -> Int {
        Int(truncatingIfNeeded: ((key ^ (key &>> 32)) &* 0x9E37_79B9_7F4A_7C15) &>> shift)
    }

    /// The number of a name and its slot; if the name is new, nil and the free slot for it.
    @inlinable @inline(__always)
    func find(_ key: UInt64, _ text: UnsafeBufferPointer<UInt8>) -> (number: Int?, place: Int) {
        var place = place(of: key)
        while slots[place].number >= 0 {
            let number = Int(slots[place].number)
            // A top byte of 0xFF marks the hash of a long name, which must also be compared.
            if unsafe slots[place].key == key && (key &>> 56 != 0xFF || isEqual(number, text)) {
                return (number, place)
            }
            place = (place &+ 1) & (slots.count &- 1)
        }
        return (nil, place)
    }

    @usableFromInline func isEqual(_ number: Int, _ text: UnsafeBufferPointer<UInt8>) -> Bool {
        let range = list.range(number)
        return range.count == text.count
            && range.indices.allSatisfy { unsafe list.bytes[$0] == text[$0 - range.lowerBound] }
    }

    @usableFromInline @inline(never)
    mutating func append(_ key: UInt64, _ text: UnsafeBufferPointer<UInt8>, at place: Int) -> UInt32 {
        precondition(count < Self.limit, "more than \(Self.limit) names")
        slots[place] = Slot(key: key, number: Int32(count))
        unsafe list.append(text)
        if 2 * count > slots.count { grow() }
        return UInt32(count - 1)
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

    // MARK: Many names at once

    /// Builds the table on all cores, from a list that has no duplicates.
    package init(distinct list: NameList) { _ = rebuild(from: list) }

    /// For each name in a list, the index of its first occurrence.
    package static func earliestPlaces(in list: NameList) -> [Int32] {
        var table = NameTable()
        let places = table.rebuild(from: list)
        let slots = table.slots
        return Blocks.elements(of: list.count) { slots[places[$0]].number }
    }

    /// Creates the table of the names in a text, one in each line; nil if a name is repeated.
    package init?(lines text: String) {
        let bytes = Array(text.utf8)
        let ends = Blocks.indices(of: bytes.count) { bytes[$0] == UInt8(ascii: "\n") } + [bytes.count]
        let list = unsafe bytes.withUnsafeBufferPointer { bytes in
            NameList(count: ends.count) { k, name in
                unsafe name += UnsafeBufferPointer(rebasing: bytes[(k == 0 ? 0 : ends[k - 1] + 1)..<ends[k]])
            }
        }
        self.init(unlessRepeated: list)
    }

    /// Creates the table of a list on all cores; nil if a name is repeated.
    package init?(unlessRepeated list: NameList) {
        let places = rebuild(from: list)
        let slots = slots
        // A repeated name has the number of its first occurrence instead of its own index.
        if Blocks.matches(of: list.count, where: { slots[places[$0]].number != $0 }) > 0 { return nil }
    }

    /// The names, joined by newlines.
    package var lines: String {
        let lines = unsafe list.withTexts { texts in
            NameList(count: count) { k, line in
                if k > 0 { line.append(UInt8(ascii: "\n")) }
                unsafe line += texts[k]
            }
        }
        return String(decoding: lines.bytes, as: UTF8.self)
    }

    /// Replaces the names with `list`, and returns the slot of each. A repeated name gets the index of its first
    /// occurrence as its number.
    ///
    /// The slots depend on the timing of the threads, but the numbers do not.
    private mutating func rebuild(from list: NameList) -> [Int] {
        precondition(list.count < Self.limit, "more than \(Self.limit) names")
        // The smallest power of two above twice the number of names, and at least 2^10 slots.
        let bits = max(10, Int.bitWidth - (2 * list.count).leadingZeroBitCount)
        let shift = UInt64(64 - bits)
        self.list = list
        self.shift = shift
        slots = Blocks.elements(of: 1 << bits) { _ in Slot() }
        return unsafe slots.withUnsafeMutableBufferPointer { buffer in
            let slots = unsafe buffer
            return unsafe list.withTexts { texts in
                let keys = Blocks.elements(of: list.count, length: Blocks.shortLength) {
                    unsafe Self.key(ofUnpadded: texts[$0])
                }
                return Blocks.elements(of: list.count, length: Blocks.shortLength) { k in
                    let start = Self.place(of: keys[k], shift: shift)
                    return unsafe Self.claimSlot(from: start, in: slots, for: k, key: keys[k]) { other in
                        unsafe keys[other] == keys[k]
                            && (keys[k] &>> 56 != 0xFF || texts[other].elementsEqual(texts[k]))
                    }
                }
            }
        }
    }

    /// Finds or claims the slot of name k while other threads insert other names. The slot keeps the lowest index of
    /// all equal names. `isSame` says whether the name with another index equals name k.
    @inline(__always) private static func claimSlot(
        from start: Int, in slots: UnsafeMutableBufferPointer<Slot>, for k: Int, key: UInt64, isSame: (Int) -> Bool
    ) -> Int {
        var place = start
        while true {
            let slot = unsafe UnsafeMutableRawPointer(slots.baseAddress! + place)
            // In a `Slot`, the number follows the 8-byte key.
            let number = unsafe (slot + MemoryLayout<UInt64>.size).assumingMemoryBound(to: Int32.self).atomic
            // Relaxed ordering suffices: the numbers refer to names that no thread changes, and no thread reads a
            // slot's key in this loop.
            let (isClaimed, other) = unsafe number.pointee.compareExchange(
                expected: -1, desired: Int32(k), ordering: .relaxed)
            if isClaimed {
                unsafe slot.assumingMemoryBound(to: UInt64.self).pointee = key
                return place
            }
            if isSame(Int(other)) {
                unsafe number.pointee.min(Int32(k), ordering: .relaxed)
                return place
            }
            place = (place &+ 1) & (slots.count &- 1)
        }
    }

    // MARK: Other tables

    /// The number that each name of `other` has in this table, or `Rating.unknown`.
    ///
    /// `101.0` counts as `101`, since some programs store a column of integers as floats if values are missing.
    package func numbers(of other: NameTable) -> [UInt32] {
        unsafe other.list.withTexts { texts in
            Blocks.elements(of: other.count, length: Blocks.shortLength) { k in
                let number =
                    unsafe find(Self.key(ofUnpadded: texts[k]), texts[k]).number
                    ?? Self.otherSpelling(other[k]).flatMap { self.number(of: $0) }
                return number.map { UInt32($0) } ?? Rating.unknown
            }
        }
    }

    /// `101` for `101.0` and vice versa; nil for a name that is not an integer.
    private static func otherSpelling(_ name: String) -> String? {
        let digits = name.utf8.prefix { $0 &- UInt8(ascii: "0") < 10 }
        if digits.isEmpty { return nil }
        if digits.count == name.utf8.count { return name + ".0" }
        return name.dropFirst(digits.count) == ".0" ? String(digits) : nil
    }
}
