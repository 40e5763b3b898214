// Converts float32 to and from the 8-bit floats E4M3 and E5M2, 32 at a time. Each thread runs this code on its own
// memory. A row is 16 floats, one per SIMD lane, and `pairs` counts pairs of rows.

internal import CPlatformShims

/// Returns the largest magnitude of 32 * `pairs` floats, as a bit pattern. A NaN counts as larger than any number.
@inline(never) package func wideLargestPattern(_ x: UnsafePointer<Float>, pairs: Int) -> UInt32 {
    var first = Words()
    var second = Words()
    var i = 0
    while i < 32 &* pairs {
        first = unsafe relaxed_max_words16(first, bits(of: load(x + i)) & 0x7FFF_FFFF)
        second = unsafe relaxed_max_words16(second, bits(of: load(x + (i &+ 16))) & 0x7FFF_FFFF)
        i &+= 32
    }
    return relaxed_largest_word16(relaxed_max_words16(first, second))
}

/// Rounds 32 * `pairs` finite floats times `factor` to 8-bit floats. Larger magnitudes are clipped to the format's
/// maximum.
///
/// - `e5m2`: whether the format is E5M2 rather than E4M3.
/// - `draw`: base and key of a `DrawBits` to round at random; nil to round to nearest, ties to even. Two rows of 16
///   floats share their random words: the first row uses the upper halves, the second row the lower halves.
/// - `block`: the first block to draw from. Each block serves 8 floats.
package func wideFloat8s(
    e5m2: Bool, _ x: UnsafePointer<Float>, pairs: Int, factor: Float, draw: UnsafePointer<UInt64>?, block: UInt64,
    into out: UnsafeMutableRawPointer
) {
    let rows = unsafe NarrowedRows(x: x, pairs: pairs, factor: factor, draw: draw, block: block, out: out)
    if e5m2 { return unsafe draw == nil ? rows.writeE5M2() : rows.writeE5M2Stochastic() }
    return unsafe draw == nil ? rows.writeE4M3() : rows.writeE4M3Stochastic()
}

/// A format of floats with at most 8 bits. Its limits are bit patterns of float32.
struct SmallFloat {
    let width, fractionBits, leastNormal, largest: UInt32

    /// The smallest normal number is 1, and the largest number is 6.
    static var e2m1: Self {
        @inline(__always) get { Self(width: 4, fractionBits: 1, leastNormal: 0x3F80_0000, largest: 0x40C0_0000) }
    }
    /// The smallest normal number is 2^-6, and the largest number is 448.
    static var e4m3: Self {
        @inline(__always) get { Self(width: 8, fractionBits: 3, leastNormal: 0x3C80_0000, largest: 0x43E0_0000) }
    }
    /// The smallest normal number is 2^-14, and the largest number is 57344.
    static var e5m2: Self {
        @inline(__always) get { Self(width: 8, fractionBits: 2, leastNormal: 0x3880_0000, largest: 0x4760_0000) }
    }

    /// Converts a row of 16 floats to the format. `dither` has 16 random bits in each lane; nil to round to nearest.
    ///
    /// A step is the distance between the format's numbers near the magnitude. The code is the magnitude in steps, plus
    /// 2^fractionBits for each doubling above `leastNormal`. The implicit leading bit and any carry from rounding then
    /// flow into the exponent, so subnormal numbers need no special case.
    @inline(__always) func codes(_ row: Floats, dither: Words?) -> Words {
        let magnitude = relaxed_min_words16(bits(of: row) & 0x7FFF_FFFF, Words(repeating: largest))
        // The magnitude rounded down to a power of two, at least `leastNormal`. A step is this / 2^fractionBits.
        let power = relaxed_max_words16(magnitude & 0x7F80_0000, Words(repeating: leastNormal))
        let droppedBits = 23 &- fractionBits
        let steps: Words
        if let dither {
            // 2^16 divided by the step. The inverse of a power of two with the exponent field e has the field 254 - e.
            let inverse = floats(of: ((254 &+ 16 &+ fractionBits) &<< 23) &- power)
            steps = relaxed_shift_right16(relaxed_round16(floats(of: magnitude) * inverse) &+ dither, 16)
        } else {
            // One ulp of this float equals one step of the format, so adding it rounds to whole steps.
            let roundingOffset = power &+ (droppedBits &<< 23)
            steps = bits(of: floats(of: magnitude) + floats(of: roundingOffset)) &- roundingOffset
        }
        let sign = relaxed_shift_right16(bits(of: row), 32 &- width) & (1 &<< (width &- 1))
        return (steps &+ relaxed_shift_right16(power &- leastNormal, droppedBits)) | sign
    }
}

