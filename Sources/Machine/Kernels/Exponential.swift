// Computes exp and tanh in single precision, eight lanes at a time. Each worker thread runs these functions on its own
// memory.

/// exp(x) in each lane with a relative error below 2e-7. x is clamped to [-87.3, 88.3]; NaN gives NaN.
///
/// Computes 2^n exp(r), where n is the integer nearest to x / log 2, and r = x - n log 2. A polynomial approximates
/// exp(r) (Cephes' expf). The clamping keeps 2^n a normal float.
@inlinable @inline(__always)
package func exponential(_ x: SIMD8<Float>) -> SIMD8<Float> {
    // A NaN fails both comparisons, so it passes through unchanged.
    let atLeastLowest = x.replacing(with: -87.3, where: x .< -87.3)
    let clamped = atLeastLowest.replacing(with: 88.3, where: atLeastLowest .> 88.3)
    // Adding 1.5 * 2^23 rounds a float to an integer, and leaves this integer in the low bits.
    let shifter = SIMD8<Float>(repeating: 0x1.8p23)
    let inverseOfLog2: Float = 1.442_695_04
    let shifted = shifter.addingProduct(clamped, inverseOfLog2)
    let n = shifted - shifter
    // log 2 = 0.693359375 - 2.1219444e-4 is subtracted in two parts. A softmax has arguments down to -87, where
    // rounding n log 2 once would cause an error of 5e-6.
    let r = clamped.addingProduct(n, -0.693_359_375).addingProduct(n, 2.121_944_40e-4)
    var p = SIMD8<Float>(repeating: 1.398_199_950_7e-3).addingProduct(r, 1.987_569_150_0e-4)
    p = SIMD8(repeating: 8.333_451_907_3e-3).addingProduct(r, p)
    p = SIMD8(repeating: 4.166_579_589_4e-2).addingProduct(r, p)
    p = SIMD8(repeating: 1.666_666_545_9e-1).addingProduct(r, p)
    p = SIMD8(repeating: 5.000_000_120_1e-1).addingProduct(r, p)
    p = (r + 1).addingProduct(r * r, p)
    // The low bits are n. With the bias 127, and moved into the exponent field, they are the float 2^n.
    let bits = unsafe unsafeBitCast(shifted, to: SIMD8<UInt32>.self)
    return unsafe p * unsafeBitCast((bits &+ 127) &<< 23, to: SIMD8<Float>.self)
}

/// tanh(x) in each lane with a relative error below 4e-7; NaN gives NaN.
///
/// Computes x times a ratio of polynomials in x^2 (degrees 6 and 3, minimax on [-7.9, 7.9], as in Eigen). This is
/// precise near 0, too, where a formula with exp suffers from cancellation.
@inlinable @inline(__always)
package func hyperbolicTangent(_ x: SIMD8<Float>) -> SIMD8<Float> {
    let square = x * x
    var p = SIMD8<Float>(repeating: 2.000_187_904_8e-13).addingProduct(square, -2.760_768_477_4e-16)
    p = SIMD8(repeating: -8.604_671_522_1e-11).addingProduct(square, p)
    p = SIMD8(repeating: 5.122_297_090_4e-8).addingProduct(square, p)
    p = SIMD8(repeating: 1.485_722_357_2e-5).addingProduct(square, p)
    p = SIMD8(repeating: 6.372_619_287_5e-4).addingProduct(square, p)
    p = SIMD8(repeating: 4.893_524_558_9e-3).addingProduct(square, p)
    var q = SIMD8<Float>(repeating: 1.185_347_056_9e-4).addingProduct(square, 1.198_258_394_7e-6)
    q = SIMD8(repeating: 2.268_434_632_4e-3).addingProduct(square, q)
    q = SIMD8(repeating: 4.893_525_185_5e-3).addingProduct(square, q)
    let ratio = x * p / q
    // The result is exactly 1 or -1 once it saturates, so that the derivative 1 - tanh^2 is 0 and never negative.
    let saturation: Float = 7.905_311
    let atMostOne = ratio.replacing(with: 1, where: (x .>= saturation) .| (ratio .> 1))
    return atMostOne.replacing(with: -1, where: (x .<= -saturation) .| (atMostOne .< -1))
}

/// target[i] = body(a[i], b[i]) for `count` elements, eight at a time. `target` may be `a` or `b`, but must not overlap
/// them otherwise.
///
/// The last lanes go through a padded copy, so that the result for an element does not depend on its position.
@inlinable @inline(__always)
func mapLanes(
    into target: UnsafeMutablePointer<Float>, _ a: UnsafePointer<Float>, _ b: UnsafePointer<Float>, count: Int,
    _ body: (SIMD8<Float>, SIMD8<Float>) -> SIMD8<Float>
) {
    let targetBytes = UnsafeMutableRawPointer(target)
    let aBytes = unsafe UnsafeRawPointer(a)
    let bBytes = unsafe UnsafeRawPointer(b)
    let bulkCount = count & ~7
    var byteOffset = 0
    while byteOffset < bulkCount &* 4 {
        let x = unsafe aBytes.loadUnaligned(fromByteOffset: byteOffset, as: SIMD8<Float>.self)
        let y = unsafe bBytes.loadUnaligned(fromByteOffset: byteOffset, as: SIMD8<Float>.self)
        unsafe targetBytes.storeBytes(of: body(x, y), toByteOffset: byteOffset, as: SIMD8<Float>.self)
        byteOffset &+= 32
    }
    if bulkCount < count {
        var x = SIMD8<Float>.zero
        var y = SIMD8<Float>.zero
        for i in bulkCount..<count {
            unsafe x[i - bulkCount] = a[i]
            unsafe y[i - bulkCount] = b[i]
        }
        let result = body(x, y)
        for i in bulkCount..<count { unsafe target[i] = result[i - bulkCount] }
    }
}

/// values[i] = exp(values[i]) for `count` elements. See ``exponential(_:)`` for range and error.
package func exponentiate(_ values: UnsafeMutablePointer<Float>, count: Int) {
    unsafe mapLanes(into: values, values, values, count: count) { x, _ in exponential(x) }
}
