// Encodes whole units of a bucket with min-max quantization (eq. 3.1 of the book), and decodes them. Each thread runs
// this code on its own memory.
//
// A row is sixteen floats, one per lane. Each lane packs its codes one after the other into 32-bit words, from the
// lowest bit on, and the words of the sixteen lanes are interleaved. So packing and unpacking never cross lanes. A unit
// is the smallest number of rows that fills whole words: 512 / gcd(bits, 32) floats in 16 * bits / gcd(bits, 32) words.
// For 1 ... 16 bits, that gcd is 2^bits.trailingZeroBitCount. Q(x) stands for x after encoding and decoding.

internal import CPlatformShims

/// The smallest and the largest of `count` >= 1 floats. If there is a NaN, it is either ignored or returned.
///
/// The result is returned in registers. If it went through memory, loading both floats at once would wait for all
/// earlier stores.
///
/// This function does not prefetch, because it is so fast that its prefetches would exceed the number that a core can
/// have in flight. `wideQuantize` runs five times as long, and prefetches this function's input instead.
@inline(never) package func wideRange(_ x: UnsafePointer<Float>, count: Int) -> (low: Float, high: Float) {
    guard count >= 16 else {
        var low = unsafe x[0]
        var high = unsafe x[0]
        var i = 1
        while i < count {
            let value = unsafe x[i]
            if value < low { low = value }
            if value > high { high = value }
            i &+= 1
        }
        return (low, high)
    }
    // If the count is not a multiple of 16, the last vector overlaps the one before it. There are two accumulators each
    // for minimum and maximum, because a minimum takes longer than a load. A lane that starts with a NaN ignores all
    // later floats. So all lanes start from x[0]: if it is a NaN, the whole result is a NaN.
    let first = unsafe Floats(repeating: x[0])
    let last = unsafe load(x + (count &- 16))
    var low0 = relaxed_min16(last, first)
    var high0 = relaxed_max16(last, first)
    var low1 = low0
    var high1 = high0
    var i = 0
    while i &+ 32 <= count {
        let a = unsafe load(x + i)
        let b = unsafe load(x + (i &+ 16))
        low0 = relaxed_min16(a, low0)
        low1 = relaxed_min16(b, low1)
        high0 = relaxed_max16(a, high0)
        high1 = relaxed_max16(b, high1)
        i &+= 32
    }
    if i &+ 16 <= count {
        let a = unsafe load(x + i)
        low0 = relaxed_min16(a, low0)
        high0 = relaxed_max16(a, high0)
    }
    return (relaxed_smallest16(relaxed_min16(low0, low1)), relaxed_largest16(relaxed_max16(high0, high1)))
}

/// Computes residual = x + scale * residual and returns its range, as `wideRange` does.
@inline(never) package func wideFeedbackRange(
    _ x: UnsafePointer<Float>, residual: UnsafeMutablePointer<Float>, scale: Float, count: Int
) -> (low: Float, high: Float) {
    let factor = Floats(repeating: scale)
    var low0 = unsafe Floats(repeating: x[0].addingProduct(residual[0], scale))
    var low1 = low0
    var high0 = low0
    var high1 = low0
    var i = 0
    while i &+ 32 <= count {
        let a = unsafe relaxed_fma16(load(residual + i), factor, load(x + i))
        let b = unsafe relaxed_fma16(load(residual + (i &+ 16)), factor, load(x + (i &+ 16)))
        unsafe storeFloats(a, to: residual + i)
        unsafe storeFloats(b, to: residual + (i &+ 16))
        low0 = relaxed_min16(a, low0)
        low1 = relaxed_min16(b, low1)
        high0 = relaxed_max16(a, high0)
        high1 = relaxed_max16(b, high1)
        i &+= 32
    }
    var low = relaxed_smallest16(relaxed_min16(low0, low1))
    var high = relaxed_largest16(relaxed_max16(high0, high1))
    while i < count {
        let value = unsafe x[i].addingProduct(residual[i], scale)
        unsafe residual[i] = value
        if value < low { low = value }
        if value > high { high = value }
        i &+= 1
    }
    return (low, high)
}

