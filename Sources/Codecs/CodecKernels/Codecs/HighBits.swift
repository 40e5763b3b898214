// Packs the high bits of floats without gaps, for messages that carry only these bits. Any thread may run this code on
// memory that no other thread uses meanwhile.

internal import CPlatformShims

/// Packs the `width` high bits of each float32, which are called its code.
///
/// Floats come in units of 512 / gcd(width, 32). Float i of a unit belongs to lane i % 16. Each lane packs its codes
/// into 32-bit words from the lowest bit on, and the words of the 16 lanes are interleaved. The floats after the last
/// whole unit follow as one string of bits, the lowest bit of a byte first, padded with zeros.
package struct HighBits: Sendable {
    /// The number of bits sent per float, 1 ... 32.
    package let width: Int
    package var count: Int

    package init(width: Int, count: Int) {
        precondition((1...32).contains(width) && count >= 0, "\(count) codes of \(width) bits")
        self.width = width
        self.count = count
    }

    package var encodedBytes: Int { (width * count + 7) / 8 }
    /// The number of low bits that are not sent.
    private var droppedBits: UInt32 { UInt32(32 - width) }
    /// 512 / gcd(width, 32): the fewest floats whose codes fill whole words in all 16 lanes.
    private var floatsPerUnit: Int { 512 >> min(5, width.trailingZeroBitCount) }
    /// The number of floats in whole units.
    private var packedCount: Int { count / floatsPerUnit * floatsPerUnit }
    private static let infinity: UInt32 = 0x7F80_0000

    /// Packs `count` floats. Returns whether all are finite.
    package func pack(_ x: UnsafePointer<Float>, into out: UnsafeMutableRawPointer) -> Bool {
        let bits = UInt32(width)
        var largestMagnitudes = Words()
        // A packer handles the 8 lanes of one AVX2 register.
        var lowLanes = unsafe LanePacker(out, part: 0)
        var highLanes = unsafe LanePacker(out, part: 1)
        var i = 0
        while i < packedCount {
            let word = unsafe UnsafeRawPointer(x + i).loadUnaligned(as: Words.self)
            largestMagnitudes = relaxed_max_words16(largestMagnitudes, word & 0x7FFF_FFFF)
            let code = relaxed_shift_right16(word, droppedBits)
            unsafe lowLanes.put(code.lowHalf, bits: bits)
            unsafe highLanes.put(code.highHalf, bits: bits)
            i &+= 16
        }
        let notFiniteLanes = relaxed_less16(Words(repeating: Self.infinity - 1), largestMagnitudes)
        var isFinite = relaxed_is_zero16(notFiniteLanes) != 0
        var tail = unsafe BitStringWriter(out + packedCount * width / 8)
        for i in packedCount..<count {
            let value = unsafe x[i]
            if !value.isFinite { isFinite = false }
            unsafe tail.put(value.bitPattern >> droppedBits, bits: width)
        }
        _ = unsafe tail.finish()
        return isFinite
    }

    /// Unpacks the floats, and writes them to y or adds them times `scale`. Returns nil on success. Otherwise returns
    /// the index of the first non-finite float, or `count` if the padding is not zero.
    package func unpack(
        _ bytes: UnsafeRawPointer, adding: Bool, scale: Float, into y: UnsafeMutablePointer<Float>
    ) -> Int? {
        let streaming = !adding && count >= StreamingStore.leastCount && UInt(bitPattern: y) % 16 == 0
        switch Sink(streaming: streaming, adding: adding) {
        case .store: return unsafe unpack(bytes, .store, scale, y)
        case .stream:
            defer { relaxed_store_fence() }
            return unsafe unpack(bytes, .stream, scale, y)
        case .add: return unsafe unpack(bytes, .add, scale, y)
        }
    }

    @inline(__always) private func unpack(
        _ bytes: UnsafeRawPointer, _ sink: Sink, _ scale: Float, _ y: UnsafeMutablePointer<Float>
    ) -> Int? {
        let factor = Floats(repeating: scale)
        let bits = UInt32(width)
        var largestMagnitudes = Words()
        var reader = unsafe LaneReader(bytes)
        var i = 0
        while i < packedCount {
            let word = unsafe relaxed_shift_left16(reader.next(bits: bits), droppedBits)
            largestMagnitudes = relaxed_max_words16(largestMagnitudes, word & 0x7FFF_FFFF)
            unsafe sink.put(floats(of: word), at: y + i, scale: factor)
            i &+= 16
        }
        let notFiniteLanes = relaxed_less16(Words(repeating: Self.infinity - 1), largestMagnitudes)
        var isFinite = relaxed_is_zero16(notFiniteLanes) != 0
        var tail = unsafe BitStringReader(bytes + packedCount * width / 8)
        for i in packedCount..<count {
            let value = unsafe Float(bitPattern: tail.next(bits: width) << droppedBits)
            if !value.isFinite { isFinite = false }
            switch sink {
            case .store, .stream: unsafe y[i] = value
            case .add: unsafe y[i] = y[i].addingProduct(scale, value)
            }
        }
        if !isFinite { return unsafe firstNotFinite(bytes) }
        return unsafe tail.restIsZero ? nil : count
    }

    /// The index of the first float that is not finite. Reads the message bit by bit, so it is only for errors.
    private func firstNotFinite(_ bytes: UnsafeRawPointer) -> Int? {
        (0..<count).first { i in
            var code: UInt32 = 0
            for bit in 0..<width {
                var bitOffset = width * i + bit
                if i < packedCount {
                    let unitStart = i / floatsPerUnit * floatsPerUnit * width
                    let bitInLane = i % floatsPerUnit / 16 * width + bit
                    let wordInUnit = bitInLane / 32 * 16 + i % 16
                    bitOffset = unitStart + 32 * wordInUnit + bitInLane % 32
                }
                let byte = unsafe bytes.load(fromByteOffset: bitOffset / 8, as: UInt8.self)
                code |= UInt32(byte >> UInt8(bitOffset % 8) & 1) << UInt32(bit)
            }
            return !Float(bitPattern: code << droppedBits).isFinite
        }
    }
}
