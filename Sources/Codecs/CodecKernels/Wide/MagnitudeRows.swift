// Counts and collects floats whose magnitude reaches a threshold. Each thread runs this code on its own memory.
// Magnitudes are compared as the lower 31 bits of the floats, which have the same order. Infinities and NaNs are the
// largest. A row is 16 floats, one per SIMD lane.

internal import CPlatformShims

/// For each of seven thresholds, counts how many of `count` floats have at least that magnitude. The thresholds are bit
/// patterns below 2^31.
package func wideCountMagnitudes(
    _ x: UnsafePointer<Float>, count: Int, thresholds: UnsafePointer<UInt32>, into counts: UnsafeMutablePointer<Int>
) {
    let t0 = unsafe minusOne(thresholds[0])
    let t1 = unsafe minusOne(thresholds[1])
    let t2 = unsafe minusOne(thresholds[2])
    let t3 = unsafe minusOne(thresholds[3])
    let t4 = unsafe minusOne(thresholds[4])
    let t5 = unsafe minusOne(thresholds[5])
    let t6 = unsafe minusOne(thresholds[6])
    // One counter for each threshold. A true comparison is -1, so subtracting it adds 1.
    var c0 = Words()
    var c1 = Words()
    var c2 = Words()
    var c3 = Words()
    var c4 = Words()
    var c5 = Words()
    var c6 = Words()
    var i = 0
    while i &+ 16 <= count {
        let m = unsafe magnitudes(x + i)
        c0 = c0 &- relaxed_above16(m, t0)
        c1 = c1 &- relaxed_above16(m, t1)
        c2 = c2 &- relaxed_above16(m, t2)
        c3 = c3 &- relaxed_above16(m, t3)
        c4 = c4 &- relaxed_above16(m, t4)
        c5 = c5 &- relaxed_above16(m, t5)
        c6 = c6 &- relaxed_above16(m, t6)
        i &+= 16
    }
    unsafe counts[0] = total(c0)
    unsafe counts[1] = total(c1)
    unsafe counts[2] = total(c2)
    unsafe counts[3] = total(c3)
    unsafe counts[4] = total(c4)
    unsafe counts[5] = total(c5)
    unsafe counts[6] = total(c6)
    while i < count {
        let magnitude = unsafe x[i].bitPattern & 0x7FFF_FFFF
        var k = 0
        while k < 7 {
            if unsafe magnitude >= thresholds[k] { unsafe counts[k] = counts[k] &+ 1 }
            k &+= 1
        }
        i &+= 1
    }
}

/// The threshold minus 1, in every lane. SIMD integers can only be compared with "greater than", so x >= threshold is
/// computed as x > threshold - 1.
@inline(__always) private func minusOne(_ threshold: UInt32) -> Words { Words(repeating: threshold &- 1) }

@inline(__always) private func magnitudes(_ x: UnsafePointer<Float>) -> Words {
    unsafe unsafeBitCast(load(x), to: Words.self) & 0x7FFF_FFFF
}

@inline(__always) private func total(_ counts: Words) -> Int {
    var sum = 0
    var lane = 0
    while lane < 16 {
        sum &+= Int(counts[lane])
        lane &+= 1
    }
    return sum
}

/// Appends every float whose magnitude is at least `threshold` to the output, together with its index. Indices are
/// counted from `first`. `threshold` is a bit pattern below 2^31.
///
/// Returns the number of appended floats, or -1 if that number would exceed `capacity` - 64. May overwrite up to 64
/// elements after the appended ones.
package func wideCollectMagnitudes(
    _ x: UnsafePointer<Float>, count: Int, threshold: UInt32, first: UInt16, capacity: Int,
    places: UnsafeMutablePointer<UInt16>, values: UnsafeMutablePointer<Float>
) -> Int {
    let thresholdMinusOne = minusOne(threshold)
    var appended = 0
    var i = 0
    @inline(__always) func select(_ from: UnsafePointer<Float>) -> Words {
        unsafe relaxed_above16(magnitudes(from), thresholdMinusOne)
    }
    while i &+ 64 <= count {
        let from = unsafe x + i
        let mask = unsafe relaxed_top_bits64(select(from), select(from + 16), select(from + 32), select(from + 48))
        guard appended &+ 64 <= capacity else { return -1 }
        let place = first &+ UInt16(truncatingIfNeeded: i)
        unsafe append(mask, from, place, places, values, &appended)
        i &+= 64
    }
    guard appended &+ 64 <= capacity else { return -1 }
    while i < count {
        if unsafe x[i].bitPattern & 0x7FFF_FFFF >= threshold {
            unsafe places[appended] = first &+ UInt16(truncatingIfNeeded: i)
            unsafe values[appended] = x[i]
            appended &+= 1
        }
        i &+= 1
    }
    return appended
}

