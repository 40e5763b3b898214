// Quantizes vectors in buckets. Only one thread at a time uses an instance. The code here computes the constants of
// each bucket. It also encodes the end of a bucket, which may be too short for the SIMD kernels.

internal import CPlatformShims
package import Kernels
package import Platform

#if arch(x86_64)
    internal import KernelsAVX512
#endif

/// Quantizes vectors of one length to 1 ... 16 bits per float. The codes stand for one of two kinds of values (see
/// `Scaling`). "Knobs" are evenly spaced between the smallest and the largest float of a bucket (eq. 3.1 of the book
/// "Distributed Learning Systems with First-order Methods"). "Levels" are multiples of a step that follows from the
/// bucket's norm. Q(x) stands for x after encoding and decoding.
///
/// With knobs, a bucket of n floats takes 8 + ceil(bits * n / 8) bytes: `low` and `step` as float32, then the codes.
/// Code c means fma(c, step, low). With one bit, the two knobs themselves replace `low` and `step`. With levels, a
/// bucket takes 4 bytes less, because `low` is -levels * step.
///
/// Codes come in units of 512 / gcd(bits, 32) floats. Float i of a unit belongs to lane i % 16. Each lane packs its
/// codes into 32-bit words from the lowest bit on, and the words of the 16 lanes are interleaved. The codes after the
/// last whole unit follow as one string of bits, the lowest bit of a byte first, padded with zeros.
///
/// Random rounding uses 16 bits per float (15 for codes of 16 bits), so the probability of the upper knob is accurate
/// to 2^-17. A "random block" of 128 bits thus serves 8 floats.
@safe package struct Quantizer: ~Copyable {
    package let bits: Int
    package let scaling: Scaling
    /// The number of floats in the vector, and in a bucket. A bucket has at least one.
    package private(set) var count, bucket: Int
    /// With levels, the number of significant bits in a step.
    private let stepBits: Int
    /// log2 of `floatsPerUnit`. A unit is the smallest group of floats whose codes are interleaved.
    private let unitShift: Int
    private let instructions: InstructionSet
    /// The constants of the current bucket, indexed by `BucketConstant`.
    private let constants: UnsafeMutablePointer<Float>
    /// The base and the key of the current `DrawBits`, in the form that the SIMD kernels read.
    private let randomState: UnsafeMutablePointer<UInt64>
    /// Workspace for the constants of a batch of short buckets.
    private let work: UnsafeMutablePointer<Float>

    /// A quantizer to 2^bits evenly spaced values between the minimum and the maximum of each bucket.
    package init(bits: Int, count: Int, bucket: Int, instructions: InstructionSet = .best) {
        self.init(.range, bits: bits, count: count, bucket: bucket, instructions: instructions)
    }

    /// A quantizer to signed levels. It uses the fewest bits that can hold 2 * levels + 1 codes.
    package init(levels scaling: Scaling, count: Int, bucket: Int, instructions: InstructionSet = .best) {
        let bits = Int.bitWidth - (2 * scaling.levels).leadingZeroBitCount
        self.init(scaling, bits: bits, count: count, bucket: bucket, instructions: instructions)
    }

    private init(_ scaling: Scaling, bits: Int, count: Int, bucket: Int, instructions: InstructionSet) {
        precondition(
            (1...16).contains(bits) && count >= 0 && bucket >= 1,
            "\(bits) bits, \(count) floats in buckets of \(bucket)")
        self.scaling = scaling
        stepBits = scaling.stepBits
        self.bits = bits
        unitShift = 9 - min(5, bits.trailingZeroBitCount)  // log2(512) - log2(gcd(bits, 32))
        self.count = count
        self.bucket = bucket
        self.instructions = instructions
        unsafe constants = .allocate(capacity: BucketConstant.count)
        unsafe randomState = .allocate(capacity: 4)
        unsafe work = .allocate(capacity: 3 * bucketsPerBatch)
    }

    /// Changes the length of the vectors and of their buckets.
    package mutating func resize(count: Int, bucket: Int) {
        precondition(count >= 0 && bucket >= 1, "\(count) floats in buckets of \(bucket)")
        self.count = count
        self.bucket = bucket
    }

    deinit {
        unsafe constants.deallocate()
        unsafe randomState.deallocate()
        unsafe work.deallocate()
    }

    /// The number of encoded bytes of a vector.
    package var encodedBytes: Int {
        let rest = count % bucket
        return count / bucket * encodedBytes(ofBucket: bucket) + (rest == 0 ? 0 : encodedBytes(ofBucket: rest))
    }

    private func encodedBytes(ofBucket count: Int) -> Int { scaling.headerBytes + (bits * count + 7) / 8 }

    /// The largest code.
    private var lastCode: Int { scaling == .range ? 1 << bits - 1 : 2 * scaling.levels }
    /// The encoder computes each code as a fixed-point number with this many fraction bits.
    private var fractionBits: Int { bits == 16 ? 15 : 16 }
    private var floatsPerUnit: Int { 1 << unitShift }
    /// Whether a bucket of knobs is shorter than a unit, and the kernels for strings can take all of it.
    private var hasShortBuckets: Bool {
        scaling == .range && bucket < floatsPerUnit && stringFloats(of: bucket) == bucket
    }

    /// How many of a string's `count` codes the SIMD kernels take: whole groups of 32, and only codes of up to 8 bits.
    private func stringFloats(of count: Int) -> Int { bits <= 8 ? count & ~31 : 0 }

    // MARK: Encoding

    /// Encodes `count` floats into `encodedBytes` bytes. Returns nil if all floats are finite; otherwise the index of
    /// the first float that is not, or of the start of its bucket.
    ///
    /// - `draws`: random bits, or nil to round to nearest.
    /// - `residual`: the residual r for error feedback, or nil. With it, v = x + feedback * r is encoded, and r becomes
    ///   v - Q(v).
    package func encode(
        _ x: UnsafePointer<Float>, residual: UnsafeMutablePointer<Float>?, feedback: Float, draws: DrawBits?,
        into out: UnsafeMutableRawPointer
    ) -> Int? {
        if let draws { unsafe draws.store(to: randomState) }
        let random = unsafe draws == nil ? nil : UnsafePointer(randomState)
        let randomBlocksPerBucket = UInt64((bucket + 31) / 32 * 4)
        let values = unsafe residual.map { unsafe UnsafePointer($0) } ?? x
        var out = unsafe out
        // For small vectors, find the range of the next bucket before encoding the current one. The processor then has
        // other work while it waits for the current bucket's divisions. Large vectors are limited by memory bandwidth
        // instead, and are 10% faster without this look-ahead.
        let findsRangeEarly = count < StreamingStore.leastCount
        // Encodes all whole buckets in one call: for buckets of 512 floats, separate calls and their checks would take
        // a fifth of the time.
        let codesFillBytes = bits <= 8 && 8 % bits == 0
        let batchesUnits = scaling == .range && codesFillBytes && bucket % floatsPerUnit == 0
        let batchedBuckets = (batchesUnits || hasShortBuckets) ? count / bucket : 0
        var finishedBuckets = 0
        // The floats before this index have had their residual added.
        var feedbackEnd = 0
        if batchedBuckets > 0 && batchesUnits {
            finishedBuckets = unsafe encodeUnits(
                values, buckets: batchedBuckets, units: bucket / floatsPerUnit, constants: nil, random, randomBlock: 0,
                residual, feedback, gradient: x, findsRangeEarly, out)
            // If `encodeUnits` stopped early at a bucket, it has already added the residual to that bucket.
            feedbackEnd = min(finishedBuckets + 1, batchedBuckets) * bucket
        } else if batchedBuckets > 0 {
            feedbackEnd = batchedBuckets * bucket
            if let residual = unsafe residual { _ = unsafe feedbackRange(x, residual, feedback, feedbackEnd) }
            finishedBuckets = unsafe encodeStrings(
                values, buckets: batchedBuckets, size: bucket, constants: nil, random, randomBlock: 0, residual, out)
        }
        func bucketRange(at start: Int) -> (low: Float, high: Float, limit: Double) {
            unsafe start < feedbackEnd ? findRange(values, nil, 0, start) : findRange(x, residual, feedback, start)
        }
        // Encode the remaining buckets one at a time. The kernels above also stop at a bucket with an extreme range.
        var start = finishedBuckets * bucket
        if start == count { return nil }
        unsafe out += finishedBuckets * encodedBytes(ofBucket: bucket)
        var randomBlock = UInt64(finishedBuckets) * randomBlocksPerBucket
        var nextRange = bucketRange(at: start)
        while start < count {
            let size = min(bucket, count &- start)
            let (low, high, limit) = nextRange
            guard low.isFinite && high.isFinite && limit.isFinite else { return start }
            let end = start &+ size
            if findsRangeEarly && end < count { nextRange = bucketRange(at: end) }
            if scaling == .range {
                setConstants(low: low, high: high)
                unsafe out.storeBytes(of: constants[BucketConstant.low], as: Float.self)
                unsafe out.storeBytes(of: constants[BucketConstant.step], toByteOffset: 4, as: Float.self)
            } else {
                unsafe scaling.setConstants(constants, limit: limit, bits: bits, stepBits: stepBits)
                unsafe out.storeBytes(of: constants[BucketConstant.step], as: Float.self)
            }
            unsafe out += scaling.headerBytes

            // A bucket has up to three parts: whole units, a string of codes for the SIMD kernels, and a tail.
            let units = size &>> unitShift
            let bucketResidual = unsafe residual.map { unsafe $0 + start }
            if units > 0 {
                let encodedBuckets = unsafe encodeUnits(
                    values + start, buckets: 1, units: units, constants: constants, random, randomBlock: randomBlock,
                    bucketResidual, feedback, gradient: x + start, findsRangeEarly, out)
                if encodedBuckets == 0 { return unsafe firstNaN(values, from: start) }
                unsafe out += units &* floatsPerUnit &* bits / 8
            }
            let inUnits = units &* floatsPerUnit
            let inString = stringFloats(of: size &- inUnits)
            if inString > 0 {
                let encodedBuckets = unsafe encodeStrings(
                    values + start + inUnits, buckets: 1, size: inString, constants: constants, random,
                    randomBlock: randomBlock &+ UInt64(inUnits / 8), bucketResidual?.advanced(by: inUnits), out)
                if encodedBuckets == 0 { return unsafe firstNaN(values, from: start) }
                unsafe out += inString &* bits / 8
            }
            if inUnits &+ inString < size {
                guard
                    let tailEnd = unsafe encodeTail(
                        values + start, inUnits &+ inString, size, draws, randomBlock, bucketResidual, out)
                else {
                    return unsafe firstNaN(values, from: start)
                }
                unsafe out = tailEnd
            }
            if !findsRangeEarly && end < count { nextRange = bucketRange(at: end) }
            start = end
            randomBlock &+= randomBlocksPerBucket
        }
        return nil
    }

    /// Returns the smallest and the largest float of the bucket at `start`. Also returns `limit`, the value of the
    /// highest level, which is the bucket's l2 norm or its largest magnitude. Results that `scaling` does not need are
    /// zero.
    ///
    /// If there is a residual, it is added to the floats first.
    private func findRange(
        _ x: UnsafePointer<Float>, _ residual: UnsafeMutablePointer<Float>?, _ feedback: Float, _ start: Int
    ) -> (low: Float, high: Float, limit: Double) {
        let size = min(bucket, count &- start)
        var values = unsafe x + start
        var bounds: (low: Float, high: Float) = (0, 0)
        if let residual = unsafe residual {
            bounds = unsafe feedbackRange(x + start, residual + start, feedback, size)
            unsafe values = UnsafePointer(residual) + start
        } else if !scaling.isNorm {
            bounds = unsafe range(x + start, size)
        }
        if scaling.isNorm { return unsafe (0, 0, sumOfSquares(values, count: size).squareRoot()) }
        // Adding 0 turns -0.0 into 0.0. Otherwise the sign of a zero would depend on the order of the comparisons.
        let low = bounds.low + 0
        let high = bounds.high + 0
        return (low, high, scaling == .range ? 0 : Double(max(abs(low), abs(high))))
    }

    /// Returns the index of the first NaN from `start` on. It is needed if `findRange` has missed a NaN. Infinities are
    /// ignored, because the floats before the NaN may already have been replaced by their residuals.
    private func firstNaN(_ values: UnsafePointer<Float>, from start: Int) -> Int {
        var i = start
        while unsafe i < count &- 1 && !values[i].isNaN { i &+= 1 }
        return i
    }

    /// Computes the constants of a bucket from its smallest and largest float.
    private func setConstants(low: Float, high: Float) {
        let stepCount = Float(lastCode)
        let fixedPointLimit = stepCount * Float(1 << fractionBits)
        var range = high - low
        let scale: Float
        var step: Float
        var factor: Float
        if let ordinary = ordinaryStepAndFactor(range: range, levels: stepCount, fixedPointLimit: fixedPointLimit) {
            scale = 1
            step = ordinary.step
            factor = ordinary.factor
        } else {
            if range > 1 {
                // The range is huge, and high - low may have overflowed.
                scale = 0x1p-8
                range = high * scale - low * scale
                factor = fixedPointLimit / range
                step = range / stepCount / scale
                // If `step` was rounded up, the value of the last code may overflow.
                while bits > 1 && !low.addingProduct(stepCount, step).isFinite { step = step.nextDown }
            } else {
                // A tiny step may be denormal, with few significant bits. It is rounded up if necessary, and the
                // encoder divides by the rounded step.
                scale = 0x1p64
                step = range / stepCount
                range = high * scale - low * scale
                if step * scale * stepCount < range { step = step.nextUp }
                factor = bits == 1 ? fixedPointLimit / range : Float(1 << fractionBits) / (step * scale)
            }
            // The largest float must not map to a code above the last.
            if range * factor > fixedPointLimit { factor = factor.nextDown }
        }
        unsafe constants[BucketConstant.low] = low
        unsafe constants[BucketConstant.step] = bits == 1 ? high : step
        unsafe constants[BucketConstant.offset] = -low * scale
        unsafe constants[BucketConstant.scale] = scale
        unsafe constants[BucketConstant.factor] = factor
    }

    /// Encodes the tail of a bucket, which the SIMD kernels have left, one float at a time. The tail begins at index
    /// `from`. Returns the end of the output, or nil if a float is not finite.
    private func encodeTail(
        _ values: UnsafePointer<Float>, _ from: Int, _ size: Int, _ draws: DrawBits?, _ randomBlock: UInt64,
        _ residual: UnsafeMutablePointer<Float>?, _ out: UnsafeMutableRawPointer
    ) -> UnsafeMutableRawPointer? {
        var bitString = unsafe BitStringWriter(out)
        for i in from..<size {
            let row = i / 16
            let lane = i % 16
            // As in the kernels, two rows of 16 floats share 16 random words, which are four blocks. The even row takes
            // the high bits, and the odd row the low bits. Without draws, both stand for 1/2.
            var randomBits: UInt32 = 0x8000_0000 | 1 << UInt32(fractionBits - 1)
            if let draws { randomBits = draws.block(randomBlock + UInt64(4 * (row / 2) + lane / 4))[lane % 4] }
            let fractionMask: UInt32 = (1 << UInt32(fractionBits)) - 1
            let dither = row % 2 == 0 ? randomBits >> UInt32(32 - fractionBits) : randomBits & fractionMask
            let value = unsafe values[i]
            guard value.isFinite else { return nil }
            let shifted = unsafe constants[BucketConstant.offset].addingProduct(value, constants[BucketConstant.scale])
            let fixedPoint = unsafe shifted * constants[BucketConstant.factor]
            let code = (UInt32(fixedPoint.rounded(.toNearestOrEven)) + dither) >> UInt32(fractionBits)
            if let residual = unsafe residual { unsafe residual[i] = value - decoded(code) }
            unsafe bitString.put(code, bits: bits)
        }
        return unsafe bitString.finish()
    }

    private func decoded(_ code: UInt32) -> Float {
        let low = unsafe constants[BucketConstant.low]
        let step = unsafe constants[BucketConstant.step]
        if bits == 1 { return code == 0 ? low : step }
        return low.addingProduct(Float(code), step)
    }

    // MARK: Decoding

    /// Writes Q(x) to `count` floats, or adds scale * Q(x) to them. Returns the offset of the first invalid byte, if
    /// any.
    ///
    /// The `encodedBytes` input bytes may have any content. Large vectors are written with non-temporal stores.
    package func decode(
        _ bytes: UnsafeRawPointer, adding: Bool, scale: Float, into y: UnsafeMutablePointer<Float>
    ) -> Int? {
        // Non-temporal stores need aligned addresses, in every bucket.
        let isAligned = UInt(bitPattern: y) % 16 == 0 && (bucket % 4 == 0 || bucket >= count)
        let hasStreamingKernel = floatsPerUnit <= bucket || hasShortBuckets
        let streaming = !adding && count >= StreamingStore.leastCount && isAligned && hasStreamingKernel
        defer { if streaming { relaxed_store_fence() } }
        var from = unsafe bytes
        var start = 0
        if hasShortBuckets || (scaling == .range && bucket % floatsPerUnit == 0) {
            // Decodes all whole buckets in one call: for buckets of 512 floats, separate calls and their checks would
            // take a sixth of the time.
            let batchedBuckets = count / bucket
            let finishedBuckets =
                unsafe hasShortBuckets
                ? decodeStrings(from, batchedBuckets, bucket, nil, streaming: streaming, adding: adding, scale, y)
                : decodeUnits(
                    from, batchedBuckets, bucket / floatsPerUnit, nil, streaming: streaming, adding: adding, scale, y)
            unsafe from += finishedBuckets * encodedBytes(ofBucket: bucket)
            if finishedBuckets < batchedBuckets { return unsafe from - bytes }
            start = batchedBuckets * bucket
        }
        while start < count {
            let size = min(bucket, count &- start)
            if scaling == .range {
                unsafe constants[BucketConstant.low] = from.loadUnaligned(as: Float.self)
                unsafe constants[BucketConstant.step] = from.loadUnaligned(fromByteOffset: 4, as: Float.self)
            } else {
                unsafe constants[BucketConstant.step] = from.loadUnaligned(as: Float.self)
                unsafe constants[BucketConstant.low] = -Float(scaling.levels) * constants[BucketConstant.step]
            }
            let high = decoded(UInt32(lastCode))
            let low = unsafe constants[BucketConstant.low]
            let step = unsafe constants[BucketConstant.step]
            // These comparisons also fail for a NaN. With one bit, `step` is the upper knob, which may be negative.
            guard abs(low) <= .greatestFiniteMagnitude, abs(high) <= .greatestFiniteMagnitude, high >= low,
                bits == 1 || step >= 0
            else { return unsafe from - bytes }
            unsafe from += scaling.headerBytes

            let units = size / floatsPerUnit
            // With knobs, every code is valid.
            guard unsafe scaling == .range || hasValidCodes(from, units) else { return unsafe from - bytes }
            if units > 0 {
                _ = unsafe decodeUnits(
                    from, 1, units, constants, streaming: streaming, adding: adding, scale, y + start)
            }
            unsafe from += units &* floatsPerUnit &* bits / 8
            if units &* floatsPerUnit < size {
                guard let end = unsafe decodeTail(from, units &* floatsPerUnit, size, adding, scale, y + start) else {
                    let lastByteOfTail = (bits * (size - units * floatsPerUnit) - 1) / 8
                    return unsafe from - bytes + lastByteOfTail
                }
                unsafe from = end
            }
            start &+= size
        }
        return nil
    }

    /// Decodes the floats of a bucket from `first` on. Returns the end of their bits, or nil if a code is invalid or
    /// the padding of the last byte is not zero.
    private func decodeTail(
        _ bytes: UnsafeRawPointer, _ first: Int, _ size: Int, _ adding: Bool, _ scale: Float,
        _ y: UnsafeMutablePointer<Float>
    ) -> UnsafeRawPointer? {
        let inString = stringFloats(of: size - first)
        if inString > 0 {
            let decodedBuckets = unsafe decodeStrings(
                bytes, 1, inString, constants, streaming: false, adding: adding, scale, y + first)
            if decodedBuckets == 0 { return nil }
        }
        var bitString = unsafe BitStringReader(bytes + inString * bits / 8)
        for i in first + inString..<size {
            let code = unsafe bitString.next(bits: bits)
            guard code <= lastCode else { return nil }
            let value = decoded(code)
            unsafe y[i] = adding ? y[i].addingProduct(scale, value) : value
        }
        return unsafe bitString.restIsZero ? bitString.from : nil
    }

    // MARK: Levels

    /// Decodes the levels of a bucket that `encode` has written, as integers in float32.
    ///
    /// - `bytes`: the codes of the bucket, after its step.
    /// - `size`: the number of floats in the bucket.
    /// - `first`: the index of the first level to decode, a multiple of 512.
    /// - `count`: 512, or fewer at the end of the bucket.
    package func levels(
        _ bytes: UnsafeRawPointer, bucket size: Int, from first: Int, count: Int,
        into levels: UnsafeMutablePointer<Float>
    ) {
        unsafe constants[BucketConstant.low] = -Float(scaling.levels)
        unsafe constants[BucketConstant.step] = 1
        let codes = unsafe bytes + first / 8 * bits
        let units = count / floatsPerUnit
        if units > 0 { _ = unsafe decodeUnits(codes, 1, units, constants, streaming: false, adding: false, 1, levels) }
        let rest = unsafe codes + units * floatsPerUnit * bits / 8
        if units * floatsPerUnit < count { _ = unsafe decodeTail(rest, units * floatsPerUnit, count, false, 1, levels) }
    }

    /// Whether all codes are valid. `units` is the number of groups of `floatsPerUnit` codes to check.
    private func hasValidCodes(_ codes: UnsafeRawPointer, _ units: Int) -> Bool {
        let last = UInt32(lastCode)
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideCodesAreAtMost(bits: bits, codes, units: units, last: last)
            }
        #endif
        return unsafe wideCodesAreAtMost(bits: bits, codes, units: units, last: last)
    }

    // MARK: Dispatch by instruction set

    // The encoders and decoders below return the number of buckets that they have finished. They take the `constants`
    // of a single bucket. If that is nil, they write or read the low and step in front of each bucket themselves.

    private func range(_ x: UnsafePointer<Float>, _ count: Int) -> (low: Float, high: Float) {
        #if arch(x86_64)
            if instructions == .avx512 { return unsafe KernelsAVX512.wideRange(x, count: count) }
        #endif
        return unsafe wideRange(x, count: count)
    }

    /// Sets residual = x + scale * residual, and returns the range of the result.
    private func feedbackRange(
        _ x: UnsafePointer<Float>, _ residual: UnsafeMutablePointer<Float>, _ scale: Float, _ count: Int
    ) -> (low: Float, high: Float) {
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideFeedbackRange(x, residual: residual, scale: scale, count: count)
            }
        #endif
        return unsafe wideFeedbackRange(x, residual: residual, scale: scale, count: count)
    }

    private func encodeUnits(
        _ x: UnsafePointer<Float>, buckets: Int, units: Int, constants: UnsafePointer<Float>?,
        _ randomState: UnsafePointer<UInt64>?, randomBlock: UInt64, _ residual: UnsafeMutablePointer<Float>?,
        _ feedback: Float, gradient: UnsafePointer<Float>, _ findsRangeEarly: Bool, _ out: UnsafeMutableRawPointer
    ) -> Int {
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideQuantize(
                    bits: bits, x, buckets: buckets, units: units, map: constants, draw: randomState,
                    block: randomBlock,
                    residual: residual, feedback: feedback, gradient: gradient, isAhead: findsRangeEarly, into: out)
            }
        #endif
        return unsafe wideQuantize(
            bits: bits, x, buckets: buckets, units: units, map: constants, draw: randomState, block: randomBlock,
            residual: residual, feedback: feedback, gradient: gradient, isAhead: findsRangeEarly, into: out)
    }

    private func encodeStrings(
        _ x: UnsafePointer<Float>, buckets: Int, size: Int, constants: UnsafePointer<Float>?,
        _ randomState: UnsafePointer<UInt64>?, randomBlock: UInt64, _ residual: UnsafeMutablePointer<Float>?,
        _ out: UnsafeMutableRawPointer
    ) -> Int {
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideQuantizeStrings(
                    bits: bits, x, buckets: buckets, size: size, map: constants, draw: randomState, block: randomBlock,
                    residual: residual, work: work, into: out)
            }
        #endif
        return unsafe wideQuantizeStrings(
            bits: bits, x, buckets: buckets, size: size, map: constants, draw: randomState, block: randomBlock,
            residual: residual, work: work, into: out)
    }

    private func decodeStrings(
        _ from: UnsafeRawPointer, _ buckets: Int, _ size: Int, _ constants: UnsafePointer<Float>?, streaming: Bool,
        adding: Bool, _ scale: Float, _ y: UnsafeMutablePointer<Float>
    ) -> Int {
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideDequantizeStrings(
                    bits: bits, from, buckets: buckets, size: size, map: constants, lastCode: UInt32(lastCode),
                    streaming: streaming, adding: adding, scale: scale, into: y)
            }
        #endif
        return unsafe wideDequantizeStrings(
            bits: bits, from, buckets: buckets, size: size, map: constants, lastCode: UInt32(lastCode),
            streaming: streaming, adding: adding, scale: scale, into: y)
    }

    private func decodeUnits(
        _ from: UnsafeRawPointer, _ buckets: Int, _ units: Int, _ constants: UnsafePointer<Float>?, streaming: Bool,
        adding: Bool, _ scale: Float, _ y: UnsafeMutablePointer<Float>
    ) -> Int {
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideDequantize(
                    bits: bits, from, buckets: buckets, units: units, map: constants, streaming: streaming,
                    adding: adding, scale: scale, into: y)
            }
        #endif
        return unsafe wideDequantize(
            bits: bits, from, buckets: buckets, units: units, map: constants, streaming: streaming, adding: adding,
            scale: scale, into: y)
    }
}
