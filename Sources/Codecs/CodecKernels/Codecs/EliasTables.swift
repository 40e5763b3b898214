// Holds the lookup tables for the Elias codes of levels. All threads share them.

/// Tables for encoding small numbers, and for decoding a whole level at once.
@safe struct EliasTables: @unchecked Sendable {
    // Sendable: the tables never change after `init`, and are never freed.

    /// A distance, a sign and a magnitude, whose codes have `length` bits together.
    struct Triple {
        /// 0 if the bits begin with no such codes.
        var length: UInt8 = 0
        var distance: UInt8 = 0
        var level: Int8 = 0
        var magnitude: UInt8 = 0
    }

    static let shared = EliasTables()
    /// The number of bits that are looked up at once.
    static var tripleBits: Int { 14 }

    /// For each number below 256: its code, plus its code's length times 2^16.
    let codes = UnsafeMutablePointer<UInt32>.allocate(capacity: 256)
    /// For each string of `tripleBits` bits, the triple that it begins with.
    let triples = UnsafeMutablePointer<Triple>.allocate(capacity: 1 << tripleBits)

    private init() {
        for n in 0..<256 {
            let (bits, length) = EliasCode.code(of: UInt64(n))
            unsafe codes[n] = UInt32(bits) | UInt32(length) << 16
        }
        unsafe triples.initialize(repeating: Triple(), count: 1 << Self.tripleBits)
        // The codes of larger numbers are too long.
        for distance in 1...63 {
            for level in -63...63 where level != 0 { enter(distance: distance, level: level) }
        }
    }

    /// Fills the entries of all strings that begin with these codes, whatever bits follow them.
    private func enter(distance: Int, level: Int) {
        let first = EliasCode.code(of: UInt64(distance))
        let second = EliasCode.code(of: UInt64(level.magnitude))
        let length = first.length + 1 + second.length
        let freeBits = Self.tripleBits - length
        guard freeBits >= 0 else { return }
        let sign: UInt64 = level < 0 ? 1 : 0
        let bits = (first.bits << 1 | sign) << second.length | second.bits
        let triple = Triple(
            length: UInt8(length), distance: UInt8(distance), level: Int8(level), magnitude: UInt8(level.magnitude))
        unsafe (triples + (Int(bits) << freeBits)).update(repeating: triple, count: 1 << freeBits)
    }
}