/// The arguments of `wideFloat8s`, and its loops.
@unsafe private struct NarrowedRows {
    let x: UnsafePointer<Float>
    let pairs: Int
    let factor: Float
    let draw: UnsafePointer<UInt64>?
    let block: UInt64
    let out: UnsafeMutableRawPointer

    // Each combination of format and rounding has its own loop. The compiler would not inline a closure that chooses
    // between them.
    @inline(never) func writeE4M3() { unsafe write(.e4m3, stochastic: false) }
    @inline(never) func writeE4M3Stochastic() { unsafe write(.e4m3, stochastic: true) }
    @inline(never) func writeE5M2() { unsafe write(.e5m2, stochastic: false) }
    @inline(never) func writeE5M2Stochastic() { unsafe write(.e5m2, stochastic: true) }

    @inline(__always) private func write(_ format: SmallFloat, stochastic: Bool) {
        var words = unsafe RandomWords(stochastic ? draw : nil, block: block)
        var i = 0
        while unsafe i < 32 &* pairs {
            let drawn = stochastic ? words.next() : Words()
            let a = unsafe format.codes(
                load(x + i) * factor, dither: stochastic ? relaxed_shift_right16(drawn, 16) : nil)
            let b = unsafe format.codes(load(x + (i &+ 16)) * factor, dither: stochastic ? drawn & 0xFFFF : nil)
            unsafe out.storeBytes(of: relaxed_bytes_of32(a, b), toByteOffset: i, as: SIMD32<UInt8>.self)
            unsafe prefetchTwoRows(after: x + i)
            i &+= 32
        }
    }
}

/// Converts 32 * `pairs` 8-bit floats to float32, times `unit`. Returns whether all are finite.
///
/// - `unit`: a float whose product with the largest number of the format is finite.
/// - `streaming`: whether to use non-temporal stores. `y` must then be aligned to 16 bytes, and the caller must call
///   `relaxed_store_fence` at the end.
/// - `adding`: whether to compute y += scale * x instead of y = x.
package func wideFloatsOfFloat8s(
    e5m2: Bool, _ from: UnsafeRawPointer, pairs: Int, unit: Float, streaming: Bool, adding: Bool, scale: Float,
    into y: UnsafeMutablePointer<Float>
) -> Bool {
    let rows = unsafe WidenedRows(from: from, count: 32 &* pairs, unit: unit, scale: scale, y: y)
    let sink = Sink(streaming: streaming, adding: adding)
    return unsafe e5m2 ? rows.readE5M2(sink) : rows.readE4M3(sink)
}

/// Loads 16 8-bit floats as float16. An E5M2 number is the upper byte of a float16. An E4M3 number becomes a float16 if
/// a zero bit is inserted before its exponent, but the result is 256 times too small, and the caller must scale it.
@inline(__always) func halvesOfFloat8s(at from: UnsafeRawPointer, e5m2: Bool) -> SIMD16<UInt16> {
    let bytes = unsafe relaxed_signed_halves16(from.loadUnaligned(as: SIMD16<UInt8>.self))
    // The bytes are sign-extended. So a shift by 7 leaves the sign in bits 15 and 14, and the mask clears bit 14.
    return e5m2 ? bytes &<< 8 : (bytes &<< 7) & 0xBFFF
}

/// The arguments of `wideFloatsOfFloat8s`, and its loops.
@unsafe private struct WidenedRows {
    let from: UnsafeRawPointer
    let count: Int
    let unit, scale: Float
    let y: UnsafeMutablePointer<Float>

    @inline(never) func readE4M3(_ sink: Sink) -> Bool { unsafe read(e5m2: false, sink) }
    @inline(never) func readE5M2(_ sink: Sink) -> Bool { unsafe read(e5m2: true, sink) }

    @inline(__always) private func read(e5m2: Bool, _ sink: Sink) -> Bool {
        switch sink {
        case .store: unsafe run(e5m2: e5m2, .store)
        case .stream: unsafe run(e5m2: e5m2, .stream)
        case .add: unsafe run(e5m2: e5m2, .add)
        }
    }

    @inline(__always) private func run(e5m2: Bool, _ sink: Sink) -> Bool {
        let scales = unsafe Floats(repeating: scale)
        let units = unsafe Floats(repeating: e5m2 ? unit : 256 * unit)
        var largest = SIMD16<UInt16>()
        var i = 0
        while unsafe i < count {
            let halves = unsafe halvesOfFloat8s(at: from + i, e5m2: e5m2)
            largest = relaxed_max_halves16(largest, halves & 0x7FFF)
            unsafe sink.put(relaxed_float_of_fp16(halves) * units, at: y + i, scale: scales)
            i &+= 16
        }
        // The limits are the largest finite numbers of the formats, as `halvesOfFloat8s` returns them.
        return relaxed_largest_word16(relaxed_widen16(largest)) <= (e5m2 ? 0x7B00 : 0x3F00)
    }
}
