// Encodes floats as one bit each with a scale per bucket, and decodes them. Each thread runs this code on its own
// memory. `Floats` and `Words` are SIMD vectors of 16 lanes, and `relaxed_` functions are intrinsics from C.
//
// Sums are accumulated in 32 lanes, so that enough additions are in flight. At the end, the upper half of the lanes is
// repeatedly added to the lower half. The order of additions is the same on every machine. Blocks of 512 floats are
// summed in single precision. In a longer bucket, the sums of the blocks are added in double precision.

internal import CPlatformShims

/// Encodes a vector in buckets of `bucket` floats, a multiple of 8. Each bucket consists of its scale as a float32 and
/// one bit per float, set if x < 0.
///
/// Returns the start of the first bucket with a float that is not finite, or -1.
///
/// - `l2`: whether the scale is the l2 norm rather than the mean of |x|.
/// - `feedback`: the state of error feedback, or nil. It is a vector u of the length of x and a scale for each bucket,
///   and represents the residual r = u - scale * sign(u). Storing r itself would take another pass once the scale is
///   known. The function encodes v = x + factor * r, and stores v and its scales as the new state.
package func wideEncodeSigns(
    _ x: UnsafePointer<Float>, count: Int, bucket: Int, l2: Bool,
    feedback: (u: UnsafeMutablePointer<Float>, scales: UnsafeMutablePointer<Float>)?, factor: Float,
    into out: UnsafeMutableRawPointer
) -> Int {
    guard let (u, scales) = unsafe feedback else {
        // With `.nothing`, the feedback is never written, and the vector to encode is x itself. So x stands in for it.
        let unwritten = unsafe UnsafeMutablePointer(mutating: x)
        return unsafe encodeBuckets(x, count, bucket, l2, unwritten, unwritten, .nothing, factor, out)
    }
    return unsafe factor == 1
        ? encodeBuckets(x, count, bucket, l2, u, scales, .residual, factor, out)
        : encodeBuckets(x, count, bucket, l2, u, scales, .scaledResidual, factor, out)
}

/// What error feedback adds to x: nothing, the residual itself (factor 1), or the residual times a factor.
private enum AddendKind { case nothing, residual, scaledResidual }

/// Converts the state of error feedback to the residual itself: `count` floats, followed by scales of zero.
package func wideSettleSigns(_ feedback: UnsafeMutablePointer<Float>, count: Int, bucket: Int) {
    var scale = unsafe feedback + count
    var start = 0
    while start < count {
        unsafe subtractSigns(feedback + start, count &- start < bucket ? count &- start : bucket, scale.pointee)
        unsafe scale.pointee = 0
        unsafe scale += 1
        start &+= bucket
    }
}

/// The loop of `wideEncodeSigns`. It is inlined once for each `kind`, so that the tests of `kind` cost nothing.
@inline(always)
private func encodeBuckets(
    _ x: UnsafePointer<Float>, _ count: Int, _ bucket: Int, _ l2: Bool, _ feedback: UnsafeMutablePointer<Float>,
    _ scales: UnsafeMutablePointer<Float>, _ kind: AddendKind, _ factor: Float, _ out: UnsafeMutableRawPointer
) -> Int {
    var out = unsafe out
    var storedScale = unsafe scales
    var start = 0
    while start < count {
        let size = count &- start < bucket ? count &- start : bucket
        let addend = unsafe Addend(kind: kind, scale: kind == .nothing ? 0 : storedScale.pointee, factor: factor)
        // The default bucket gets its own copy, in which the compiler knows the length and the norm.
        let scale =
            unsafe size == 512 && !l2
            ? encodeBucket(x + start, 512, false, feedback + start, addend, out)
            : encodeBucket(x + start, size, l2, feedback + start, addend, out)
        guard scale >= 0 else { return start }
        if kind != .nothing {
            unsafe storedScale.pointee = scale
            unsafe storedScale += 1
        }
        unsafe out += 4 &+ ((size &+ 7) &>> 3)  // the scale, and ceil(size / 8) bytes of signs
        start &+= size
    }
    return -1
}

/// The term that error feedback adds to x: factor * (u - scale * sign(u)).
private struct Addend {
    let kind: AddendKind
    let scale, factor: Float
}

