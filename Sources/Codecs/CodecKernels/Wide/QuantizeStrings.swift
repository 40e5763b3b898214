// Quantizes floats to a "string" of codes, which follow each other without gaps, and decodes them. This serves short
// buckets and the ends of buckets, which have too few floats for the interleaved layout of `wideQuantize`. Each thread
// runs this code on its own memory. Q(x) stands for x after encoding and decoding.

internal import CPlatformShims

/// Encodes `buckets` buckets of `size` floats, a multiple of 32, as strings of codes of 1 ... 8 bits. Returns how many
/// it encoded. It works in batches, and stops before a batch with a non-finite float or a range that needs rescaling.
///
/// - `map`: the constants of a single bucket (see `BucketConstant`). If nil, the function computes the low and step of
///   each bucket and writes them in 8 bytes before its codes.
/// - `draw`: the state of the random generator `DrawBits`, or nil to round to nearest.
/// - `block`: the first block of 128 random bits to use. Each serves 8 floats.
/// - `residual`: where to store x - Q(x), or nil. May be x itself.
/// - `work`: space for 3 * `bucketsPerBatch` floats.
package func wideQuantizeStrings(
    bits: Int, _ x: UnsafePointer<Float>, buckets: Int, size: Int, map constants: UnsafePointer<Float>?,
    draw: UnsafePointer<UInt64>?, block: UInt64, residual: UnsafeMutablePointer<Float>?,
    work: UnsafeMutablePointer<Float>, into out: UnsafeMutableRawPointer
) -> Int {
    let encoder = unsafe StringEncoder(
        bits: bits, x: x, size: size, constants: constants, draw: draw, block: block, residual: residual, work: work,
        out: out)
    if unsafe constants != nil { return unsafe encoder.writeAny(0, 1) ? 1 : 0 }
    var first = 0
    while first < buckets {
        let count = buckets &- first < bucketsPerBatch ? buckets &- first : bucketsPerBatch
        guard unsafe encoder.findConstants(first, count) else { return first }
        let areFinite =
            unsafe bits == 4 && residual == nil ? encoder.write4(first, count) : encoder.writeAny(first, count)
        guard areFinite else { return first }
        first &+= count
    }
    return buckets
}

/// The arguments of `wideQuantizeStrings`, and its loops. Each loop takes the `count` buckets from `first` on.
@unsafe private struct StringEncoder {
    let bits: Int
    let x: UnsafePointer<Float>
    let size: Int
    let constants: UnsafePointer<Float>?
    let draw: UnsafePointer<UInt64>?
    let block: UInt64
    let residual: UnsafeMutablePointer<Float>?
    let work: UnsafeMutablePointer<Float>
    let out: UnsafeMutableRawPointer

    private var lows: UnsafeMutablePointer<Float> { @inline(__always) get { unsafe work } }
    private var steps: UnsafeMutablePointer<Float> { @inline(__always) get { unsafe work + bucketsPerBatch } }
    private var factors: UnsafeMutablePointer<Float> { @inline(__always) get { unsafe work + 2 &* bucketsPerBatch } }

    /// Fills `lows`, `steps` and `factors`. Returns false if `ordinaryStepAndFactor` refuses a range.
    @inline(never) func findConstants(_ first: Int, _ count: Int) -> Bool {
        // The second loop replaces each high by its step.
        let highs = unsafe steps
        var i = 0
        while i < count {
            let four = unsafe FourBuckets(x + (first &+ i) &* size, size: size, left: count &- i)
            let (low, high) = unsafe ranges(four)
            unsafe UnsafeMutableRawPointer(lows + i).storeBytes(of: low, as: SIMD4<Float>.self)
            unsafe UnsafeMutableRawPointer(highs + i).storeBytes(of: high, as: SIMD4<Float>.self)
            i &+= 4
        }
        let lastCode = unsafe Float(1 &<< bits &- 1)
        i = 0
        while i < count {
            guard
                let (step, factor) = unsafe ordinaryStepAndFactor(
                    range: highs[i] - lows[i], levels: lastCode, fixedPointLimit: lastCode * 65_536)
            else { return false }
            // With one bit, the upper value takes the place of the step.
            if unsafe bits > 1 { unsafe steps[i] = step }
            unsafe factors[i] = factor
            i &+= 1
        }
        return true
    }