/// Returns the step and the factor (see `BucketConstant`) of a bucket whose floats span `range`. Returns nil if the
/// range is NaN, or so small or so large that it needs rescaling. `levels` is the last code, and `fixedPointLimit` is
/// that code in fixed point.
///
/// The factor is rounded so that the largest float maps to a valid code. Rounding is monotone, so all smaller floats do
/// too.
@inline(__always) func ordinaryStepAndFactor(range: Float, levels: Float, fixedPointLimit: Float) -> (
    step: Float, factor: Float
)? {
    if range >= 0x1p-90 && range <= 0x1p126 {
        let factor = fixedPointLimit / range
        let isAbove = range * factor > fixedPointLimit
        return (range / levels, isAbove ? Float(bitPattern: factor.bitPattern &- 1) : factor)
    }
    return range == 0 ? (0, 0) : nil
}

/// Encodes `buckets` buckets of `units` units each, and returns how many it encoded. Stops at a bucket with a
/// non-finite float. Without `map`, also stops at a bucket whose range is too small or too large for
/// `ordinaryStepAndFactor`.
///
/// Each float becomes the fixed-point number round((x * scale + offset) * factor) + dither. Its integer part is the
/// code. The dither is a random fraction, or 1/2 to round to nearest.
///
/// - `map`: the constants of a single bucket (see `BucketConstant`). If nil, the function computes the low and step of
///   each bucket and writes them in 8 bytes before its codes. That requires 1, 2, 4 or 8 bits.
/// - `draw`: the state of the random generator `DrawBits`, or nil to round to nearest.
/// - `block`: the first block of 128 random bits to use. Each serves 8 floats.
/// - `residual`: where to store x - Q(x), or nil. May be x itself.
/// - `gradient`: the input before error feedback, which is x if there is no residual. With a residual and without
///   `map`, x must be `residual`: each bucket of it is first set to gradient + feedback * residual.
/// - `isAhead`: whether to find the range of a bucket before the codes of the previous one are written.
package func wideQuantize(
    bits: Int, _ x: UnsafePointer<Float>, buckets: Int, units: Int, map constants: UnsafePointer<Float>?,
    draw: UnsafePointer<UInt64>?, block: UInt64, residual: UnsafeMutablePointer<Float>?, feedback: Float,
    gradient: UnsafePointer<Float>, isAhead findsRangeEarly: Bool, into out: UnsafeMutableRawPointer
) -> Int {
    let encoder = unsafe UnitEncoder(
        x: x, buckets: buckets, units: units, constants: constants, draw: draw, block: block, residual: residual,
        feedback: feedback, gradient: gradient, findsRangeEarly: findsRangeEarly, out: out)
    // The specialised loops require a scale of 1. With any other scale, 0 selects the general loop.
    let hasScaleOfOne = unsafe constants == nil || constants![BucketConstant.scale] == 1
    switch hasScaleOfOne ? bits : 0 {
    case 8: return unsafe encoder.write(Eight.self)
    case 4: return unsafe encoder.write(Four.self)
    case 2: return unsafe encoder.write(Two.self)
    case 1: return unsafe encoder.write(One.self)
    default: return unsafe encoder.write(bits: UInt32(truncatingIfNeeded: bits)) ? 1 : 0
    }
}

// These types make the width of a code and a Boolean flag compile-time constants. The compiler then generates a
// specialised loop for each combination.
private protocol CodeWidth { static var bits: UInt32 { get } }
private enum Eight: CodeWidth { static var bits: UInt32 { @inline(__always) get { 8 } } }
private enum Four: CodeWidth { static var bits: UInt32 { @inline(__always) get { 4 } } }
private enum Two: CodeWidth { static var bits: UInt32 { @inline(__always) get { 2 } } }
private enum One: CodeWidth { static var bits: UInt32 { @inline(__always) get { 1 } } }
private protocol StaticFlag { static var isOn: Bool { get } }
private enum On: StaticFlag { static var isOn: Bool { @inline(__always) get { true } } }
private enum Off: StaticFlag { static var isOn: Bool { @inline(__always) get { false } } }

