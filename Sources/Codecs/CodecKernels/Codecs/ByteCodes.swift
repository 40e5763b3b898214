// Converts between one byte per code and densely packed bits, 32 codes at a time. Any thread may run this code on its
// own memory.

internal import CPlatformShims

/// Packs codes of 1 ... 8 bits one after the other, the lowest bit of a byte first, as `BitStringWriter` does.
///
/// Each 64-bit lane holds eight codes. Three steps join neighbouring codes into groups of two, four and eight. A group
/// of eight fills `bits` bytes.
enum ByteCodes {
    /// `unpack` reads words of 8 bytes, so it may read this many bytes after the string.
    static let slack = 8

    private typealias Lanes = SIMD4<UInt64>

    /// Packs `count` codes, a multiple of 32, in place.
    static func pack(_ codes: UnsafeMutableRawPointer, count: Int, bits: Int) {
        guard bits < 8 else { return }
        let unusedBits = UInt64(8 - bits)
        for i in stride(from: 0, to: count, by: 32) {
            var v = unsafe codes.loadUnaligned(fromByteOffset: i, as: Lanes.self)
            v = v & 0x00FF_00FF_00FF_00FF | relaxed_shift_right4(v & 0xFF00_FF00_FF00_FF00, unusedBits)
            v = v & 0x0000_FFFF_0000_FFFF | relaxed_shift_right4(v & 0xFFFF_0000_FFFF_0000, 2 &* unusedBits)
            v = v & 0x0000_0000_FFFF_FFFF | relaxed_shift_right4(v & 0xFFFF_FFFF_0000_0000, 4 &* unusedBits)
            unsafe codes.storeBytes(of: v, toByteOffset: i, as: Lanes.self)
        }
        // Close the gaps between the groups of eight codes. Doing this in a second pass over memory is faster than
        // extracting the lanes from the register above.
        for lane in 0..<count / 8 {
            let eight = unsafe codes.loadUnaligned(fromByteOffset: 8 &* lane, as: UInt64.self)
            unsafe codes.storeBytes(of: eight, toByteOffset: bits &* lane, as: UInt64.self)
        }
    }

    /// Unpacks `count` codes, a multiple of 32.
    static func unpack(_ string: UnsafeRawPointer, count: Int, bits: Int, into codes: UnsafeMutableRawPointer) {
        let unusedBits = UInt64(8 - bits)
        // Masks for the lower part of each group, as eight codes are split into fours, pairs and single codes.
        let fourCodesMask: UInt64 = 1 << (4 * bits) - 1
        let twoCodesMask: UInt64 = (1 << (2 * bits) - 1) * 0x0000_0001_0000_0001
        let oneCodeMask: UInt64 = (1 << bits - 1) * 0x0001_0001_0001_0001
        var from = unsafe string
        for i in stride(from: 0, to: count, by: 32) {
            var v = Lanes()
            for lane in 0..<4 {
                v[lane] = unsafe from.loadUnaligned(as: UInt64.self)
                unsafe from += bits
            }
            v = v & fourCodesMask | relaxed_shift_left4(v, 4 &* unusedBits) & (fourCodesMask &<< 32)
            v = v & twoCodesMask | relaxed_shift_left4(v, 2 &* unusedBits) & (twoCodesMask &<< 16)
            v = v & oneCodeMask | relaxed_shift_left4(v, unusedBits) & (oneCodeMask &<< 8)
            unsafe codes.storeBytes(of: v, toByteOffset: i, as: Lanes.self)
        }
    }
}