    /// The smallest and the largest float of each bucket. They may be wrong if it has a NaN, which `write` detects.
    @inline(__always) private func ranges(_ four: FourBuckets) -> (low: SIMD4<Float>, high: SIMD4<Float>) {
        var low = unsafe four.rows(at: 0)
        var high = low
        var i = 16
        repeat {
            let (a, b, c, d) = unsafe four.rows(at: i)
            low = (relaxed_min16(a, low.0), relaxed_min16(b, low.1), relaxed_min16(c, low.2), relaxed_min16(d, low.3))
            high = (
                relaxed_max16(a, high.0), relaxed_max16(b, high.1), relaxed_max16(c, high.2), relaxed_max16(d, high.3)
            )
            i &+= 16
        } while unsafe i < size
        // Adding 0 turns -0.0 into 0.0. Otherwise the sign of a zero would depend on the order of the comparisons.
        return (relaxed_minima16(low.0, low.1, low.2, low.3) + 0, relaxed_maxima16(high.0, high.1, high.2, high.3) + 0)
    }

    /// The loop specialised for 4 bits without error feedback.
    @inline(never) func write4(_ first: Int, _ count: Int) -> Bool {
        unsafe write(first, count, bits: 4, constants: nil, residual: nil)
    }

    @inline(never) func writeAny(_ first: Int, _ count: Int) -> Bool {
        unsafe write(first, count, bits: bits, constants: constants, residual: residual)
    }

    /// Returns false if a float is a NaN. Its fixed-point value is 2^31, which gives a code that is too large.
    @inline(__always) private func write(
        _ first: Int, _ count: Int, bits: Int, constants: UnsafePointer<Float>?, residual: UnsafeMutablePointer<Float>?
    ) -> Bool {
        var i = unsafe first &* size
        // Skip the earlier buckets: 8 bytes each for low and step, and their codes.
        var out = unsafe out + (8 &* first &+ (i &* bits) &>> 3)
        var random = unsafe RandomWords(draw, block: block &+ UInt64(truncatingIfNeeded: i &>> 3))
        var seenBits = Words()
        var bucket = 0
        while bucket < count {
            let low = unsafe constants?[BucketConstant.low] ?? lows[bucket]
            let step = unsafe constants?[BucketConstant.step] ?? steps[bucket]
            let offset = unsafe Floats(repeating: constants?[BucketConstant.offset] ?? -low)
            let scale = unsafe Floats(repeating: constants?[BucketConstant.scale] ?? 1)
            let factor = unsafe Floats(repeating: constants?[BucketConstant.factor] ?? factors[bucket])
            if unsafe constants == nil {
                unsafe out.storeBytes(of: low, as: Float.self)
                unsafe out.storeBytes(of: step, toByteOffset: 4, as: Float.self)
                unsafe out += 8
            }
            let end = unsafe i &+ size
            repeat {
                // Codes are computed with 16 fraction bits. Each of two rows of 16 floats adds one half of the dither,
                // and truncates. 0x8000 is half a step, so that floats are rounded to nearest.
                let dither = unsafe draw == nil ? Words(repeating: 0x8000_8000) : random.next()
                let firstRow = unsafe load(x + i)
                let secondRow = unsafe load(x + (i &+ 16))
                let highDither = relaxed_shift_right16(dither, 16)
                let a = relaxed_round16(relaxed_fma16(firstRow, scale, offset) * factor) &+ highDither
                let b = relaxed_round16(relaxed_fma16(secondRow, scale, offset) * factor) &+ (dither & 0xFFFF)
                let codes = (relaxed_shift_right16(a, 16), relaxed_shift_right16(b, 16))
                seenBits = seenBits | codes.0 | codes.1
                unsafe CodeString.store(codes.0, codes.1, bits: bits, to: out)
                if let residual = unsafe residual {
                    let knobs = Knobs(low: low, step: step, bits: UInt32(truncatingIfNeeded: bits))
                    unsafe storeFloats(firstRow - knobs.decoded(codes.0), to: residual + i)
                    unsafe storeFloats(secondRow - knobs.decoded(codes.1), to: residual + (i &+ 16))
                }
                unsafe prefetchTwoRows(after: x + i)
                unsafe out += 4 &* bits
                i &+= 32
            } while i < end
            bucket &+= 1
        }
        return relaxed_is_zero16(relaxed_shift_right16(seenBits, UInt32(truncatingIfNeeded: bits))) != 0
    }
}