/// The arguments of `wideQuantize`, and its loops.
@unsafe private struct UnitEncoder {
    let x: UnsafePointer<Float>
    let buckets, units: Int
    let constants: UnsafePointer<Float>?
    let draw: UnsafePointer<UInt64>?
    let block: UInt64
    let residual: UnsafeMutablePointer<Float>?
    let feedback: Float
    let gradient: UnsafePointer<Float>
    let findsRangeEarly: Bool
    let out: UnsafeMutableRawPointer

    /// Encodes buckets of 1, 2, 4 or 8 bits, and returns how many. `Rounds` is the way to generate random bits.
    func write<Width: CodeWidth>(_: Width.Type) -> Int {
        if unsafe draw == nil { return unsafe write(Width.self, NoRounds.self) }
        if PairedRounds.isAvailable { return unsafe write(Width.self, PairedRounds.self) }
        return unsafe write(Width.self, SingleRounds.self)
    }

    @inline(__always) private func write<Width: CodeWidth, R: Rounds>(_: Width.Type, _: R.Type) -> Int {
        unsafe residual == nil
            ? writeBuckets(Width.self, Off.self, R.self) : writeBuckets(Width.self, On.self, R.self)
    }

    @inline(__always) private func writeBuckets<Width: CodeWidth, Feedback: StaticFlag, R: Rounds>(
        _: Width.Type, _: Feedback.Type, _: R.Type
    ) -> Int {
        let floatsPerBucket = unsafe units &* Int(512 / Width.bits)
        var out = unsafe out
        var nextRange = unsafe range(0, floatsPerBucket)
        var bucket = 0
        while unsafe bucket < buckets {
            let (low, high) = nextRange
            let (step, factor) = unsafe stepAndFactor(low, high, Width.bits)
            if factor.isNaN { return bucket }  // The range is not finite, or needs rescaling.
            if unsafe findsRangeEarly { nextRange = unsafe range(bucket &+ 1, floatsPerBucket) }
            if unsafe constants == nil {
                unsafe out.storeBytes(of: low, as: Float.self)
                unsafe out.storeBytes(of: step, toByteOffset: 4, as: Float.self)
                unsafe out += 8
            }
            let start = bucket &* floatsPerBucket
            let areFinite = unsafe writePacked(Width.self, Feedback.self, R.self, low, step, factor, start, out)
            if !areFinite { return bucket }
            unsafe out += (floatsPerBucket &* Int(Width.bits)) &>> 3
            bucket &+= 1
            if unsafe !findsRangeEarly { nextRange = unsafe range(bucket, floatsPerBucket) }
        }
        return bucket
    }

    /// Encodes one bucket with any number of bits. With AVX2, the first halves of the rows are encoded before the
    /// second halves. This is done for 128 rows at a time, so that the second halves are still in the first-level
    /// cache.
    @inline(never) func write(bits: UInt32) -> Bool {
        let rowsPerUnit = 32 &>> bits.trailingZeroBitCount
        let rows = unsafe units &* rowsPerUnit
        var areFinite = true
        var row = 0
        while row < rows {
            let end = rows &- row < 128 ? rows : row &+ 128
            let pieceIsFinite =
                unsafe residual == nil ? writeAnyWidth(bits, row..<end, false) : writeAnyWidth(bits, row..<end, true)
            areFinite = areFinite && pieceIsFinite
            row = end
        }
        return areFinite
    }

