// Writes and reads positive integers in Elias's recursive (omega) code, as a stream of bits from the highest bit of
// each byte on. Only one thread at a time uses a writer or reader.

/// Elias's omega code for integers n >= 1. To build it, start with a single zero bit. While n > 1, prepend the binary
/// digits of n, and replace n by the number of these digits minus 1. Examples: 1 is `0`, 2 `100`, 3 `110`, 4 `101000`,
/// 16 `10100100000`.
@usableFromInline package enum EliasCode {
    /// The largest number that can be encoded and decoded. Its code has 46 bits.
    package static let largest: UInt64 = 1 << 33

    /// The code of n in the lowest bits, and its length in bits; 1 <= n <= `largest`.
    @inlinable package static func code(of n: UInt64) -> (bits: UInt64, length: Int) {
        var bits: UInt64 = 0
        var length = 1
        var n = n
        while n > 1 {
            let digits = 64 &- n.leadingZeroBitCount
            bits |= n &<< UInt64(truncatingIfNeeded: length)
            length &+= digits
            n = UInt64(truncatingIfNeeded: digits &- 1)
        }
        return (bits, length)
    }

    /// The length of the code of n in bits.
    package static func length(of n: UInt64) -> Int { code(of: n).length }
}

/// Appends codes to memory, which must have room for them.
@usableFromInline @unsafe package struct BitWriter {
    @usableFromInline var next: UnsafeMutableRawPointer
    @usableFromInline let end: UnsafeMutableRawPointer
    /// Its lowest `pendingCount` < 8 bits have been appended, and begin the byte at `next`.
    @usableFromInline var pending: UInt64 = 0
    @usableFromInline var pendingCount = 0

    /// The writer may overwrite all of the memory, also after the last code.
    @inlinable package init(to start: UnsafeMutableRawPointer, byteCount: Int) {
        unsafe next = start
        unsafe end = start + byteCount
    }

    /// Appends the lowest `length` bits of `bits`, highest bit first. `length` is 1 to 56, and the other bits must be
    /// zero.
    @inline(__always) @inlinable package mutating func append(_ bits: UInt64, _ length: Int) {
        unsafe pending = pending &<< UInt64(truncatingIfNeeded: length) | bits
        let count = unsafe pendingCount &+ length
        // Stores a whole word each time, because the processor could not predict when one is full.
        let word = unsafe (pending &<< UInt64(truncatingIfNeeded: 64 &- count)).bigEndian
        if unsafe _fastPath(next + 8 <= end) {
            unsafe next.storeBytes(of: word, as: UInt64.self)
        } else {
            unsafe withUnsafeBytes(of: word) { unsafe next.copyMemory(from: $0.baseAddress!, byteCount: end - next) }
        }
        unsafe next += count &>> 3
        unsafe pendingCount = count & 7
    }

    /// Appends the omega code of n.
    @inline(__always) @inlinable package mutating func appendElias(_ n: UInt64) {
        let (bits, length) = EliasCode.code(of: n)
        unsafe append(bits, length)
    }

    /// The end of the codes, whose last byte is padded with zeros.
    @inlinable package func finish() -> UnsafeMutableRawPointer { unsafe pendingCount > 0 ? next + 1 : next }
}

/// Reads codes from memory, which may hold invalid data. It never reads beyond the end.
@usableFromInline @unsafe package struct BitReader {
    @usableFromInline let start: UnsafeRawPointer
    @usableFromInline let bitCount: Int
    /// The number of bits read so far, at most `bitCount`.
    package internal(set) var position = 0

    package init(from start: UnsafeRawPointer, byteCount: Int) {
        unsafe self.start = start
        unsafe bitCount = 8 * byteCount
    }

    /// Whether at least 57 bits of the message are left, so that `window` is full.
    @inline(__always) var hasWindow: Bool { unsafe position &+ 57 <= bitCount }

    /// Skips bits that were read from `window`.
    @inline(__always) mutating func skip(_ bits: Int) { unsafe position &+= bits }

    /// The next bits of the message, starting at the highest bit of the result. Bits beyond the end are zeros. At least
    /// 57 bits are valid: eight bytes, less up to 7 bits of the first byte that have been read already.
    @inline(__always) var window: UInt64 {
        let byte = unsafe position &>> 3
        if unsafe byte &+ 8 <= bitCount &>> 3 {
            let word = unsafe UInt64(bigEndian: start.loadUnaligned(fromByteOffset: byte, as: UInt64.self))
            return unsafe word &<< UInt64(truncatingIfNeeded: position & 7)
        }
        // Fewer than eight bytes are left.
        var word: UInt64 = 0
        for i in 0..<8 where unsafe byte + i < bitCount / 8 {
            unsafe word |= UInt64(start.load(fromByteOffset: byte + i, as: UInt8.self)) &<< UInt64(56 - 8 * i)
        }
        return unsafe word &<< UInt64(position & 7)
    }

    /// The next bit, 0 or 1; nil at the end.
    @inline(__always) package mutating func bit() -> UInt64? {
        guard unsafe position < bitCount else { return nil }
        let bit = unsafe window &>> 63
        unsafe position &+= 1
        return bit
    }

    /// Reads the omega code of a number. Returns nil if the code is invalid, or if the number exceeds `limit`. `limit`
    /// must be at most `EliasCode.largest`.
    @inline(__always) package mutating func elias(upTo limit: UInt64) -> UInt64? {
        var n: UInt64 = 1
        while unsafe position < bitCount {
            let bits = unsafe window
            let isFinalZero = bits &>> 63 == 0
            if isFinalZero {
                unsafe position &+= 1
                return n <= limit ? n : nil
            }
            // The next group of n + 1 bits holds either the number itself or the length of the following group. A valid
            // group has at most 34 bits, so it fits in `window`.
            guard n < 34 else { return nil }
            let digits = Int(truncatingIfNeeded: n) &+ 1
            guard unsafe digits <= bitCount &- position else { return nil }
            n = bits &>> UInt64(truncatingIfNeeded: 64 &- digits)
            unsafe position &+= digits
        }
        return nil
    }

    /// Whether only padding is left: less than a byte, all zeros.
    package func isAtEnd() -> Bool {
        let bitsLeft = unsafe bitCount - position
        return unsafe bitsLeft < 8 && (bitsLeft == 0 || window &>> UInt64(64 - bitsLeft) == 0)
    }
}
