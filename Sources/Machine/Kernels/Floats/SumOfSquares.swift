// Computes the squared norm of a vector.

internal import CPlatformShims

/// The sum of the squares of `count` floats in double precision, where they neither overflow nor underflow. Not finite
/// if one of the floats is not.
///
/// Uses sixteen partial sums in a fixed order, which is the same on every machine.
package func sumOfSquares(_ x: UnsafePointer<Float>, count: Int) -> Double {
    let bytes = unsafe UnsafeRawPointer(x)
    var (even, odd) = (SIMD8<Double>(), SIMD8<Double>())
    var i = 0
    while i &+ 16 <= count {
        let a = unsafe SIMD8<Double>(load8(bytes, i))
        let b = unsafe SIMD8<Double>(load8(bytes, i &+ 8))
        unsafe relaxed_prefetch(bytes + 4 &* (i &+ prefetchDistance))
        even.addProduct(a, a)
        odd.addProduct(b, b)
        i &+= 16
    }
    let eight = even + odd
    let four = eight.lowHalf + eight.highHalf
    var sum = (four.x + four.z) + (four.y + four.w)
    while i < count {
        let value = unsafe Double(x[i])
        sum.addProduct(value, value)
        i &+= 1
    }
    return sum
}
