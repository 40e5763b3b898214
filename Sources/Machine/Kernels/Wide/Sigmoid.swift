// Computes the logistic function in single precision, for inner loops.

/// 1 / (1 + exp(-x)) with a relative error below 4e-7 + 1e-7 |x| for |x| <= 79; NaN gives NaN. The code has no calls,
/// tables or branches.
///
/// exp(-x) = 2^n 2^f, where -x log2(e) = n + f with an integer n and |f| <= 1/2. A polynomial of degree 5 gives 2^f
/// (minimax, relative error 8e-8). Beyond 79 the argument is clamped, so the result stays at 3e-35 or 1.
///
/// Each row needs this result between reading and writing the model, so latency matters. The polynomial is therefore
/// evaluated with Estrin's scheme, and n is rounded by adding 1.5 * 2^23, which leaves the integer in the low bits.
/// That avoids a conversion, which would also trap on NaN.
@inlinable @inline(__always)
package func sigmoid(_ x: Float) -> Float {
    // A NaN fails both comparisons, so it passes through unchanged.
    let clampedBelow = -79.5 > x ? -79.5 : x
    let clamped = 79.5 < clampedBelow ? 79.5 : clampedBelow
    let minusLog2OfE: Float = -1.442_695_04
    let shifter: Float = 0x1.8p23
    let shifterPlusN = shifter.addingProduct(clamped, minusLog2OfE)
    let f = (shifter - shifterPlusN).addingProduct(clamped, minusLog2OfE)
    let square = f * f
    let high = Float(9.675_541e-3).addingProduct(f, 1.327_647_3e-3)
    let middle = Float(2.402_212_0e-1).addingProduct(f, 5.550_713_1e-2)
    let low = Float(1.000_000_1).addingProduct(f, 6.931_469_4e-1)
    let twoToF = low.addingProduct(square, middle.addingProduct(square, high))
    // Moves n, plus the exponent bias of 127, into the exponent bits.
    let twoToN = Float(bitPattern: (shifterPlusN.bitPattern &+ 127) &<< 23)
    return 1 / Float(1).addingProduct(twoToF, twoToN)
}