    /// Encodes a bucket with 1, 2, 4 or 8 bits and a scale of 1, four rows at a time. Codes never straddle words.
    /// Returns false if a float is a NaN, which shows as a bit above the code and its 16 fraction bits.
    ///
    /// Not inlined: the compiler inlines only a limited amount into one function.
    @inline(never) private func writePacked<Width: CodeWidth, Feedback: StaticFlag, R: Rounds>(
        _: Width.Type, _: Feedback.Type, _: R.Type, _ low: Float, _ step: Float, _ factor: Float, _ start: Int,
        _ out: UnsafeMutableRawPointer
    ) -> Bool {
        let coder = PackedCoder<Width, Feedback>(low: low, step: step, factor: factor)
        let rowsPerUnit = Int(32 / Width.bits)
        var seenBits = LaneWords()
        // With AVX2, a row fills two registers. One loop alternates between them, because separate loops would be too
        // short.
        var first = unsafe PackedPart(self, start, out, part: 0)
        var second = unsafe PackedPart(self, start, out, part: partCount &- 1)
        var ahead = unsafe gradient + start
        var row = 0
        let rows = unsafe units &* rowsPerUnit
        while row < rows {
            unsafe prefetchFourRows(first.residual, ahead, Feedback.isOn)
            unsafe ahead += 64
            seenBits = unsafe seenBits | first.packFour(coder, R.self)
            if partCount == 2 { seenBits = unsafe seenBits | second.packFour(coder, R.self) }
            row &+= 4
            if row & (rowsPerUnit &- 1) == 0 {
                unsafe first.store()
                if partCount == 2 { unsafe second.store() }
            }
        }
        return isZero(right(seenBits, 16 &+ Width.bits))
    }

    /// The range of a bucket of `count` floats, after adding the residual if there is one. With `constants`, only `low`
    /// is needed, and `high` is 0. The look-ahead past the last bucket gets zeros.
    @inline(never) private func range(_ bucket: Int, _ count: Int) -> (low: Float, high: Float) {
        if let constants = unsafe constants { return unsafe (constants[BucketConstant.low], 0) }
        guard unsafe bucket < buckets else { return (0, 0) }
        let start = bucket &* count
        let bounds =
            if let residual = unsafe residual {
                unsafe wideFeedbackRange(gradient + start, residual: residual + start, scale: feedback, count: count)
            } else {
                unsafe wideRange(gradient + start, count: count)
            }
        // Adding 0 turns -0.0 into 0.0. Otherwise the sign of a zero would depend on the order of the comparisons.
        return (bounds.low + 0, bounds.high + 0)
    }

    /// The step and the factor of a bucket. With one bit, `step` is the upper of the two quantization values. Both are
    /// NaN if the bucket's range is too small or too large for `ordinaryStepAndFactor`.
    @inline(never) private func stepAndFactor(_ low: Float, _ high: Float, _ bits: UInt32) -> (
        step: Float, factor: Float
    ) {
        if let constants = unsafe constants {
            return unsafe (constants[BucketConstant.step], constants[BucketConstant.factor])
        }
        let levels = Float(1 &<< bits &- 1)
        guard
            let (step, factor) = ordinaryStepAndFactor(
                range: high - low, levels: levels, fixedPointLimit: levels * 65_536)
        else {
            return (.nan, .nan)
        }
        return (bits == 1 ? high : step, factor)
    }

    /// Prefetches the memory for four later rows.
    @inline(__always) private func prefetchFourRows(
        _ residualRow: UnsafePointer<Float>, _ gradient: UnsafePointer<Float>, _ feedback: Bool
    ) {
        var i = prefetchDistance
        while i < prefetchDistance &+ 64 {
            if feedback { unsafe relaxed_prefetch(residualRow + i) }
            unsafe relaxed_prefetch(gradient + i)
            i &+= 16
        }
    }

