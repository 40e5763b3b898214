// Converts float32 to and from bfloat16 and IEEE float16, 32 at a time. Each thread runs this code on its own memory.
// A row is 16 floats, one per SIMD lane. A "dither" is added below the kept bits, so that truncation rounds.

internal import CPlatformShims

/// Rounds 32 * `pairs` floats to 16-bit floats. Returns false if a float is a NaN or has a magnitude above `limit`,
/// which is given as a bit pattern.
///
/// - `bf16`: whether to convert to bfloat16 rather than float16.
/// - `scale`: a factor for x before it is converted to float16. Ignored for bfloat16.
/// - `draw`: base and key of a `DrawBits` for unbiased random rounding; nil to round to nearest, ties to even. Two rows
///   of 16 floats share their random words: the first row uses the upper halves, the second row the lower halves.
/// - `block`: the first block to draw from. Each block serves 8 floats.
package func wideHalves(
    bf16: Bool, _ x: UnsafePointer<Float>, pairs: Int, scale: Float, limit: UInt32, draw: UnsafePointer<UInt64>?,
    block: UInt64, into out: UnsafeMutableRawPointer
) -> Bool {
    let rows = unsafe HalfRows(x: x, pairs: pairs, scale: scale, limit: limit, draw: draw, block: block, out: out)
    if bf16 { return unsafe draw == nil ? rows.writeBF16() : rows.writeBF16Stochastic() }
    return unsafe draw == nil ? rows.writeFP16() : rows.writeFP16Stochastic()
}

/// The arguments of `wideHalves`, and its loops.
@unsafe private struct HalfRows {
    let x: UnsafePointer<Float>
    let pairs: Int
    let scale: Float
    let limit: UInt32
    let draw: UnsafePointer<UInt64>?
    let block: UInt64
    let out: UnsafeMutableRawPointer

    // Each combination of format and rounding has its own loop. The compiler would not inline a closure that chooses
    // between them.
    @inline(never) func writeBF16() -> Bool { unsafe write(bf16: true, stochastic: false) }
    @inline(never) func writeBF16Stochastic() -> Bool { unsafe write(bf16: true, stochastic: true) }
    @inline(never) func writeFP16() -> Bool { unsafe write(bf16: false, stochastic: false) }
    @inline(never) func writeFP16Stochastic() -> Bool { unsafe write(bf16: false, stochastic: true) }

    @inline(__always) private func write(bf16: Bool, stochastic: Bool) -> Bool {
        var words = unsafe RandomWords(stochastic ? draw : nil, block: block)
        let factor = unsafe Floats(repeating: scale)
        var largest = Words()
        var i = 0
        let count = unsafe pairs &* 32
        while i < count {
            let a = unsafe load(x + i)
            let b = unsafe load(x + (i &+ 16))
            largest = relaxed_max_words16(largest, bits(of: a) & 0x7FFF_FFFF)
            largest = relaxed_max_words16(largest, bits(of: b) & 0x7FFF_FFFF)
            let drawn = stochastic ? words.next() : Words()
            let first: SIMD16<UInt16>
            let second: SIMD16<UInt16>
            if bf16 {
                first = halves(bf16: bits(of: a), stochastic ? drawn &>> 16 : toNearest(bits(of: a)))
                second = halves(bf16: bits(of: b), stochastic ? drawn & 0xFFFF : toNearest(bits(of: b)))
            } else if stochastic {
                first = halves(fp16: bits(of: a * factor), drawn &>> 16)
                second = halves(fp16: bits(of: b * factor), drawn & 0xFFFF)
            } else {
                first = relaxed_fp16_of16(a * factor)
                second = relaxed_fp16_of16(b * factor)
            }
            unsafe out.storeBytes(of: first, toByteOffset: 2 &* i, as: SIMD16<UInt16>.self)
            unsafe out.storeBytes(of: second, toByteOffset: 2 &* i &+ 32, as: SIMD16<UInt16>.self)
            i &+= 32
        }
        let lanesAboveLimit = unsafe relaxed_less16(Words(repeating: limit), largest)
        return relaxed_is_zero16(lanesAboveLimit) != 0
    }
}

