// Multiplies one row with a model of 8 or 16 bits per parameter, and updates this model without bias (De Sa et al.
// 2015). Every worker thread runs these functions.
//
// Each parameter is an integer, its code, times a float that all parameters share, the model's unit.
//
// The memory model is the same as in SparseKernels.swift: codes are relaxed atomics, and racing updates may be lost.
// Codes are read and written one by one; the arithmetic in between handles eight at a time.

public import CPlatformShims
package import Platform
public import Synchronization

/// The integer type that stores a parameter, as a multiple of the model's unit.
@usableFromInline
package protocol ParameterCode: FixedWidthInteger, SignedInteger, BitwiseCopyable, Sendable, AtomicRepresentable {
    static func load(_ code: UnsafeMutablePointer<Atomic<Self>>) -> Int32
    static func store(_ value: Int32, to code: UnsafeMutablePointer<Atomic<Self>>)
}

extension ParameterCode {
    /// The largest code. The smallest one is -largest.
    @inlinable package static var largest: Int32 { @inline(__always) get { Int32(truncatingIfNeeded: Self.max) } }

    /// Adds whole units to a code and clamps the result to the range of codes.
    @inlinable @inline(__always)
    static func add(_ units: Int32, to code: UnsafeMutablePointer<Atomic<Self>>) {
        unsafe store(Swift.max(-largest, Swift.min(largest, load(code) &+ units)), to: code)
    }
}

extension Int8: ParameterCode {
    @inlinable @inline(__always) package static func load(_ code: UnsafeMutablePointer<Atomic<Int8>>) -> Int32 {
        unsafe Int32(truncatingIfNeeded: code.pointee.load(ordering: .relaxed))
    }
    @inlinable @inline(__always)
    package static func store(_ value: Int32, to code: UnsafeMutablePointer<Atomic<Int8>>) {
        unsafe code.pointee.store(Int8(truncatingIfNeeded: value), ordering: .relaxed)
    }
}

extension Int16: ParameterCode {
    @inlinable @inline(__always) package static func load(_ code: UnsafeMutablePointer<Atomic<Int16>>) -> Int32 {
        unsafe Int32(truncatingIfNeeded: code.pointee.load(ordering: .relaxed))
    }
    @inlinable @inline(__always)
    package static func store(_ value: Int32, to code: UnsafeMutablePointer<Atomic<Int16>>) {
        unsafe code.pointee.store(Int16(truncatingIfNeeded: value), ordering: .relaxed)
    }
}

/// Returns the sum of codes[indices[k]] * values[k] over `count` nonzeros. Multiplied by the model's unit, this is the
/// prediction.
@inlinable @inline(__always)
package func sparseDot<Code: ParameterCode>(
    _ codes: UnsafeMutablePointer<Atomic<Code>>, _ indices: UnsafePointer<UInt32>, _ values: UnsafePointer<Float>,
    _ count: Int
) -> Float {
    var sums = SIMD8<Float>()
    var k = 0
    while k &+ 8 <= count {
        let numbers = unsafe SIMD8<Float>(eight(codes, indices + k))
        unsafe sums.addProduct(numbers, load8(values, k))
        k &+= 8
    }
    var sum = laneSum(sums)
    while k < count {
        unsafe sum.addProduct(Float(Code.load(codes + Int(indices[k]))), values[k])
        k &+= 1
    }
    return sum
}

/// The codes at eight indices.
@inlinable @inline(__always)
func eight<Code: ParameterCode>(_ codes: UnsafeMutablePointer<Atomic<Code>>, _ indices: UnsafePointer<UInt32>)
    -> SIMD8<Int32>
{
    unsafe SIMD8(
        Code.load(codes + Int(indices[0])), Code.load(codes + Int(indices[1])), Code.load(codes + Int(indices[2])),
        Code.load(codes + Int(indices[3])), Code.load(codes + Int(indices[4])), Code.load(codes + Int(indices[5])),
        Code.load(codes + Int(indices[6])), Code.load(codes + Int(indices[7])))
}

/// codes[indices[k]] += scale * values[k] for `count` nonzeros with distinct indices. `scale` is a multiple of the
/// model's unit, like the codes. `rounding` rounds each step to an integer.
@inlinable @inline(__always)
package func sparseAdd<Code: ParameterCode, Rounding: UnbiasedRounding>(
    _ codes: UnsafeMutablePointer<Atomic<Code>>, _ indices: UnsafePointer<UInt32>, _ values: UnsafePointer<Float>,
    _ count: Int, scale: Float, rounding: Rounding
) {
    var k = 0
    while k &+ 8 <= count {
        unsafe rounding.add(scale * load8(values, k), to: codes, indices + k, 8)
        k &+= 8
    }
    if k < count { unsafe rounding.add(scale * upToEight(values + k, count &- k), to: codes, indices + k, count &- k) }
}

