// Rotates a block of floats at random, and back: random signs D, and the Walsh-Hadamard transform H. Each thread runs
// this code on its own memory.
//
// H is not normalised: H_ij = (-1)^popcount(i & j), and H H = count * I. `count` is a power of two, at least 64.
// The fast transform has log2(count) stages, and stage k replaces floats that are 2^k apart by their sum and their
// difference. The sums are formed in the same order with every instruction set. A row is 16 floats, one per SIMD lane.

internal import CPlatformShims

/// Computes y = H D x and returns |x|^2. `y` may be `x`.
///
/// - `signs`: the state of the `SignWords` generator that yields the random signs D.
@inline(never) package func wideRotate(
    _ x: UnsafePointer<Float>, count: Int, signs: UInt64, into y: UnsafeMutablePointer<Float>
) -> Float {
    var words = SignWords(state: signs)
    var squares = Floats()
    var i = 0
    while i < count {
        let rows = unsafe FourRows(x + i)
        squares = squares + rows.squares
        let (a, b, c, d) = rows.negated(words.next()).transformed.all
        unsafe storeFloats(a, to: y + i)
        unsafe storeFloats(b, to: y + (i &+ 16))
        unsafe storeFloats(c, to: y + (i &+ 32))
        unsafe storeFloats(d, to: y + (i &+ 48))
        i &+= 64
    }
    unsafe transformAcrossGroups(y, count: count)
    return total(squares)
}

/// Computes v = (D H q) * `unit` * `factor`, limited to finite floats, and writes y = v or, if `adding`, y += scale *
/// v. Overwrites `q`, which may be `y`.
///
/// - `streaming`: whether to use non-temporal stores. `y` must then be aligned to 16 bytes, and the caller must call
///   `relaxed_store_fence` at the end.
@inline(never) package func wideRotateBack(
    _ q: UnsafeMutablePointer<Float>, count: Int, signs: UInt64, unit: Float, factor: Float, streaming: Bool,
    adding: Bool, scale: Float, into y: UnsafeMutablePointer<Float>
) {
    unsafe transformAcrossGroups(q, count: count)
    let rows = unsafe RestoredRows(q: q, count: count, signs: signs, unit: unit, factor: factor, scale: scale, y: y)
    switch Sink(streaming: streaming, adding: adding) {
    case .store: unsafe rows.write(.store)
    case .stream: unsafe rows.write(.stream)
    case .add: unsafe rows.write(.add)
    }
}

/// The generator's state for the signs from float `start` on. `start` must be a multiple of 64.
@inline(__always) func signState(seed: UInt64, start: Int) -> UInt64 {
    seed &+ UInt64(truncatingIfNeeded: start &>> 6) &* SignWords.increment
}

/// The SplitMix64 sequence (Steele et al. 2014). Each word has the signs of 64 floats, the first one lowest.
///
/// We use it instead of `DrawBits` because a decoder in another language must reproduce the signs, and SplitMix64 takes
/// only three lines.
private struct SignWords {
    static var increment: UInt64 { @inline(__always) get { 0x9E37_79B9_7F4A_7C15 } }
    var state: UInt64

    @inline(__always) mutating func next() -> UInt64 {
        state &+= Self.increment
        var z = (state ^ (state &>> 30)) &* 0xBF58_476D_1CE4_E5B9
        z = (z ^ (z &>> 27)) &* 0x94D0_49BB_1331_11EB
        return z ^ (z &>> 31)
    }
}

/// A group of 64 floats in registers.
private struct FourRows {
    let all: (Floats, Floats, Floats, Floats)

    @inline(__always) init(_ a: Floats, _ b: Floats, _ c: Floats, _ d: Floats) { all = (a, b, c, d) }
    @inline(__always) init(_ x: UnsafePointer<Float>) {
        all = unsafe (load(x), load(x + 16), load(x + 32), load(x + 48))
    }

