// Rounds floats to the values of a table, and looks them up again. Any thread may run this code on its own memory.

internal import CPlatformShims

/// A view of 2^bits quantization values (the book's "knobs") in ascending order. A float's code is the index of its
/// knob, and the codes form a `CodeString`.
@unsafe package struct KnobTable {
    /// The number of floats that must be readable at `knobs`, even if the table is shorter.
    package static var leastCapacity: Int { 16 }
    /// The number of floats that are coded at once. A shorter rest is padded.
    private static var floatsPerGroup: Int { 32 }

    private let knobs: UnsafePointer<Float>
    private let bits: Int

    /// `bits` must be in 1 ... 8.
    package init(_ knobs: UnsafePointer<Float>, bits: Int) {
        unsafe self.knobs = knobs
        unsafe self.bits = bits
    }

    /// The bytes of the codes of `count` floats.
    private func byteCount(of count: Int) -> Int { unsafe (bits &* count &+ 7) / 8 }

    /// The knobs of 16 codes. Up to 16 knobs fit into registers.
    @inline(__always) private func lookUp(_ codes: Words, bits: Int) -> Floats {
        if bits <= 4 { return unsafe relaxed_look_up_floats16(load(knobs), codes) }
        return unsafe floats(of: relaxed_gather16(UnsafeRawPointer(knobs).assumingMemoryBound(to: UInt32.self), codes))
    }

    // MARK: Encoding

    /// Writes the codes of `count` floats. `draws` has a random number in 0 ..< 1 for each float; if it is nil, floats
    /// are rounded to the nearest knob.
    package func encode(
        _ x: UnsafePointer<Float>, count: Int, draws: UnsafePointer<Float>?, into out: UnsafeMutableRawPointer
    ) {
        let floatsPerGroup = unsafe Self.floatsPerGroup
        let whole = count / floatsPerGroup * floatsPerGroup
        for start in stride(from: 0, to: whole, by: floatsPerGroup) {
            unsafe encodeGroup(x + start, draws: draws.map { unsafe $0 + start }, into: out + byteCount(of: start))
        }
        let rest = count - whole
        if rest == 0 { return }
        unsafe withUnsafeTemporaryAllocation(of: Float.self, capacity: 3 * floatsPerGroup) { buffer in
            unsafe buffer.initialize(repeating: 0)
            // The buffer holds one group each of floats, draws and codes.
            let padded = buffer.baseAddress!
            let paddedDraws = unsafe padded + floatsPerGroup
            let codes = unsafe UnsafeMutableRawPointer(padded + 2 * floatsPerGroup)
            unsafe padded.update(from: x + whole, count: rest)
            if let draws = unsafe draws { unsafe paddedDraws.update(from: draws + whole, count: rest) }
            unsafe encodeGroup(padded, draws: draws == nil ? nil : paddedDraws, into: codes)
            // Clears the codes of the padding in the last byte.
            let lastByte = unsafe codes + (byteCount(of: rest) - 1)
            let unusedBits = unsafe 8 * byteCount(of: rest) - bits * rest
            unsafe lastByte.storeBytes(of: lastByte.load(as: UInt8.self) & (0xFF >> unusedBits), as: UInt8.self)
            unsafe (out + byteCount(of: whole)).copyMemory(from: codes, byteCount: byteCount(of: rest))
        }
    }

    @inline(never) private func encodeGroup(
        _ x: UnsafePointer<Float>, draws: UnsafePointer<Float>?, into out: UnsafeMutableRawPointer
    ) {
        let first = unsafe codes(of: load(x), draws: draws.map { unsafe load($0) })
        let second = unsafe codes(of: load(x + 16), draws: draws.map { unsafe load($0 + 16) })
        unsafe CodeString.store(first, second, bits: bits, to: out)
    }

    @inline(__always) private func codes(of x: Floats, draws: Floats?) -> Words {
        let bits = unsafe bits
        // A binary search in each lane, for the last knob that is at most x.
        var lowerCodes = Words()
        var step = UInt32(1) &<< (bits &- 1)
        while step > 0 {
            let steps = Words(repeating: step)
            lowerCodes = unsafe lowerCodes &+ (steps & relaxed_at_least16(x, lookUp(lowerCodes &+ steps, bits: bits)))
            step = step / 2
        }
        // The last knob has no upper neighbour, so use the interval before it.
        lowerCodes = relaxed_min_words16(lowerCodes, Words(repeating: (UInt32(1) &<< bits) &- 2))
        let low = unsafe lookUp(lowerCodes, bits: bits)
        let high = unsafe lookUp(lowerCodes &+ 1, bits: bits)
        // The position between the two knobs is computed in double precision, where differences cannot overflow. A
        // float is rounded up if its position exceeds its draw, or is at least 1/2.
        let half = SIMD8<Double>(repeating: 0.5.nextDown)
        @inline(__always) func isUp(_ widen: (Floats) -> SIMD8<Double>) -> SIMD8<UInt32> {
            let position = (widen(x) - widen(low)) / (widen(high) - widen(low))
            return unsafe exceeds(position, draws.map(widen) ?? half)
        }
        let roundsUp = Words(lowHalf: isUp { relaxed_low_doubles($0) }, highHalf: isUp { relaxed_high_doubles($0) })
        // A true comparison is -1, so subtracting it adds 1. Between equal knobs the position is undefined, and the
        // lower code stays.
        return lowerCodes &- (roundsUp & relaxed_below16(low, high))
    }

    /// All ones in the lanes where a > b, and zero in the others. The sign of b - a says so, because equal numbers give
    /// +0 and b is never -0.
    @inline(__always) private func exceeds(_ a: SIMD8<Double>, _ b: SIMD8<Double>) -> SIMD8<UInt32> {
        let difference = unsafe unsafeBitCast(b - a, to: SIMD16<UInt32>.self)
        // The odd words are the upper halves of the doubles, which hold the signs.
        return 0 &- relaxed_shift_right8(difference.oddHalf, 31)
    }

    // MARK: Decoding

    /// Writes the knobs of `count` codes to `target`, or adds them times `scale`. Returns false if the bits after the
    /// last code are not zeros.
    package func decode(
        _ codes: UnsafeRawPointer, count: Int, scale: Float?, into target: UnsafeMutablePointer<Float>
    ) -> Bool {
        let floatsPerGroup = unsafe Self.floatsPerGroup
        let whole = count / floatsPerGroup * floatsPerGroup
        // The usual width gets a loop of its own.
        if unsafe bits == 4 {
            unsafe decodeGroups(codes, count: whole, bits: 4, scale: scale, into: target)
        } else {
            unsafe decodeGroups(codes, count: whole, bits: bits, scale: scale, into: target)
        }
        var reader = unsafe BitStringReader(codes + byteCount(of: whole))
        for j in whole..<count {
            let value = unsafe knobs[Int(reader.next(bits: bits))]
            if let scale { unsafe target[j] += scale * value } else { unsafe target[j] = value }
        }
        return unsafe reader.restIsZero
    }

    @inline(__always) private func decodeGroups(
        _ codes: UnsafeRawPointer, count: Int, bits: Int, scale: Float?, into target: UnsafeMutablePointer<Float>
    ) {
        @inline(__always) func put(_ values: Floats, at j: Int) {
            guard let scale else { return unsafe storeFloats(values, to: target + j) }
            unsafe storeFloats(load(target + j) + Floats(repeating: scale) * values, to: target + j)
        }
        var j = 0
        while j < count {
            let (first, second) = unsafe CodeString.load(codes + (j &>> 3) &* bits, bits: bits)
            let firstValues = unsafe lookUp(first, bits: bits)
            let secondValues = unsafe lookUp(second, bits: bits)
            put(firstValues, at: j)
            put(secondValues, at: j &+ 16)
            unsafe j &+= Self.floatsPerGroup
        }
    }
}