    /// Encodes whole units with any number of bits from 1 to 16 and any scale. A code may begin in one word and end in
    /// the next. `range` is a range of rows.
    @inline(__always) private func writeAnyWidth(_ bits: UInt32, _ range: Range<Int>, _ feedback: Bool) -> Bool {
        let coder = unsafe AnyWidthCoder(constants!, bits: bits, feedback: feedback)
        let start = 16 &* range.lowerBound
        let stochastic = unsafe draw != nil
        var seenBits = LaneWords()
        var part = 0
        while part < partCount {
            let firstIndex = start &+ part &* LaneWords.scalarCount
            var generator = unsafe RandomRows(draw, block: block &+ UInt64(truncatingIfNeeded: start &>> 3), part: part)
            var from = unsafe x + firstIndex
            var residualRow = unsafe (feedback ? residual! : UnsafeMutablePointer(mutating: x)) + firstIndex
            var ahead = unsafe gradient + firstIndex
            var packer = unsafe LanePacker(out + (start &* Int(bits)) &>> 3, part: part)
            var random = coder.half
            var row = 0
            while row < range.count {
                // Two rows share their random words. The even row takes the high bits, and the odd row the low bits.
                if stochastic && row & 1 == 0 { random = generator.next() }
                let dither =
                    row & 1 == 0 ? right(random, 32 &- coder.fractionBits) : random & (1 &<< coder.fractionBits &- 1)
                let code = unsafe coder.code(from, dither, residualRow)
                seenBits = seenBits | code
                unsafe packer.put(code, bits: bits)
                if feedback { unsafe relaxed_prefetch(residualRow + prefetchDistance) }
                unsafe relaxed_prefetch(ahead + prefetchDistance)
                unsafe ahead += 16
                unsafe from += 16
                unsafe residualRow += 16
                row &+= 1
            }
            part &+= 1
        }
        return isZero(right(seenBits, bits))
    }
}

/// The state of `writePacked` for the part of each row that fits into one register. That part is half a row with AVX2,
/// and a whole row with AVX-512.
@unsafe private struct PackedPart {
    private var random: RandomRows
    private var from: UnsafePointer<Float>
    private(set) var residual: UnsafeMutablePointer<Float>
    private var to: UnsafeMutableRawPointer
    private var word = LaneWords()

    @inline(__always) init(_ encoder: UnitEncoder, _ start: Int, _ out: UnsafeMutableRawPointer, part: Int) {
        let firstIndex = start &+ part &* LaneWords.scalarCount
        let block = unsafe encoder.block &+ UInt64(truncatingIfNeeded: start &>> 3)
        unsafe random = RandomRows(encoder.draw, block: block, part: part)
        unsafe from = encoder.x + firstIndex
        // Without feedback, nothing is written to `residual`, so x can stand in for it.
        unsafe residual = (encoder.residual ?? UnsafeMutablePointer(mutating: encoder.x)) + firstIndex
        unsafe to = out + 4 &* part &* LaneWords.scalarCount
    }

    /// Shifts the codes of four rows into `word` from the top. Returns the bitwise OR of their fixed-point values,
    /// from which the caller detects a code that is too large.
    @inline(__always) mutating func packFour<Width: CodeWidth, Feedback: StaticFlag, R: Rounds>(
        _ coder: PackedCoder<Width, Feedback>, _: R.Type
    ) -> LaneWords {
        let bits = Width.bits
        let first = unsafe random.next(R.self)
        let second = unsafe random.next(R.self)
        let a = unsafe coder.fixedPoint(from, first &>> 16, residual)
        let b = unsafe coder.fixedPoint(from + 16, first & 0xFFFF, residual + 16)
        let c = unsafe coder.fixedPoint(from + 32, second &>> 16, residual + 32)
        let d = unsafe coder.fixedPoint(from + 48, second & 0xFFFF, residual + 48)
        let codes = (right(a, 16), right(b, 16), right(c, 16), right(d, 16))
        #if KERNELS_AVX512
            // The compiler turns each line into one funnel shift.
            unsafe word = right(word, bits) | left(codes.0, 32 &- bits)
            unsafe word = right(word, bits) | left(codes.1, 32 &- bits)
            unsafe word = right(word, bits) | left(codes.2, 32 &- bits)
            unsafe word = right(word, bits) | left(codes.3, 32 &- bits)
        #else
            // The four codes side by side, in the lowest 4 * bits bits.
            let four: LaneWords
            if Feedback.isOn && bits < 8 {
                four = codes.0 | left(codes.1, bits) | (left(codes.2, 2 &* bits) | left(codes.3, 3 &* bits))
            } else {
                // The compiler merges left(..., 16) with the earlier right(..., 16), so one instruction joins two
                // codes. With feedback this saves nothing, because the shifted codes are needed anyway.
                let pairs = codes.0 | left(codes.2, 16) | left(codes.1 | left(codes.3, 16), bits)
                four = bits == 8 ? pairs : pairs | right(pairs, 16 &- 2 &* bits)
            }
            unsafe word = bits == 8 ? four : right(word, 4 &* bits) | left(four, 32 &- 4 &* bits)
        #endif
        unsafe from += 64
        unsafe residual += 64
        // With feedback, rebuild the result from the codes, because no registers are left to keep the fixed-point
        // values.
        return Feedback.isOn ? left(codes.0 | codes.1 | (codes.2 | codes.3), 16) : a | b | (c | d)
    }

