// Checks that received quantization codes are in range, before they are decoded. Each thread runs this code on its own
// memory.

internal import CPlatformShims

/// Whether all codes are at most `last`. With 2 bits per code, `last` must be 2.
///
/// Each of 16 lanes packs its codes into 32-bit words, and a vector of 64 bytes has one word of each lane. A unit is
/// the fewest vectors in which the codes end on a word boundary: bits / gcd(bits, 32). There are `units` of them.
package func wideCodesAreAtMost(bits: Int, _ codes: UnsafeRawPointer, units: Int, last: UInt32) -> Bool {
    var largest = Words()
    var from = unsafe codes
    // For 2, 4, 8 and 16 bits, a unit is one vector.
    let vectorsPerUnit = bits &>> bits.trailingZeroBitCount
    let vectors = units &* vectorsPerUnit
    var loaded = 0
    switch bits {
    case 2:
        // The only invalid code is 3, which has both bits set. Here `largest` marks such codes in their low bit.
        while loaded < units {
            let word = unsafe from.loadUnaligned(as: Words.self)
            largest = largest | (word & relaxed_shift_right16(word, 1))
            unsafe from += 64
            loaded &+= 1
        }
        return relaxed_is_zero16(largest & 0x5555_5555) != 0
    case 4:
        // Here and below: no code exceeds the limit if and only if max(largest, limit) equals the limit.
        while loaded < units {
            let word = unsafe from.loadUnaligned(as: Words.self)
            let low = word & 0x0F0F_0F0F
            let high = relaxed_shift_right16(word, 4) & 0x0F0F_0F0F
            largest = relaxed_max_word_bytes16(largest, relaxed_max_word_bytes16(low, high))
            unsafe from += 64
            loaded &+= 1
        }
        let limits = Words(repeating: last &* 0x0101_0101)
        return relaxed_is_zero16(relaxed_max_word_bytes16(largest, limits) ^ limits) != 0
    case 8:
        while loaded < units {
            largest = unsafe relaxed_max_word_bytes16(largest, from.loadUnaligned(as: Words.self))
            unsafe from += 64
            loaded &+= 1
        }
        let limits = Words(repeating: last &* 0x0101_0101)
        return relaxed_is_zero16(relaxed_max_word_bytes16(largest, limits) ^ limits) != 0
    case 16:
        while loaded < units {
            largest = unsafe relaxed_max_word_halves16(largest, from.loadUnaligned(as: Words.self))
            unsafe from += 64
            loaded &+= 1
        }
        let limits = Words(repeating: last &* 0x0001_0001)
        return relaxed_is_zero16(relaxed_max_word_halves16(largest, limits) ^ limits) != 0
    default:
        // A code may begin in one word and end in the next.
        let width = UInt32(truncatingIfNeeded: bits)
        var word = Words()
        var bitsLeft: UInt32 = 0
        // Continue until all vectors are loaded, and the last one has no whole code left.
        while loaded < vectors || bitsLeft >= width {
            var code = word
            if bitsLeft < width {
                word = unsafe from.loadUnaligned(as: Words.self)
                unsafe from += 64
                loaded &+= 1
                code = code | relaxed_shift_left16(word, bitsLeft)
                word = relaxed_shift_right16(word, width &- bitsLeft)
                bitsLeft &+= 32 &- width
            } else {
                word = relaxed_shift_right16(word, width)
                bitsLeft &-= width
            }
            largest = relaxed_max_words16(largest, code & (1 &<< width &- 1))
        }
        let limits = Words(repeating: last)
        return relaxed_is_zero16(relaxed_max_words16(largest, limits) ^ limits) != 0
    }
}