/// The offset that turns truncation to 16 bits into rounding to nearest, ties to even. It is half a step if the lowest
/// kept bit is 1, and slightly less otherwise.
@inline(__always) private func toNearest(_ word: Words) -> Words { relaxed_bit_16_of16(word) &+ 0x7FFF }

@inline(__always) private func halves(bf16 word: Words, _ dither: Words) -> SIMD16<UInt16> {
    relaxed_narrow16((word &+ dither) &>> 16)
}

/// Rounds at random with the 16 random bits in each lane, so that the mean is exact.
@inline(__always) private func halves(fp16 word: Words, _ dither: Words) -> SIMD16<UInt16> {
    let magnitude = word & 0x7FFF_FFFF
    // Below 2^-14, float16 has a fixed step of 2^-24, so the bit pattern is the number of steps.
    let isSmall = relaxed_less16(magnitude, Words(repeating: 0x3880_0000))
    let steps = floats(of: magnitude & isSmall) * 0x1p24 + relaxed_float_of16(dither) * 0x1p-16
    let small = relaxed_truncate16(steps) | (word &>> 16 & 0x8000)
    // From 2^-14 on, float16 has 13 fraction bits fewer than float32. Once these are cleared, the conversion is exact.
    let truncated: Words = (word &+ (dither &>> 3)) & 0xFFFF_E000
    let large = relaxed_widen16(relaxed_fp16_of16(floats(of: truncated)))
    // Selects `small` in the lanes of `isSmall`, and `large` in the others.
    return relaxed_narrow16(large ^ ((large ^ small) & isSmall))
}

/// Converts 16 * `rows` 16-bit floats to float32, times `unit`. Returns whether all are finite.
///
/// - `unit`: a power of two. Ignored for bfloat16.
/// - `streaming`: whether to use non-temporal stores. `y` must then be aligned to 16 bytes, and the caller must call
///   `relaxed_store_fence` at the end.
/// - `adding`: whether to compute y += scale * x instead of y = x.
package func wideFloats(
    bf16: Bool, _ from: UnsafeRawPointer, rows: Int, unit: Float, streaming: Bool, adding: Bool, scale: Float,
    into y: UnsafeMutablePointer<Float>
) -> Bool {
    let floats = unsafe FloatRows(from: from, rows: rows, unit: unit, scale: scale, y: y)
    let sink = Sink(streaming: streaming, adding: adding)
    return unsafe bf16 ? floats.readBF16(sink) : floats.readFP16(sink)
}

/// The arguments of `wideFloats`, and its loops.
@unsafe private struct FloatRows {
    let from: UnsafeRawPointer
    let rows: Int
    let unit: Float
    let scale: Float
    let y: UnsafeMutablePointer<Float>

    @inline(never) func readBF16(_ sink: Sink) -> Bool { unsafe read(bf16: true, sink) }
    @inline(never) func readFP16(_ sink: Sink) -> Bool { unsafe read(bf16: false, sink) }

    @inline(__always) private func read(bf16: Bool, _ sink: Sink) -> Bool {
        switch sink {
        case .store: unsafe run(bf16: bf16, .store)
        case .stream: unsafe run(bf16: bf16, .stream)
        case .add: unsafe run(bf16: bf16, .add)
        }
    }

    @inline(__always) private func run(bf16: Bool, _ sink: Sink) -> Bool {
        let factors = unsafe Floats(repeating: scale)
        let units = unsafe Floats(repeating: unit)
        var largest = SIMD16<UInt16>()
        var row = 0
        while unsafe row < rows {
            let halves = unsafe from.loadUnaligned(fromByteOffset: 32 &* row, as: SIMD16<UInt16>.self)
            largest = relaxed_max_halves16(largest, halves & 0x7FFF)
            let values = bf16 ? floats(of: relaxed_widen16(halves) &<< 16) : relaxed_float_of_fp16(halves) * units
            unsafe sink.put(values, at: y + row &* 16, scale: factors)
            row &+= 1
        }
        let largestFinite: UInt32 = bf16 ? 0x7F7F : 0x7BFF
        let notFiniteLanes = relaxed_less16(Words(repeating: largestFinite), relaxed_widen16(largest))
        return relaxed_is_zero16(notFiniteLanes) != 0
    }
}