/// Appends each element of a block of 64 whose bit is set in `mask`.
@inline(__always)
private func append(
    _ mask: UInt64, _ from: UnsafePointer<Float>, _ first: UInt16, _ places: UnsafeMutablePointer<UInt16>,
    _ values: UnsafeMutablePointer<Float>, _ appended: inout Int
) {
    var mask = mask
    @inline(__always) func writeLowest() {
        let place = mask.trailingZeroBitCount & 63
        unsafe places[appended] = first &+ UInt16(truncatingIfNeeded: place)
        unsafe values[appended] = from[place]
    }
    // Usually few bits are set. So the first two set bits are handled without branches, which would often be
    // mispredicted. If no set bit is left, a dummy element is written but not counted.
    writeLowest()
    appended &+= mask == 0 ? 0 : 1
    mask &= mask &- 1
    writeLowest()
    appended &+= mask == 0 ? 0 : 1
    mask &= mask &- 1
    while mask != 0 {
        writeLowest()
        appended &+= 1
        mask &= mask &- 1
    }
}

/// Chooses each of `count` floats x with probability min(1, |x| / scale), and appends the chosen floats and their
/// indices to the output. Indices are counted from `first`. Returns the number of appended floats. May overwrite up to
/// 64 elements after the appended ones.
///
/// - `draw`: base and key of a `DrawBits`. Each float takes 32 bits.
/// - `block`: the first block to draw from.
package func wideSampleMagnitudes(
    _ x: UnsafePointer<Float>, count: Int, scale: Float, draw: UnsafePointer<UInt64>, block: UInt64, first: UInt16,
    places: UnsafeMutablePointer<UInt16>, values: UnsafeMutablePointer<Float>
) -> Int {
    var drawn = unsafe RandomWords(draw, block: block)
    let certain = Floats(repeating: scale)
    // 31 random bits times this are uniform between 0 and `scale`. A float is chosen if its magnitude is above that.
    let unit = Floats(repeating: scale * 0x1p-31)
    var appended = 0
    var i = 0
    @inline(__always) func select(_ from: UnsafePointer<Float>) -> Words {
        let magnitude = unsafe unsafeBitCast(magnitudes(from), to: Floats.self)
        let limit = relaxed_float_of16(relaxed_shift_right16(drawn.next(), 1)) * unit
        return relaxed_below16(limit, magnitude) | relaxed_at_least16(magnitude, certain)
    }
    while i &+ 64 <= count {
        let from = unsafe x + i
        let mask = unsafe relaxed_top_bits64(select(from), select(from + 16), select(from + 32), select(from + 48))
        let place = first &+ UInt16(truncatingIfNeeded: i)
        unsafe append(mask, from, place, places, values, &appended)
        i &+= 64
    }
    while i < count {
        let limits = relaxed_float_of16(relaxed_shift_right16(drawn.next(), 1)) * unit
        var lane = 0
        while lane < 16 && i < count {
            let magnitude = unsafe x[i].magnitude
            if limits[lane] < magnitude || magnitude >= scale {
                unsafe places[appended] = first &+ UInt16(truncatingIfNeeded: i)
                unsafe values[appended] = x[i]
                appended &+= 1
            }
            lane &+= 1
            i &+= 1
        }
    }
    return appended
}

/// Returns how many of `count` floats have at least the magnitude `threshold`, and stores the sum of the other
/// magnitudes in `sum`, in double precision.
package func wideSumSmaller(
    _ x: UnsafePointer<Float>, count: Int, threshold: Float, sum: UnsafeMutablePointer<Double>
) -> Int {
    let limit = Floats(repeating: threshold)
    var largeCounts = Words()
    var a = SIMD8<Double>()
    var b = SIMD8<Double>()
    var i = 0
    while i &+ 16 <= count {
        let m = unsafe magnitudes(x + i)
        let isLarge = unsafe relaxed_at_least16(unsafeBitCast(m, to: Floats.self), limit)
        let small = unsafe unsafeBitCast(m & ~isLarge, to: Floats.self)
        largeCounts = largeCounts &- isLarge
        a = a + relaxed_low_doubles(small)
        b = b + relaxed_high_doubles(small)
        i &+= 16
    }
    var largeCount = total(largeCounts)
    var smallSum = total(a + b)
    while i < count {
        let magnitude = unsafe x[i].magnitude
        if magnitude >= threshold { largeCount &+= 1 } else { smallSum += Double(magnitude) }
        i &+= 1
    }
    unsafe sum.pointee = smallSum
    return largeCount
}

