// Encodes and decodes the block formats MXFP4, MXFP8, NF4 and 8-bit integers. A bucket is a scale and a string of
// codes, and each code stands for a level of the format times the scale. Each thread runs this code on its own memory.
//
// A row is 16 floats, one per SIMD lane. A "pattern" is the bits of a float32. Without the sign, patterns have the same
// order as magnitudes.

internal import CPlatformShims

/// A format whose floats share a scale in short buckets, which its specification calls blocks.
package enum BlockFormat: UInt8, Sendable {
    /// The Microscaling formats MXFP4 (E2M1) and MXFP8 (E4M3 or E5M2) of the Open Compute Project.
    case e2m1, e4m3, e5m2
    /// NormalFloat4: quantiles of the normal distribution (Dettmers et al. 2023).
    case nf4
    /// The integers -127 ... 127, in two's complement.
    case int8

    /// The number of bits in a code.
    package var bits: Int {
        @inline(__always) get {
            switch self {
            case .e2m1, .nf4: 4
            case .e4m3, .e5m2, .int8: 8
            }
        }
    }

    /// Whether the scale is a power of two, stored as its exponent plus 127 in one byte. Other scales are float32.
    package var isMicroscaling: Bool {
        @inline(__always) get {
            switch self {
            case .e2m1, .e4m3, .e5m2: true
            case .nf4, .int8: false
            }
        }
    }

    package var scaleBytes: Int { @inline(__always) get { isMicroscaling ? 1 : 4 } }
}

/// Indices into the table of a format, which `BlockCoder` passes to the SIMD kernels as an array of floats.
enum BlockTable {
    /// The levels of the first 16 codes.
    static var levels: Int { @inline(__always) get { 0 } }
    /// The largest level.
    static var largestLevel: Int { @inline(__always) get { 16 } }
    /// The largest scale whose product with the largest level is finite.
    static var largestScale: Int { @inline(__always) get { 17 } }

    // The rest is for `nf4`, and has an entry for each of the eight pairs of codes 2 p and 2 p + 1.

    /// The largest float that belongs to the pair.
    static var ends: Int { @inline(__always) get { 24 } }
    /// For nearest rounding, the largest float with the even code. For stochastic rounding, the level of the odd code.
    static var pivots: Int { @inline(__always) get { 32 } }
    /// For stochastic rounding, a float at the distance t from the pivot has the code `codes` + `slopes` t + `bends`
    /// |t|, in fixed point with 16 fraction bits. This interpolates between the odd code and its two neighbours.
    static var codes: Int { @inline(__always) get { 40 } }
    static var slopes: Int { @inline(__always) get { 48 } }
    static var bends: Int { @inline(__always) get { 56 } }
    static var count: Int { @inline(__always) get { 64 } }
}

/// Encodes `buckets` buckets of `size` floats, a multiple of 32. Returns false if a float is not finite.
///
/// - `table`: see `BlockTable`.
/// - `roundsScaleUp`: for Microscaling, whether to choose the smallest scale that clips nothing.
/// - `draw`: the state of the random generator `DrawBits`, or nil to round to nearest.
/// - `randomBlock`: the first block of 128 random bits to use. Each serves 8 floats.
/// - `work`: space for 2 * `bucketsPerBatch` floats.
package func wideEncodeBlocks(
    _ format: BlockFormat, _ x: UnsafePointer<Float>, buckets: Int, size: Int, table: UnsafePointer<Float>,
    roundsScaleUp: Bool, draw: UnsafePointer<UInt64>?, block randomBlock: UInt64, work: UnsafeMutablePointer<Float>,
    into out: UnsafeMutableRawPointer
) -> Bool {
    let bucketBytes = format.scaleBytes &+ (size &* format.bits) &>> 3
    var first = 0
    while first < buckets {
        let count = buckets &- first < bucketsPerBatch ? buckets &- first : bucketsPerBatch
        let start = first &* size
        let batch = unsafe BlockBatch(
            x: x + start, count: count, size: size, table: table, draw: draw,
            randomBlock: randomBlock &+ UInt64(truncatingIfNeeded: start &>> 3), work: work,
            out: out + first &* bucketBytes)
        guard unsafe batch.findScales(format, roundsUp: roundsScaleUp) else { return false }
        switch format {
        case .e2m1: unsafe batch.writeE2M1()
        case .e4m3: unsafe batch.writeE4M3()
        case .e5m2: unsafe batch.writeE5M2()
        case .nf4: unsafe batch.writeNF4()
        case .int8: unsafe batch.writeInt8()
        }
        first &+= bucketsPerBatch
    }
    return true
}

