// Encodes whole blocks of 512 floats with natural compression, and decodes them. Each thread runs this code on its own
// memory.
//
// A row is sixteen floats, one per lane. The exponents of four rows fill one word per lane, and the signs of 32 rows
// fill another, so packing and unpacking never cross lanes. A block has 512 bytes of exponents and then 64 bytes of
// signs.

internal import CPlatformShims

/// Encodes `blocks` blocks: the sign of each float, and its exponent after adding 23 random bits to the fraction.
/// That rounds the float up to a power of two with a probability that equals its fraction, and down otherwise.
///
/// - `draw`: the state of the random generator `DrawBits`.
/// - `randomBlock`: the first block of 128 random bits to use. Each serves 4 floats.
/// - `extremes`: two values that the function updates: the bit pattern of the largest magnitude, and one less than that
///   of the smallest nonzero magnitude. Subtracting 1 makes a zero wrap around, so that it is never the minimum.
package func wideNaturalEncode(
    _ x: UnsafePointer<Float>, blocks: Int, draw: UnsafePointer<UInt64>, block randomBlock: UInt64,
    extremes: UnsafeMutablePointer<UInt32>, into out: UnsafeMutableRawPointer
) {
    var largest = unsafe LaneWords(repeating: extremes[0])
    var smallest = unsafe LaneWords(repeating: extremes[1])
    // A part is the share of a row that fits into one register: half of it with AVX2, and all with AVX-512.
    var part = 0
    while part < partCount {
        var drawn = unsafe RandomRows(draw, block: randomBlock, part: part)
        var from = unsafe UnsafeRawPointer(x) + 4 &* part &* LaneWords.scalarCount
        var to = unsafe out + 4 &* part &* LaneWords.scalarCount
        var n = 0
        while n < blocks {
            var signs = LaneWords()
            var group = 0
            while group < 8 {
                var exponents = LaneWords()
                var row: UInt32 = 0
                while row < 4 {
                    let bits = unsafe from.loadUnaligned(as: LaneWords.self)
                    let magnitude = bits & 0x7FFF_FFFF
                    largest = maximum(largest, magnitude)
                    smallest = minimum(smallest, magnitude &- 1)
                    let exponent = right(magnitude &+ right(drawn.next(), 9), 23)
                    // Shift both in from the top, so that the first row ends up in the lowest bits.
                    exponents = right(exponents, 8) | left(exponent, 24)
                    signs = right(signs, 1) | (bits & 0x8000_0000)
                    unsafe from += 64
                    row &+= 1
                }
                unsafe to.storeBytes(of: exponents, as: LaneWords.self)
                unsafe to += 64
                group &+= 1
            }
            unsafe to.storeBytes(of: signs, as: LaneWords.self)
            unsafe to += 64
            n &+= 1
        }
        part &+= 1
    }
    var lane = 0
    while lane < LaneWords.scalarCount {
        unsafe extremes[0] = largest[lane] > extremes[0] ? largest[lane] : extremes[0]
        unsafe extremes[1] = smallest[lane] < extremes[1] ? smallest[lane] : extremes[1]
        lane &+= 1
    }
}

/// Decodes `blocks` blocks and writes the floats times `factor` or, if `adding`, adds them times `factor` and `scale`.
///
/// - `streaming`: whether to use non-temporal stores. `y` must then be aligned to 16 bytes, and the caller must call
///   `relaxed_store_fence` at the end.
package func wideNaturalDecode(
    _ from: UnsafeRawPointer, blocks: Int, factor: Float, streaming: Bool, adding: Bool, scale: Float,
    into y: UnsafeMutablePointer<Float>
) {
    let rows = unsafe NaturalRows(from: from, blocks: blocks, factor: factor, scale: scale, y: y)
    switch Sink(streaming: streaming, adding: adding) {
    case .store: unsafe rows.read(.store)
    case .stream: unsafe rows.read(.stream)
    case .add: unsafe rows.read(.add)
    }
}

/// The arguments of `wideNaturalDecode`, and its loop.
@unsafe private struct NaturalRows {
    let from: UnsafeRawPointer
    let blocks: Int
    let factor: Float
    let scale: Float
    let y: UnsafeMutablePointer<Float>

    @inline(__always) func read(_ sink: Sink) {
        let factors = unsafe Floats(repeating: factor)
        let scales = unsafe Floats(repeating: scale)
        // Exponent 255, which a finite float cannot have, means the largest float.
        let largestFloat = Words(repeating: 0x7F7F_FFFF)
        var from = unsafe from
        var to = unsafe y
        var n = 0
        while unsafe n < blocks {
            var signs = unsafe from.loadUnaligned(fromByteOffset: 512, as: Words.self)
            var group = 0
            while group < 8 {
                var exponents = unsafe from.loadUnaligned(as: Words.self)
                unsafe from += 64
                var row = 0
                while row < 4 {
                    let power = relaxed_shift_left16(exponents & 0xFF, 23)
                    let bits = relaxed_min_words16(power, largestFloat) | relaxed_shift_left16(signs, 31)
                    let values = unsafe unsafeBitCast(bits, to: Floats.self) * factors
                    unsafe sink.put(values, at: to, scale: scales)
                    exponents = relaxed_shift_right16(exponents, 8)
                    signs = relaxed_shift_right16(signs, 1)
                    unsafe to += 16
                    row &+= 1
                }
                group &+= 1
            }
            unsafe from += 64
            n &+= 1
        }
    }
}