    @inline(__always) mutating func store() {
        unsafe to.storeBytes(of: word, as: LaneWords.self)
        unsafe to += 64
    }
}

/// The constants of a bucket in every lane, for 1, 2, 4 or 8 bits and a scale of 1.
private struct PackedCoder<Width: CodeWidth, Feedback: StaticFlag> {
    let low, step, factor: Lanes

    @inline(__always) init(low: Float, step: Float, factor: Float) {
        self.low = Lanes(repeating: low)
        self.step = Lanes(repeating: step)
        self.factor = Lanes(repeating: factor)
    }

    /// Returns the codes of one register of floats, in fixed point with 16 fraction bits. With feedback, stores x -
    /// Q(x) in `residual`. A NaN becomes 2^31, which the caller detects as a code that is too large.
    @inline(__always) func fixedPoint(
        _ x: UnsafePointer<Float>, _ dither: LaneWords, _ residual: UnsafeMutablePointer<Float>
    ) -> LaneWords {
        let value = unsafe loadLanes(x)
        let dithered = rounded((value - low) * factor) &+ dither
        if Feedback.isOn { unsafe storeResidual(value, right(dithered, 16), low, step, Width.bits, to: residual) }
        return dithered
    }
}

/// Stores x - Q(x).
@inline(__always) private func storeResidual(
    _ x: Lanes, _ codes: LaneWords, _ low: Lanes, _ step: Lanes, _ bits: UInt32,
    to residual: UnsafeMutablePointer<Float>
) {
    let decoded: Lanes
    if bits == 1 {
        let first = unsafe unsafeBitCast(low, to: LaneWords.self)
        let second = unsafe unsafeBitCast(step, to: LaneWords.self)
        // Selects `low` for code 0, and `step` for code 1.
        decoded = unsafe unsafeBitCast(first ^ ((first ^ second) & (0 &- codes)), to: Lanes.self)
    } else {
        decoded = multiplyAdd(toFloats(codes), step, low)
    }
    unsafe UnsafeMutableRawPointer(residual).storeBytes(of: x - decoded, as: Lanes.self)
}

@inline(__always) private func loadLanes(_ from: UnsafePointer<Float>) -> Lanes {
    unsafe UnsafeRawPointer(from).loadUnaligned(as: Lanes.self)
}

/// The constants of a bucket in every lane, for any number of bits and any scale.
private struct AnyWidthCoder {
    let low, step, offset, scale, factor: Lanes
    let bits: UInt32
    let feedback: Bool
    /// The number of fraction bits below a code in fixed point. A 16-bit code leaves room for only 15.
    var fractionBits: UInt32 { @inline(__always) get { bits == 16 ? 15 : 16 } }
    /// The offset for rounding to nearest, which is added instead of random bits. It is half a step, stored in both
    /// halves of each word.
    var half: LaneWords { @inline(__always) get { LaneWords(repeating: 0x8000_0000 | 1 &<< (fractionBits &- 1)) } }

    @inline(__always) init(_ constants: UnsafePointer<Float>, bits: UInt32, feedback: Bool) {
        low = unsafe Lanes(repeating: constants[BucketConstant.low])
        step = unsafe Lanes(repeating: constants[BucketConstant.step])
        offset = unsafe Lanes(repeating: constants[BucketConstant.offset])
        scale = unsafe Lanes(repeating: constants[BucketConstant.scale])
        factor = unsafe Lanes(repeating: constants[BucketConstant.factor])
        self.bits = bits
        self.feedback = feedback
    }