/// Up to `bucketsPerBatch` buckets to encode.
@unsafe private struct BlockBatch {
    let x: UnsafePointer<Float>
    let count, size: Int
    let table: UnsafePointer<Float>
    let draw: UnsafePointer<UInt64>?
    let randomBlock: UInt64
    let work: UnsafeMutablePointer<Float>
    let out: UnsafeMutableRawPointer

    /// The scale of each bucket as the message has it, in the low bits of a word.
    private var storedScales: UnsafeMutablePointer<Float> { @inline(__always) get { unsafe work } }
    /// For Microscaling, the inverse of each scale, to multiply by. Other scales have no exact inverse, so for them it
    /// is the scale itself, to divide by, or 1 if the scale is 0.
    private var operands: UnsafeMutablePointer<Float> { @inline(__always) get { unsafe work + bucketsPerBatch } }

    /// Fills `storedScales` and `operands`. Returns false if a float is not finite.
    @inline(never) func findScales(_ format: BlockFormat, roundsUp: Bool) -> Bool {
        unsafe storeFloats(Floats(), to: work)
        var i = 0
        while unsafe i < count {
            let four = unsafe largestPatterns(FourBuckets(x + i &* size, size: size, left: count &- i))
            unsafe UnsafeMutableRawPointer(work + i).storeBytes(of: four, as: SIMD4<UInt32>.self)
            i &+= 4
        }
        let patterns = unsafe bits(of: load(work))
        guard relaxed_largest_word16(patterns) < 0x7F80_0000 else { return false }
        let largestLevel = unsafe table[BlockTable.largestLevel]
        let largestScale = unsafe Floats(repeating: table[BlockTable.largestScale])
        if format.isMicroscaling {
            // Adding this carries into the exponent if the fraction exceeds that of the largest level.
            let carry = roundsUp ? ~largestLevel.bitPattern & 0x7F_FFFF : 0
            let levelExponent = Words(repeating: largestLevel.bitPattern &>> 23 &- 127)
            let bucketExponents = relaxed_shift_right16(patterns &+ carry, 23)
            // The scale's exponent field is the difference, clamped to 0 ... that of the largest scale.
            let differences = relaxed_max_words16(bucketExponents, levelExponent) &- levelExponent
            let exponents = relaxed_min_words16(differences, relaxed_shift_right16(bits(of: largestScale), 23))
            unsafe storeFloats(floats(of: exponents), to: storedScales)
            // The inverse of 2^(e - 127) has the exponent field 254 - e.
            unsafe storeFloats(floats(of: relaxed_shift_left16(254 &- exponents, 23)), to: operands)
        } else {
            let scales = relaxed_min16(floats(of: patterns) / largestLevel, largestScale)
            let onesForZeros = ~relaxed_exceeds16(scales, Floats()) & Float(1).bitPattern
            unsafe storeFloats(scales, to: storedScales)
            unsafe storeFloats(floats(of: bits(of: scales) | onesForZeros), to: operands)
        }
        return true
    }

    /// The largest magnitude of each bucket, as a bit pattern. A NaN counts as larger than any number.
    @inline(__always) private func largestPatterns(_ four: FourBuckets) -> SIMD4<UInt32> {
        var (a, b, c, d) = (Words(), Words(), Words(), Words())
        var i = 0
        repeat {
            let firstRows = unsafe four.rows(at: i)
            let secondRows = unsafe four.rows(at: i &+ 16)
            a = relaxed_max_words16(a, largerPatterns(firstRows.0, secondRows.0))
            b = relaxed_max_words16(b, largerPatterns(firstRows.1, secondRows.1))
            c = relaxed_max_words16(c, largerPatterns(firstRows.2, secondRows.2))
            d = relaxed_max_words16(d, largerPatterns(firstRows.3, secondRows.3))
            i &+= 32
        } while unsafe i < size
        return relaxed_word_maxima16(a, b, c, d)
    }