/// Decodes what `wideQuantizeStrings` has written: y = Q(x) or, if `adding`, y += scale * Q(x). Returns how many
/// buckets were decoded before the first invalid one.
///
/// - `map`: low and step of a single bucket, or nil if each has its own in the 8 bytes before its codes.
/// - `lastCode`: with `map`, the largest valid code. Without it, all codes are valid.
/// - `streaming`: whether to use non-temporal stores. `y` must then be aligned to 16 bytes, and the caller must call
///   `relaxed_store_fence` at the end.
package func wideDequantizeStrings(
    bits: Int, _ from: UnsafeRawPointer, buckets: Int, size: Int, map constants: UnsafePointer<Float>?,
    lastCode: UInt32, streaming: Bool, adding: Bool, scale: Float, into y: UnsafeMutablePointer<Float>
) -> Int {
    let decoder = unsafe StringDecoder(from: from, buckets: buckets, size: size, lastCode: lastCode, scale: scale, y: y)
    let sink = Sink(streaming: streaming, adding: adding)
    // The specialised loops read the constants from the message. With `map`, 0 selects the general loop.
    return switch unsafe constants == nil ? bits : 0 {
    case 4: unsafe decoder.read4(sink)
    case 8: unsafe decoder.read8(sink)
    default: unsafe decoder.readAny(bits, constants, sink)
    }
}

/// The arguments of `wideDequantizeStrings`, and its loops.
@unsafe private struct StringDecoder {
    let from: UnsafeRawPointer
    let buckets, size: Int
    let lastCode: UInt32
    let scale: Float
    let y: UnsafeMutablePointer<Float>

    @inline(never) func read4(_ sink: Sink) -> Int { unsafe readPacked(4, sink) }
    @inline(never) func read8(_ sink: Sink) -> Int { unsafe readPacked(8, sink) }

    @inline(__always) private func readPacked(_ bits: Int, _ sink: Sink) -> Int {
        switch sink {
        case .store: unsafe read(bits, nil, .store)
        case .stream: unsafe read(bits, nil, .stream)
        case .add: unsafe read(bits, nil, .add)
        }
    }

    @inline(never) func readAny(_ bits: Int, _ constants: UnsafePointer<Float>?, _ sink: Sink) -> Int {
        unsafe read(bits, constants, sink)
    }

    @inline(__always) private func read(_ bits: Int, _ constants: UnsafePointer<Float>?, _ sink: Sink) -> Int {
        let width = UInt32(truncatingIfNeeded: bits)
        let scales = unsafe Floats(repeating: scale)
        var from = unsafe from
        var y = unsafe y
        var largest = Words()
        var bucket = 0
        while unsafe bucket < buckets {
            let low = unsafe constants?[BucketConstant.low] ?? from.loadUnaligned(as: Float.self)
            let step = unsafe constants?[BucketConstant.step] ?? from.loadUnaligned(fromByteOffset: 4, as: Float.self)
            if unsafe constants == nil {
                // The full check would take a third of the time. It cannot fail if the step is not negative, and both
                // floats are below 2^118.
                // This word has `low` without its sign in the lower half, and `step` in the upper half. The addition
                // carries into the sign bit of a half from 2^118 on, whose bit pattern is 0x7A80_0000.
                let patterns = unsafe from.loadUnaligned(as: UInt64.self) & ~0x8000_0000
                let signBits: UInt64 = 0x8000_0000_8000_0000
                let isOrdinary = bits > 1 && (patterns | (patterns &+ 0x0580_0000_0580_0000)) & signBits == 0
                guard isOrdinary || Knobs.areValid(low: low, step: step, bits: width) else { return bucket }
                unsafe from += 8
            }
            let knobs = Knobs(low: low, step: step, bits: width)
            let end = unsafe y + size
            repeat {
                let (a, b) = unsafe CodeString.load(from, bits: bits)
                largest = relaxed_max_words16(largest, relaxed_max_words16(a, b))
                unsafe sink.put(knobs.decoded(a), at: y, scale: scales)
                unsafe sink.put(knobs.decoded(b), at: y + 16, scale: scales)
                unsafe from += 4 &* bits
                unsafe y += 32
            } while unsafe y < end
            bucket &+= 1
        }
        let areCodesValid = unsafe constants == nil || relaxed_largest_word16(largest) <= lastCode
        return areCodesValid ? bucket : 0
    }
}