    /// Returns the codes of one register of floats. With feedback, stores x - Q(x) in `residual`. A NaN becomes 2^31,
    /// which the caller detects as a code that is too large.
    @inline(__always) func code(
        _ x: UnsafePointer<Float>, _ dither: LaneWords, _ residual: UnsafeMutablePointer<Float>
    ) -> LaneWords {
        let value = unsafe loadLanes(x)
        let codes = right(rounded(multiplyAdd(value, scale, offset) * factor) &+ dither, fractionBits)
        if feedback { unsafe storeResidual(value, codes, low, step, bits, to: residual) }
        return codes
    }
}

/// Decodes `buckets` buckets of `units` units each: y = Q(x) or, if `adding`, y += scale * Q(x). Returns how many were
/// decoded before the first one with an invalid low or step.
///
/// - `map`: low and step of a single bucket, or nil if each has its own in the 8 bytes before its codes.
/// - `streaming`: whether to use non-temporal stores. `y` must then be aligned to 16 bytes, and the caller must call
///   `relaxed_store_fence` at the end.
package func wideDequantize(
    bits: Int, _ from: UnsafeRawPointer, buckets: Int, units: Int, map constants: UnsafePointer<Float>?,
    streaming: Bool, adding: Bool, scale: Float, into y: UnsafeMutablePointer<Float>
) -> Int {
    let decoder = unsafe UnitDecoder(
        from: from, buckets: buckets, units: units, constants: constants, scale: scale, y: y)
    let sink = Sink(streaming: streaming, adding: adding)
    return switch bits {
    case 8: unsafe decoder.read8(sink)
    case 4: unsafe decoder.read4(sink)
    case 2: unsafe decoder.read2(sink)
    case 1: unsafe decoder.read1(sink)
    default: unsafe decoder.read(bits: UInt32(truncatingIfNeeded: bits), sink)
    }
}

/// The quantization values (knobs) of a bucket, as `low` and `step` in every lane.
struct Knobs {
    let low, step: Floats
    let bits: UInt32

    @inline(__always) init(low: Float, step: Float, bits: UInt32) {
        self.low = Floats(repeating: low)
        self.step = Floats(repeating: step)
        self.bits = bits
    }

    /// Whether all knobs are finite and none is below `low`. False if one is a NaN.
    @inline(__always) static func areValid(low: Float, step: Float, bits: UInt32) -> Bool {
        // With one bit, `low` and `step` are the two knobs themselves.
        let high = bits == 1 ? step : low.addingProduct(Float(1 &<< bits &- 1), step)
        let largestFloat = Float.greatestFiniteMagnitude
        return low >= -largestFloat && low <= largestFloat && high >= low && high <= largestFloat
            && (bits == 1 || step >= 0)
    }

    @inline(__always) func decoded(_ codes: Words) -> Floats {
        guard bits == 1 else { return relaxed_fma16(relaxed_float_of16(codes), step, low) }
        let first = unsafe unsafeBitCast(low, to: Words.self)
        let second = unsafe unsafeBitCast(step, to: Words.self)
        // Selects `low` for code 0, and `step` for code 1.
        return floats(of: first ^ ((first ^ second) & (0 &- codes)))
    }
}

/// The arguments of `wideDequantize`, and its loops.
@unsafe private struct UnitDecoder {
    let from: UnsafeRawPointer
    let buckets: Int
    let units: Int
    let constants: UnsafePointer<Float>?
    let scale: Float
    let y: UnsafeMutablePointer<Float>

    @inline(never) func read8(_ sink: Sink) -> Int { unsafe readPacked(8, sink) }
    @inline(never) func read4(_ sink: Sink) -> Int { unsafe readPacked(4, sink) }
    @inline(never) func read2(_ sink: Sink) -> Int { unsafe readPacked(2, sink) }
    @inline(never) func read1(_ sink: Sink) -> Int { unsafe readPacked(1, sink) }