    // Each format has its own function, because the compiler inlines only a limited amount into one.
    @inline(never) func writeE2M1() { unsafe write(.e2m1) }
    @inline(never) func writeE4M3() { unsafe write(.e4m3) }
    @inline(never) func writeE5M2() { unsafe write(.e5m2) }
    @inline(never) func writeNF4() { unsafe write(.nf4) }
    @inline(never) func writeInt8() { unsafe write(.int8) }

    @inline(__always) private func write(_ format: BlockFormat) {
        if unsafe draw == nil {
            unsafe write(format, stochastic: false)
        } else {
            unsafe write(format, stochastic: true)
        }
    }

    @inline(__always) private func write(_ format: BlockFormat, stochastic: Bool) {
        var random = unsafe RandomWords(stochastic ? draw : nil, block: randomBlock)
        var x = unsafe x
        var out = unsafe out
        var bucket = 0
        while unsafe bucket < count {
            if format.isMicroscaling {
                unsafe out.storeBytes(of: UInt8(truncatingIfNeeded: storedScales[bucket].bitPattern), as: UInt8.self)
            } else {
                unsafe out.storeBytes(of: storedScales[bucket], as: Float.self)
            }
            unsafe out += format.scaleBytes
            let operand = unsafe Floats(repeating: operands[bucket])
            let end = unsafe x + size
            repeat {
                let drawn = stochastic ? random.next() : Words()
                let a = unsafe codes(format, load(x), operand, stochastic ? relaxed_shift_right16(drawn, 16) : nil)
                let b = unsafe codes(format, load(x + 16), operand, stochastic ? drawn & 0xFFFF : nil)
                unsafe CodeString.store(a, b, bits: format.bits, to: out)
                unsafe prefetchTwoRows(after: x)
                unsafe out += 4 &* format.bits
                unsafe x += 32
            } while unsafe x < end
            bucket &+= 1
        }
    }

    /// The codes of a row. `dither` has 16 random bits in each lane; nil to round to nearest.
    @inline(__always) private func codes(_ format: BlockFormat, _ row: Floats, _ operand: Floats, _ dither: Words?)
        -> Words
    {
        switch format {
        case .e2m1: SmallFloat.e2m1.codes(row * operand, dither: dither)
        case .e4m3: SmallFloat.e4m3.codes(row * operand, dither: dither)
        case .e5m2: SmallFloat.e5m2.codes(row * operand, dither: dither)
        case .nf4: unsafe nf4Codes(row / operand, dither: dither)
        case .int8: integerCodes(row / operand, dither: dither)
        }
    }

    /// The codes of `nf4` for floats in -1 ... 1. It first finds the pair of codes (see `BlockTable`), because a table
    /// of eight entries fits into one register.
    @inline(__always) private func nf4Codes(_ row: Floats, dither: Words?) -> Words {
        // This line is fitted to the levels of `nf4`. Its rounded value is the float's pair, or the pair before it.
        let line = relaxed_fma16(row, Floats(repeating: 4.65), Floats(repeating: 2.755))
        let guess = relaxed_round16(relaxed_max16(line, Floats()))
        // A comparison gives -1 where it holds.
        let pair = unsafe guess &- relaxed_exceeds16(row, entries(BlockTable.ends, guess))
        let pivot = unsafe entries(BlockTable.pivots, pair)
        guard let dither else { return pair &+ pair &- relaxed_exceeds16(row, pivot) }
        let distance = row - pivot
        let straight = unsafe relaxed_fma16(distance, entries(BlockTable.slopes, pair), entries(BlockTable.codes, pair))
        let magnitude = floats(of: bits(of: distance) & 0x7FFF_FFFF)
        let fixedPoint = unsafe relaxed_fma16(magnitude, entries(BlockTable.bends, pair), straight)
        return relaxed_shift_right16(relaxed_round16(fixedPoint) &+ dither, 16)
    }

