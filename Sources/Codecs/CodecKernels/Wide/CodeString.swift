// Stores and loads a string of codes, 32 codes at a time. The bytes are those of `BitStringWriter`: the codes follow
// each other without gaps, from the lowest bit of a byte on. Each thread runs this code on its own memory.

internal import CPlatformShims

/// Converts between two vectors of 16 codes of 1 ... 8 bits and their 4 * `bits` bytes. It touches no other byte.
enum CodeString {
    @inline(__always) static func store(_ first: Words, _ second: Words, bits: Int, to out: UnsafeMutableRawPointer) {
        let bytes = relaxed_bytes_of32(first, second)
        switch bits {
        case 8: unsafe out.storeBytes(of: bytes, as: SIMD32<UInt8>.self)
        case 4: unsafe out.storeBytes(of: relaxed_nibbles_of32(bytes), as: SIMD16<UInt8>.self)
        default: unsafe storeAnyWidth(bytes, bits: UInt32(truncatingIfNeeded: bits), to: out)
        }
    }

    @inline(__always) static func load(_ from: UnsafeRawPointer, bits: Int) -> (first: Words, second: Words) {
        if bits == 4 { return unsafe (relaxed_load_nibbles16(from, 15), relaxed_load_nibbles16(from + 8, 15)) }
        let bytes =
            unsafe bits == 8
            ? from.loadUnaligned(as: SIMD32<UInt8>.self) : loadAnyWidth(from, bits: UInt32(truncatingIfNeeded: bits))
        let (low, high) = unsafe unsafeBitCast(bytes, to: (SIMD16<UInt8>, SIMD16<UInt8>).self)
        return (relaxed_words_of_bytes16(low), relaxed_words_of_bytes16(high))
    }

    /// Joins the four codes of each 32-bit lane, and appends the lanes to the string, which is written in whole words.
    @inline(__always) private static func storeAnyWidth(
        _ bytes: SIMD32<UInt8>, bits: UInt32, to out: UnsafeMutableRawPointer
    ) {
        var fours = unsafe unsafeBitCast(bytes, to: SIMD8<UInt32>.self)
        fours = fours & 0x00FF_00FF | relaxed_shift_right8(fours & 0xFF00_FF00, 8 &- bits)
        fours = fours & 0x0000_FFFF | relaxed_shift_right8(fours & 0xFFFF_0000, 16 &- 2 &* bits)
        var out = unsafe out
        var string: UInt64 = 0
        var pendingBits: UInt32 = 0
        var lane = 0
        while lane < 8 {
            string = string | UInt64(fours[lane]) &<< UInt64(pendingBits)
            pendingBits &+= 4 &* bits
            if pendingBits >= 32 {
                unsafe out.storeBytes(of: UInt32(truncatingIfNeeded: string), as: UInt32.self)
                unsafe out += 4
                string = string &>> 32
                pendingBits &-= 32
            }
            lane &+= 1
        }
    }

    /// The inverse of `storeAnyWidth`.
    @inline(__always) private static func loadAnyWidth(_ from: UnsafeRawPointer, bits: UInt32) -> SIMD32<UInt8> {
        var fours = SIMD8<UInt32>()
        var from = unsafe from
        var string: UInt64 = 0
        var bufferedBits: UInt32 = 0
        var lane = 0
        while lane < 8 {
            if bufferedBits < 4 &* bits {
                string = unsafe string | UInt64(from.loadUnaligned(as: UInt32.self)) &<< UInt64(bufferedBits)
                unsafe from += 4
                bufferedBits &+= 32
            }
            fours[lane] = UInt32(truncatingIfNeeded: string)
            string = string &>> UInt64(4 &* bits)
            bufferedBits &-= 4 &* bits
            lane &+= 1
        }
        // Split the four codes of each lane into two halves of 16 bits, and then each half into two bytes.
        let twoCodesMask: UInt32 = 1 &<< (2 &* bits) &- 1
        let oneCodeMask: UInt32 = (1 &<< bits &- 1) &* 0x0001_0001
        fours = fours & twoCodesMask | relaxed_shift_left8(fours, 16 &- 2 &* bits) & (twoCodesMask &<< 16)
        fours = fours & oneCodeMask | relaxed_shift_left8(fours, 8 &- bits) & (oneCodeMask &<< 8)
        return unsafe unsafeBitCast(fours, to: SIMD32<UInt8>.self)
    }
}

/// The number of short buckets whose constants an encoder computes together, before it encodes any of them. The
/// reductions and divisions of these buckets then overlap. One bucket at a time, each would wait for the one before.
var bucketsPerBatch: Int { @inline(__always) get { 16 } }

/// Four successive buckets of `size` floats, a multiple of 16. If fewer are left, the last one is repeated.
@unsafe struct FourBuckets {
    let a, b, c, d: UnsafePointer<Float>

    @inline(__always) init(_ x: UnsafePointer<Float>, size: Int, left: Int) {
        unsafe a = x
        unsafe b = left > 1 ? a + size : a
        unsafe c = left > 2 ? b + size : b
        unsafe d = left > 3 ? c + size : c
    }

    /// The 16 floats from index `i` on, of each bucket.
    @inline(__always) func rows(at i: Int) -> (Floats, Floats, Floats, Floats) {
        unsafe (load(a + i), load(b + i), load(c + i), load(d + i))
    }
}