    @inline(__always) private func readPacked(_ bits: UInt32, _ sink: Sink) -> Int {
        switch sink {
        case .store: unsafe readBuckets(bits, .store, isPacked: true)
        case .stream: unsafe readBuckets(bits, .stream, isPacked: true)
        case .add: unsafe readBuckets(bits, .add, isPacked: true)
        }
    }

    @inline(never) func read(bits: UInt32, _ sink: Sink) -> Int {
        switch sink {
        case .store: unsafe readBuckets(bits, .store, isPacked: false)
        case .stream: unsafe readBuckets(bits, .stream, isPacked: false)
        case .add: unsafe readBuckets(bits, .add, isPacked: false)
        }
    }

    @inline(__always) private func readBuckets(_ bits: UInt32, _ sink: Sink, isPacked: Bool) -> Int {
        var from = unsafe from
        var y = unsafe y
        let codeBytes = unsafe 64 &* units &* Int(bits &>> bits.trailingZeroBitCount)
        let floatsPerBucket = unsafe units &* (512 &>> bits.trailingZeroBitCount)
        var bucket = 0
        while unsafe bucket < buckets {
            let low: Float
            let step: Float
            if let constants = unsafe constants {
                low = unsafe constants[BucketConstant.low]
                step = unsafe constants[BucketConstant.step]
            } else {
                low = unsafe from.loadUnaligned(as: Float.self)
                step = unsafe from.loadUnaligned(fromByteOffset: 4, as: Float.self)
                guard Knobs.areValid(low: low, step: step, bits: bits) else { return bucket }
                unsafe from += 8
            }
            let knobs = Knobs(low: low, step: step, bits: bits)
            if isPacked {
                unsafe readPackedBucket(knobs, from, sink, y)
            } else {
                unsafe readAnyWidth(knobs, from, sink, y)
            }
            unsafe from += codeBytes
            unsafe y += floatsPerBucket
            bucket &+= 1
        }
        return bucket
    }

    /// Decodes a bucket with 1, 2, 4 or 8 bits. Codes never straddle words.
    @inline(__always) private func readPackedBucket(
        _ knobs: Knobs, _ from: UnsafeRawPointer, _ sink: Sink, _ y: UnsafeMutablePointer<Float>
    ) {
        let bits = knobs.bits
        let scales = unsafe Floats(repeating: scale)
        let mask: UInt32 = 1 &<< bits &- 1
        let rowsPerWord = Int(32 / bits)
        let rows = unsafe units &* rowsPerWord
        var word = Words()
        var from = unsafe from
        var row = 0
        while row < rows {
            if row & (rowsPerWord &- 1) == 0 {
                word = unsafe from.loadUnaligned(as: Words.self)
                unsafe from += 64
            }
            let to = unsafe y + row &* 16
            unsafe sink.put(knobs.decoded(word & mask), at: to, scale: scales)
            unsafe sink.put(knobs.decoded(relaxed_shift_right16(word, bits) & mask), at: to + 16, scale: scales)
            unsafe sink.put(knobs.decoded(relaxed_shift_right16(word, 2 &* bits) & mask), at: to + 32, scale: scales)
            unsafe sink.put(knobs.decoded(relaxed_shift_right16(word, 3 &* bits) & mask), at: to + 48, scale: scales)
            if bits < 8 { word = relaxed_shift_right16(word, 4 &* bits) }
            row &+= 4
        }
    }

    @inline(__always) private func readAnyWidth(
        _ knobs: Knobs, _ from: UnsafeRawPointer, _ sink: Sink, _ y: UnsafeMutablePointer<Float>
    ) {
        let bits = knobs.bits
        let mask: UInt32 = 1 &<< bits &- 1
        let scales = unsafe Floats(repeating: scale)
        var reader = unsafe LaneReader(from)
        let rows = unsafe units &* (32 &>> bits.trailingZeroBitCount)
        var row = 0
        while row < rows {
            unsafe sink.put(knobs.decoded(reader.next(bits: bits) & mask), at: y + row &* 16, scale: scales)
            row &+= 1
        }
    }
}