/// Computes v = x + factor * r, stores it in u, and appends elements of v as `wideCollectMagnitudes` does. The outputs
/// must have room for all elements.
///
/// On entry, u is the v of the previous message, whose elements with |u| >= `chosen` were sent. The residual r is 0 for
/// these, and u elsewhere. `chosen` is a bit pattern, at most 2^31.
///
/// - `masks`: room for one mask for each 64 floats. Elements are appended 512 floats after their comparison. Their
///   stores and comparisons have completed by then, which makes mispredicted branches cheaper.
package func wideCollectSums(
    _ x: UnsafePointer<Float>, feedback u: UnsafeMutablePointer<Float>, factor: Float, chosen: UInt32, count: Int,
    threshold: UInt32, first: UInt16, masks: UnsafeMutablePointer<UInt64>, places: UnsafeMutablePointer<UInt16>,
    values: UnsafeMutablePointer<Float>
) -> Int {
    let adder = ResidualAdder(factor: factor, chosen: chosen)
    let thresholdMinusOne = minusOne(threshold)
    let lag = 512
    var appended = 0
    var i = 0
    @inline(__always) func select(_ i: Int) -> Words {
        unsafe relaxed_above16(bits(of: adder.add(x + i, u + i)) & 0x7FFF_FFFF, thresholdMinusOne)
    }
    @inline(__always) func appendGroup(_ i: Int) {
        unsafe append(
            masks[i &>> 6], UnsafePointer(u + i), first &+ UInt16(truncatingIfNeeded: i), places, values, &appended)
    }
    while i &+ 64 <= count {
        unsafe masks[i &>> 6] = relaxed_top_bits64(select(i), select(i &+ 16), select(i &+ 32), select(i &+ 48))
        if i >= lag { appendGroup(i &- lag) }
        i &+= 64
    }
    var pending = i < lag ? 0 : i &- lag
    while pending < i {
        appendGroup(pending)
        pending &+= 64
    }
    while i < count {
        if unsafe adder.addOne(x + i, u + i).bitPattern & 0x7FFF_FFFF >= threshold {
            unsafe places[appended] = first &+ UInt16(truncatingIfNeeded: i)
            unsafe values[appended] = u[i]
            appended &+= 1
        }
        i &+= 1
    }
    return appended
}

/// Computes v = x + factor * r and stores it in u. The residual r is 0 where |u| >= `chosen`, and u elsewhere. `chosen`
/// is a bit pattern, at most 2^31.
package func wideAddFeedback(
    _ x: UnsafePointer<Float>, feedback u: UnsafeMutablePointer<Float>, factor: Float, chosen: UInt32, count: Int
) {
    let adder = ResidualAdder(factor: factor, chosen: chosen)
    var i = 0
    while i &+ 16 <= count {
        _ = unsafe adder.add(x + i, u + i)
        i &+= 16
    }
    while i < count {
        _ = unsafe adder.addOne(x + i, u + i)
        i &+= 1
    }
}

/// Sets u to 0 where its magnitude is at least `chosen`, which is at most 2^31.
package func wideClearMagnitudes(_ u: UnsafeMutablePointer<Float>, count: Int, chosen: UInt32) {
    let limit = minusOne(chosen)
    var i = 0
    while i &+ 16 <= count {
        unsafe storeFloats(floats(of: bits(of: load(u + i)) & ~relaxed_above16(magnitudes(u + i), limit)), to: u + i)
        i &+= 16
    }
    while i < count {
        if unsafe u[i].bitPattern & 0x7FFF_FFFF >= chosen { unsafe u[i] = 0 }
        i &+= 1
    }
}

/// Computes x + factor * u, where the elements of u that were sent in the last message count as 0.
private struct ResidualAdder {
    let factor: Float
    let chosen: UInt32

    @inline(__always) func add(_ x: UnsafePointer<Float>, _ u: UnsafeMutablePointer<Float>) -> Floats {
        unsafe relaxed_prefetch(x + prefetchDistance)
        unsafe relaxed_prefetch(u + prefetchDistance)
        let residual = unsafe bits(of: load(u)) & ~relaxed_above16(magnitudes(u), minusOne(chosen))
        let v = unsafe relaxed_fma16(floats(of: residual), Floats(repeating: factor), load(x))
        unsafe storeFloats(v, to: u)
        return v
    }

    @inline(__always) func addOne(_ x: UnsafePointer<Float>, _ u: UnsafeMutablePointer<Float>) -> Float {
        let residual = unsafe u.pointee.bitPattern & 0x7FFF_FFFF >= chosen ? 0 : u.pointee
        unsafe u.pointee = x.pointee.addingProduct(residual, factor)
        return unsafe u.pointee
    }
}
