// Packs codes of a few bits one after the other, starting at the lowest bit of each byte. Codecs use this for the end
// of a vector, which may be too short for the SIMD kernels. Any thread may run this code on its own memory.

/// Appends codes of 1 ... 32 bits.
@unsafe struct BitStringWriter {
    private var out: UnsafeMutableRawPointer
    private var pending: UInt64 = 0
    private var pendingBits = 0

    init(_ out: UnsafeMutableRawPointer) { unsafe self.out = out }

    mutating func put(_ code: UInt32, bits: Int) {
        unsafe pending |= UInt64(code) << UInt64(pendingBits)
        unsafe pendingBits += bits
        while unsafe pendingBits >= 8 { unsafe writeByte() }
    }

    /// Pads the last byte with zeros and returns the end.
    mutating func finish() -> UnsafeMutableRawPointer {
        if unsafe pendingBits > 0 { unsafe writeByte() }
        return unsafe out
    }

    private mutating func writeByte() {
        unsafe out.storeBytes(of: UInt8(truncatingIfNeeded: pending), as: UInt8.self)
        unsafe out += 1
        unsafe pending >>= 8
        unsafe pendingBits -= 8
    }
}

/// Reads codes of 1 ... 32 bits.
@unsafe struct BitStringReader {
    /// The first byte that has not been read.
    private(set) var from: UnsafeRawPointer
    private var buffered: UInt64 = 0
    private var bufferedBits = 0

    init(_ from: UnsafeRawPointer) { unsafe self.from = from }

    mutating func next(bits: Int) -> UInt32 {
        while unsafe bufferedBits < bits {
            unsafe buffered |= UInt64(from.load(as: UInt8.self)) << UInt64(bufferedBits)
            unsafe from += 1
            unsafe bufferedBits += 8
        }
        let code = unsafe UInt32(truncatingIfNeeded: buffered & (1 << UInt64(bits) - 1))
        unsafe buffered >>= UInt64(bits)
        unsafe bufferedBits -= bits
        return code
    }

    /// Whether the unread bits of the last byte are zeros.
    var restIsZero: Bool { unsafe buffered == 0 }
}