    var squares: Floats {
        @inline(__always) get {
            let (a, b, c, d) = all
            return relaxed_fma16(d, d, relaxed_fma16(c, c, relaxed_fma16(b, b, a * a)))
        }
    }

    /// Negates float i if bit i of `signs` is set.
    @inline(__always) func negated(_ signs: UInt64) -> FourRows {
        FourRows(
            relaxed_negate16(all.0, UInt32(truncatingIfNeeded: signs)),
            relaxed_negate16(all.1, UInt32(truncatingIfNeeded: signs &>> 16)),
            relaxed_negate16(all.2, UInt32(truncatingIfNeeded: signs &>> 32)),
            relaxed_negate16(all.3, UInt32(truncatingIfNeeded: signs &>> 48)))
    }

    /// Applies the first six stages of the Hadamard transform, which combine floats within this group.
    var transformed: FourRows {
        @inline(__always) get {
            let a = relaxed_hadamard16(all.0)
            let b = relaxed_hadamard16(all.1)
            let c = relaxed_hadamard16(all.2)
            let d = relaxed_hadamard16(all.3)
            return FourRows((a + b) + (c + d), (a - b) + (c - d), (a + b) - (c + d), (a - b) - (c - d))
        }
    }
}

/// The stages of H that combine floats at least 64 apart, two stages in each pass.
@inline(__always) private func transformAcrossGroups(_ y: UnsafeMutablePointer<Float>, count: Int) {
    var distance = 64
    while 4 &* distance <= count {
        var start = 0
        while start < count {
            var i = start
            while i < start &+ distance {
                let first = unsafe y + i
                let third = unsafe y + (i &+ 2 &* distance)
                let a = unsafe load(first)
                let b = unsafe load(first + distance)
                let c = unsafe load(third)
                let d = unsafe load(third + distance)
                unsafe storeFloats((a + b) + (c + d), to: first)
                unsafe storeFloats((a - b) + (c - d), to: first + distance)
                unsafe storeFloats((a + b) - (c + d), to: third)
                unsafe storeFloats((a - b) - (c - d), to: third + distance)
                i &+= 16
            }
            start &+= 4 &* distance
        }
        distance &*= 4
    }
    // If the number of stages is odd, one is left.
    guard distance < count else { return }
    var i = 0
    while i < distance {
        let a = unsafe load(y + i)
        let b = unsafe load(y + (i &+ distance))
        unsafe storeFloats(a + b, to: y + i)
        unsafe storeFloats(a - b, to: y + (i &+ distance))
        i &+= 16
    }
}

/// The last pass of `wideRotateBack`.
@unsafe private struct RestoredRows {
    let q: UnsafePointer<Float>
    let count: Int
    let signs: UInt64
    let unit, factor, scale: Float
    let y: UnsafeMutablePointer<Float>

    @inline(__always) func write(_ sink: Sink) {
        var words = unsafe SignWords(state: signs)
        let scales = unsafe Floats(repeating: scale)
        var i = 0
        while unsafe i < count {
            let (a, b, c, d) = unsafe FourRows(q + i).transformed.negated(words.next()).all
            unsafe sink.put(scaled(a), at: y + i, scale: scales)
            unsafe sink.put(scaled(b), at: y + (i &+ 16), scale: scales)
            unsafe sink.put(scaled(c), at: y + (i &+ 32), scale: scales)
            unsafe sink.put(scaled(d), at: y + (i &+ 48), scale: scales)
            i &+= 64
        }
    }

    /// Multiplies twice, because `unit` * `factor` may be too small for a float. Adding 0 turns -0.0 into 0.0.
    @inline(__always) private func scaled(_ row: Floats) -> Floats {
        let values = unsafe relaxed_fma16(row * unit, Floats(repeating: factor), Floats())
        let largestFloat = Floats(repeating: .greatestFiniteMagnitude)
        return relaxed_max16(relaxed_min16(values, largestFloat), Floats(repeating: -.greatestFiniteMagnitude))
    }
}