    /// For each lane, its pair's entry among the eight floats of the table from `start` on.
    @inline(__always) private func entries(_ start: Int, _ pairs: Words) -> Floats {
        let eight = unsafe UnsafeRawPointer(table + start).loadUnaligned(as: SIMD8<UInt32>.self)
        return floats(of: relaxed_look_up16(eight, pairs))
    }
}

@inline(__always) private func largerPatterns(_ a: Floats, _ b: Floats) -> Words {
    relaxed_max_words16(bits(of: a) & 0x7FFF_FFFF, bits(of: b) & 0x7FFF_FFFF)
}

/// Rounds a row to the integers -127 ... 127, and returns their bytes. Ties go to the even integer.
@inline(__always) private func integerCodes(_ row: Floats, dither: Words?) -> Words {
    let clipped = relaxed_max16(relaxed_min16(row, Floats(repeating: 127)), Floats(repeating: -127))
    // One ulp of the sum is 1, so the addition rounds to an integer.
    guard let dither else { return bits(of: clipped + 0x1.8p23) & 0xFF }
    // Adding 128 makes the number positive. Flipping bit 7 of the result subtracts it again, in two's complement.
    let fixedPoint = relaxed_fma16(clipped, Floats(repeating: 0x1p16), Floats(repeating: 128 * 0x1p16))
    return relaxed_shift_right16(relaxed_round16(fixedPoint) &+ dither, 16) ^ 0x80
}

/// Decodes what `wideEncodeBlocks` has written into y or, if `adding`, adds it times `multiplier`. Returns false if a
/// scale or a code is invalid.
///
/// - `streaming`: whether to use non-temporal stores. `y` must then be aligned to 16 bytes, and the caller must call
///   `relaxed_store_fence` at the end.
package func wideDecodeBlocks(
    _ format: BlockFormat, _ from: UnsafeRawPointer, buckets: Int, size: Int, table: UnsafePointer<Float>,
    streaming: Bool, adding: Bool, scale multiplier: Float, into y: UnsafeMutablePointer<Float>
) -> Bool {
    let decoder = unsafe BlockDecoder(
        from: from, buckets: buckets, size: size, table: table, multiplier: multiplier, y: y)
    let sink = Sink(streaming: streaming, adding: adding)
    return switch format {
    case .e2m1: unsafe decoder.readE2M1(sink)
    case .e4m3: unsafe decoder.readE4M3(sink)
    case .e5m2: unsafe decoder.readE5M2(sink)
    case .nf4: unsafe decoder.readNF4(sink)
    case .int8: unsafe decoder.readInt8(sink)
    }
}

/// The arguments of `wideDecodeBlocks`, and its loops.
@unsafe private struct BlockDecoder {
    let from: UnsafeRawPointer
    let buckets, size: Int
    let table: UnsafePointer<Float>
    let multiplier: Float
    let y: UnsafeMutablePointer<Float>

    @inline(never) func readE2M1(_ sink: Sink) -> Bool { unsafe read(.e2m1, sink) }
    @inline(never) func readE4M3(_ sink: Sink) -> Bool { unsafe read(.e4m3, sink) }
    @inline(never) func readE5M2(_ sink: Sink) -> Bool { unsafe read(.e5m2, sink) }
    @inline(never) func readNF4(_ sink: Sink) -> Bool { unsafe read(.nf4, sink) }
    @inline(never) func readInt8(_ sink: Sink) -> Bool { unsafe read(.int8, sink) }

    @inline(__always) private func read(_ format: BlockFormat, _ sink: Sink) -> Bool {
        switch sink {
        case .store: unsafe run(format, .store)
        case .stream: unsafe run(format, .stream)
        case .add: unsafe run(format, .add)
        }
    }