/// Encodes one bucket. Returns its scale, or -1 if a float is not finite.
@inline(always)
private func encodeBucket(
    _ x: UnsafePointer<Float>, _ count: Int, _ l2: Bool, _ feedback: UnsafeMutablePointer<Float>, _ addend: Addend,
    _ out: UnsafeMutableRawPointer
) -> Float {
    let floatsPerBlock = 512
    var total = 0.0  // the sum of v^2 for `l2`, otherwise of |v|
    var start = 0
    while start < count {
        let size = count &- start < floatsPerBlock ? count &- start : floatsPerBlock
        // The floats that are encoded. With error feedback, `packSigns` writes them there.
        let v = unsafe UnsafePointer(feedback + start)
        let sum = unsafe packSigns(x + start, size, feedback + start, addend, out + (4 &+ (start &>> 3)))
        if l2 {
            total += unsafe sumSquares(v, count: size)
        } else {
            // The float32 sum may overflow although all floats are finite. It is then recomputed in double precision.
            total += sum < .infinity ? Double(sum) : unsafe sumMagnitudes(v, size)
        }
        start &+= size
    }
    guard total < .infinity else { return -1 }
    var scale = Float(l2 ? total.squareRoot() : total / Double(count))
    if scale == .infinity { scale = .greatestFiniteMagnitude }
    unsafe out.storeBytes(of: scale, as: Float.self)
    return scale
}

/// Packs one bit per float, set if x < 0, and returns the sum of |x|. With error feedback, does this for v = x plus the
/// addend, and stores v in `feedback`.
@inline(always)
private func packSigns(
    _ x: UnsafePointer<Float>, _ count: Int, _ feedback: UnsafeMutablePointer<Float>, _ addend: Addend,
    _ out: UnsafeMutableRawPointer
) -> Float {
    let hasFeedback = addend.kind != .nothing
    let scaleBits = unsafe unsafeBitCast(Floats(repeating: addend.scale), to: Words.self)
    let factor = Floats(repeating: addend.factor)
    var sum0 = Floats()
    var sum1 = Floats()
    /// Adds the magnitudes of the 16 floats at `i` to `sum`. Returns words whose top bits are set where v < 0.
    @inline(always) func signWords(_ i: Int, _ sum: inout Floats) -> Words {
        var v = unsafe load(x + i)
        if hasFeedback {
            v = unsafe relaxed_fma16(residualOf(load(feedback + i), scaleBits), factor, v)
            // The code uses the sign bit of v, so v must not be -0.0. A sum is -0.0 only if both terms are, and a
            // residual never is. But a negative product may underflow to -0.0; adding zero turns that into 0.0.
            if addend.kind == .scaledResidual { v = v + Floats() }
            unsafe storeFloats(v, to: feedback + i)
        }
        let word = unsafe unsafeBitCast(v, to: Words.self)
        sum = unsafe relaxed_add16(sum, unsafeBitCast(word & 0x7FFF_FFFF, to: Floats.self))
        return hasFeedback ? word : relaxed_below16(v, Floats())
    }
    var i = 0
    while i &+ 64 <= count {
        let bits = relaxed_top_bits64(
            signWords(i, &sum0), signWords(i &+ 16, &sum1), signWords(i &+ 32, &sum0), signWords(i &+ 48, &sum1))
        unsafe out.storeBytes(of: bits, toByteOffset: i &>> 3, as: UInt64.self)
        i &+= 64
    }
    let sixteen = relaxed_add16(sum0, sum1)
    let eight = sixteen.lowHalf + sixteen.highHalf
    let four = eight.lowHalf + eight.highHalf
    var sum = (four.x + four.z) + (four.y + four.w)
    var byte: UInt8 = 0
    while i < count {
        var v = unsafe x[i]
        if hasFeedback {
            let u = unsafe feedback[i]
            v = v.addingProduct(u - (u < 0 ? -addend.scale : addend.scale), addend.factor) + 0
            unsafe feedback[i] = v
        }
        sum += v.magnitude
        if v < 0 { byte |= 1 &<< UInt8(truncatingIfNeeded: i & 7) }
        if i & 7 == 7 || i == count &- 1 {
            unsafe out.storeBytes(of: byte, toByteOffset: i &>> 3, as: UInt8.self)
            byte = 0
        }
        i &+= 1
    }
    return sum
}

/// u - scale * sign(u), where u is not -0.0. `scaleBits` is the bit pattern of the scale, which is not negative.
@inline(__always) private func residualOf(_ u: Floats, _ scaleBits: Words) -> Floats {
    let signedScale = unsafe (unsafeBitCast(u, to: Words.self) & 0x8000_0000) | scaleBits
    return unsafe u - unsafeBitCast(signedScale, to: Floats.self)
}