/// The low-precision version of `sparseAddDecaying`: (code + scale * values[k]) / (1 + decay * weights[j]) with
/// j = indices[k].
@inlinable @inline(__always)
package func sparseAddDecaying<Code: ParameterCode, Rounding: UnbiasedRounding>(
    _ codes: UnsafeMutablePointer<Atomic<Code>>, _ indices: UnsafePointer<UInt32>, _ values: UnsafePointer<Float>,
    _ count: Int, scale: Float, decay: Float, weights: UnsafePointer<Float>, rounding: Rounding
) {
    var k = 0
    while k < count {
        let laneCount = min(8, count &- k)
        var steps = SIMD8<Float>()
        for i in 0..<laneCount {
            let j = unsafe Int(indices[k &+ i])
            unsafe steps[i] = decayingIncrement(
                Float(Code.load(codes + j)), moving: scale * values[k &+ i], decay: decay * weights[j])
        }
        unsafe rounding.add(steps, to: codes, indices + k, laneCount)
        k &+= 8
    }
}

/// Up to eight floats, padded with zeros.
@inlinable func upToEight(_ values: UnsafePointer<Float>, _ count: Int) -> SIMD8<Float> {
    var lanes = SIMD8<Float>()
    for i in 0..<count { unsafe lanes[i] = values[i] }
    return lanes
}

/// Rounds updates to whole units, up or down at random, so that the mean is exact.
@usableFromInline package protocol UnbiasedRounding {
    /// Adds steps[k], in units, to codes[indices[k]] for k below `count`, at most 8. The indices are distinct.
    func add<Code: ParameterCode>(
        _ steps: SIMD8<Float>, to codes: UnsafeMutablePointer<Atomic<Code>>, _ indices: UnsafePointer<UInt32>,
        _ count: Int)
}

/// Rounds every update with a newly drawn random number (De Sa et al. 2015).
@usableFromInline @frozen @unsafe package struct DrawnRounding: UnbiasedRounding {
    @usableFromInline let draws: UnsafeMutablePointer<DrawBits.Cursor>

    /// `draws` is the calling worker's own source of random bits. Eight updates use two blocks of it.
    @inlinable package init(_ draws: UnsafeMutablePointer<DrawBits.Cursor>) { unsafe self.draws = unsafe draws }

    @inlinable @inline(__always)
    package func add<Code: ParameterCode>(
        _ steps: SIMD8<Float>, to codes: UnsafeMutablePointer<Atomic<Code>>, _ indices: UnsafePointer<UInt32>,
        _ count: Int
    ) {
        // The top 24 random bits, as a float that is uniform in [0, 1).
        let uniform = unsafe relaxed_float_of8(draws.pointee.next() &>> 8) * 0x1p-24
        // floor(step + uniform) rounds up with a probability equal to the fractional part of the step.
        let units = relaxed_limited_whole8((steps + uniform).rounded(.down))
        for k in 0..<count where units[k] != 0 { unsafe Code.add(units[k], to: codes + Int(indices[k])) }
    }
}

/// Rounds updates and carries the remainder over to later updates. Each worker keeps, for every parameter, the fraction
/// of a unit that it has not applied yet. When that fraction reaches a whole unit, the worker changes the parameter's
/// code.
///
/// The fractions start uniformly random, so every update finds a uniformly random fraction and is rounded up with the
/// right probability. The errors of any number of updates add up to less than a unit, whereas the errors of
/// `DrawnRounding` grow like a random walk. A code that does not change is not written, so other cores keep its cache
/// line. Steps are multiples of 2^-16 of a unit.
@usableFromInline @frozen @unsafe package struct CarriedRounding: UnbiasedRounding {
    @usableFromInline let parts: UnsafeMutablePointer<UInt16>

    /// `parts` holds the calling worker's accumulated fractions, one for each parameter, in 2^-16 of a unit.
    @inlinable package init(_ parts: UnsafeMutablePointer<UInt16>) { unsafe self.parts = unsafe parts }

    /// The initial fractions of worker `rank` for `count` parameters: uniformly random.
    package static func makeFractions(count: Int, rank: Int, seed: UInt64) throws(InputError) -> PageBuffer<UInt16> {
        let parts = try PageBuffer<UInt16>(count: count, hugePages: true)
        // `purpose` keeps these bits apart from those that round the model (1) and the updates (0).
        var draws = DrawBits(seed: seed, rank: UInt32(rank), step: 0, purpose: 2, for: .lowPrecision).cursor(at: 0)
        for start in stride(from: 0, to: count, by: 8) {
            let words = draws.next()
            for j in start..<min(count, start + 8) {
                unsafe parts.pointer[j] = UInt16(truncatingIfNeeded: words[j - start])
            }
        }
        return parts
    }

    @inlinable @inline(__always)
    package func add<Code: ParameterCode>(
        _ steps: SIMD8<Float>, to codes: UnsafeMutablePointer<Atomic<Code>>, _ indices: UnsafePointer<UInt32>,
        _ count: Int
    ) {
        // Fixed point: the low 16 bits of a sum are the new fraction, and the high bits are whole units.
        var sums = relaxed_limited_whole8(steps * 0x1p16)
        for k in 0..<count { unsafe sums[k] &+= Int32(truncatingIfNeeded: parts[Int(indices[k])]) }
        for k in 0..<count { unsafe parts[Int(indices[k])] = UInt16(truncatingIfNeeded: sums[k]) }
        let units = sums &>> 16
        // The usual case: no parameter changes by a whole unit.
        if unsafe relaxed_is_zero8(unsafeBitCast(units, to: SIMD8<UInt32>.self)) != 0 { return }
        for k in 0..<count where units[k] != 0 { unsafe Code.add(units[k], to: codes + Int(indices[k])) }
    }
}