    @inline(__always) private func run(_ format: BlockFormat, _ sink: Sink) -> Bool {
        let levels = unsafe load(table + BlockTable.levels)
        let largestScale = unsafe table[BlockTable.largestScale].bitPattern
        let multipliers = unsafe Floats(repeating: multiplier)
        var from = unsafe from
        var y = unsafe y
        // The key of a byte is (byte ^ flip) & mask. Keys are largest for the codes that have no level: infinities,
        // NaNs and -128. So the largest key shows at the end whether all codes were valid.
        let (flip, mask): (UInt8, UInt8) = format.isMicroscaling ? (0, 0x7F) : (0x7F, 0xFF)
        var largestKeys = SIMD32<UInt8>()
        var bucket = 0
        while unsafe bucket < buckets {
            let pattern = unsafe format.scalePattern(at: from)
            guard pattern <= largestScale else { return false }
            unsafe from += format.scaleBytes
            // Buckets of zeros are common, and their scale is subnormal. Products with it would take 20 times as long.
            let leastNormal: UInt32 = 0x80_0000
            let isZero = unsafe format.isMicroscaling && pattern < leastNormal && hasOnlyZeros(format, from)
            let scale = Floats(repeating: isZero ? 1 : Float(bitPattern: pattern))
            let end = unsafe y + size
            repeat {
                if format.bits == 8 {
                    let bytes = unsafe from.loadUnaligned(as: SIMD32<UInt8>.self)
                    largestKeys = relaxed_max_bytes32(largestKeys, bytes, flip, mask)
                }
                unsafe sink.put(row(format, from, levels, scale), at: y, scale: multipliers)
                unsafe sink.put(row(format, from + 2 &* format.bits, levels, scale), at: y + 16, scale: multipliers)
                unsafe from += 4 &* format.bits
                unsafe y += 32
            } while unsafe y < end
            bucket &+= 1
        }
        // The limits are the largest keys of valid codes.
        return switch format {
        case .e2m1, .nf4: true
        case .e4m3: relaxed_largest_byte32(largestKeys) <= 0x7E
        case .e5m2: relaxed_largest_byte32(largestKeys) <= 0x7B
        case .int8: relaxed_largest_byte32(largestKeys) <= 0xFE
        }
    }

    /// Whether all codes of a Microscaling bucket are 0, apart from their signs.
    @inline(__always) private func hasOnlyZeros(_ format: BlockFormat, _ codes: UnsafeRawPointer) -> Bool {
        let magnitudes: UInt64 = format.bits == 4 ? 0x7777_7777_7777_7777 : 0x7F7F_7F7F_7F7F_7F7F
        var offset = 0
        repeat {
            if unsafe codes.loadUnaligned(fromByteOffset: offset, as: UInt64.self) & magnitudes != 0 { return false }
            offset &+= 8
        } while unsafe 8 &* offset < size &* format.bits
        return true
    }

    /// The levels of 16 codes, times `scale`. A table of 256 levels does not fit into registers, so these are computed.
    /// `halvesOfFloat8s` returns E4M3 numbers 256 times too small.
    @inline(__always) private func row(
        _ format: BlockFormat, _ from: UnsafeRawPointer, _ levels: Floats, _ scale: Floats
    ) -> Floats {
        switch format {
        case .e2m1, .nf4: unsafe relaxed_look_up_floats16(levels * scale, relaxed_load_nibbles16(from, .max))
        case .e4m3: unsafe relaxed_float_of_fp16(halvesOfFloat8s(at: from, e5m2: false)) * (256 * scale)
        case .e5m2: unsafe relaxed_float_of_fp16(halvesOfFloat8s(at: from, e5m2: true)) * scale
        case .int8: unsafe relaxed_float_of_signed_bytes16(from.loadUnaligned(as: SIMD16<UInt8>.self)) * scale
        }
    }
}

extension BlockFormat {
    /// Reads the scale of a bucket, and returns its bit pattern as a float32.
    @inline(__always) func scalePattern(at from: UnsafeRawPointer) -> UInt32 {
        guard isMicroscaling else { return unsafe from.loadUnaligned(as: UInt32.self) }
        let exponent = unsafe UInt32(from.load(as: UInt8.self))
        // The exponent 0 stands for 2^-127, which is subnormal.
        return exponent == 0 ? 0x40_0000 : exponent &<< 23
    }
}