/// Replaces u by u - scale * sign(u).
@inline(__always) private func subtractSigns(_ u: UnsafeMutablePointer<Float>, _ count: Int, _ scale: Float) {
    let scaleBits = unsafe unsafeBitCast(Floats(repeating: scale), to: Words.self)
    var i = 0
    while i &+ 16 <= count {
        unsafe storeFloats(residualOf(load(u + i), scaleBits), to: u + i)
        i &+= 16
    }
    while i < count {
        unsafe u[i] -= u[i] < 0 ? -scale : scale
        i &+= 1
    }
}

/// The sum of the squares of `count` floats in double precision, which does not overflow for finite floats.
@inline(never) private func sumSquares(_ x: UnsafePointer<Float>, count: Int) -> Double {
    var a = SIMD8<Double>()
    var b = SIMD8<Double>()
    var i = 0
    while i &+ 16 <= count {
        let v = unsafe load(x + i)
        let low = relaxed_low_doubles(v)
        let high = relaxed_high_doubles(v)
        a = a + low * low
        b = b + high * high
        i &+= 16
    }
    var sum = total(a + b)
    while i < count {
        let value = unsafe Double(x[i])
        sum += value * value
        i &+= 1
    }
    return sum
}

/// The sum of |x| in double precision.
@inline(never) private func sumMagnitudes(_ x: UnsafePointer<Float>, _ count: Int) -> Double {
    var sum = 0.0
    var i = 0
    while i < count {
        unsafe sum += Double(x[i].magnitude)
        i &+= 1
    }
    return sum
}

/// Decodes buckets: y = Q(x) or, if `adding`, y += multiplier * Q(x). Q(x) is the bucket's scale times sign(x).
///
/// Returns the offset in `from` of the first invalid byte, or -1.
///
/// - `streaming`: whether to use non-temporal stores. `y` must then be aligned to 16 bytes, and the caller must call
///   `relaxed_store_fence` at the end.
package func wideDecodeSigns(
    _ from: UnsafeRawPointer, count: Int, bucket: Int, streaming: Bool, adding: Bool, scale multiplier: Float,
    into y: UnsafeMutablePointer<Float>
) -> Int {
    let sink = Sink(streaming: streaming, adding: adding)
    var offset = 0
    var start = 0
    while start < count {
        let size = count &- start < bucket ? count &- start : bucket
        let scaleBits = unsafe from.loadUnaligned(fromByteOffset: offset, as: UInt32.self)
        // The bit patterns of negative floats and of NaNs lie above that of infinity.
        let infinityBits: UInt32 = 0x7F80_0000
        guard scaleBits < infinityBits else { return offset }
        let scale = Float(bitPattern: scaleBits)
        let bits = unsafe from + (offset &+ 4)
        offset &+= 4 &+ ((size &+ 7) &>> 3)
        if size & 7 != 0 {
            let lastByte = unsafe (from + (offset &- 1)).load(as: UInt8.self)
            let paddingBits = lastByte &>> UInt8(truncatingIfNeeded: size & 7)
            guard paddingBits == 0 else { return offset &- 1 }
        }
        switch sink {
        case .store: unsafe unpackSigns(bits, size, scale, .store, multiplier, y + start)
        case .stream: unsafe unpackSigns(bits, size, scale, .stream, multiplier, y + start)
        case .add: unsafe unpackSigns(bits, size, scale, .add, multiplier, y + start)
        }
        start &+= size
    }
    return -1
}

/// Decodes one bucket: -`magnitude` for a set bit, and `magnitude` otherwise.
@inline(__always)
private func unpackSigns(
    _ bits: UnsafeRawPointer, _ count: Int, _ magnitude: Float, _ sink: Sink, _ multiplier: Float,
    _ y: UnsafeMutablePointer<Float>
) {
    let plus = Floats(repeating: magnitude)
    let minus = Floats(repeating: -magnitude)
    let multipliers = Floats(repeating: multiplier)
    var i = 0
    while i &+ 16 <= count {
        let word = unsafe bits.loadUnaligned(fromByteOffset: i &>> 3, as: UInt16.self)
        unsafe sink.put(relaxed_choose16(UInt32(word), minus, plus), at: y + i, scale: multipliers)
        i &+= 16
    }
    while i < count {
        let byte = unsafe bits.load(fromByteOffset: i &>> 3, as: UInt8.self)
        let signBit = (byte &>> UInt8(truncatingIfNeeded: i & 7)) & 1
        let value = signBit == 0 ? magnitude : -magnitude
        unsafe y[i] = sink == .add ? y[i].addingProduct(value, multiplier) : value
        i &+= 1
    }
}
