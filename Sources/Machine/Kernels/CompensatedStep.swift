// Updates a model along a stale gradient, with delay compensation. Each worker thread runs these functions while no
// other thread uses the vectors.
//
// The loops have no branches, so that the compiler can vectorise them, as in MomentumStep.swift. `flushed`
// replaces values below about 1e-30 by 0, because subnormal floats are slow.

/// x -= stepSize * (g + lambda * g * g * (x - read)) for `count` elements.
///
/// The gradient g was computed at the older model `read`. The second term corrects g for the change from `read` to x,
/// with a diagonal approximation of the Hessian (Zheng et al. 2017, equation 10). The factor lambda * g * g is capped
/// at `limit`.
@inlinable @inline(__always)
package func descendCompensated(
    _ x: UnsafeMutablePointer<Float>, along gradient: UnsafePointer<Float>, from read: UnsafePointer<Float>,
    lambda: Float, limit: Float = .infinity, stepSize: Float, count: Int
) {
    for i in 0..<count {
        let current = unsafe x[i]
        let g = unsafe gradient[i]
        let corrected = unsafe g.addingProduct(min(lambda * g * g, limit), current - read[i])
        unsafe x[i] = flushed(current.addingProduct(-stepSize, corrected))
    }
}

/// Like `descendCompensated`, but each element has its own factor lambda / sqrt(m + 1e-7), where m is the moving
/// average of its g * g: m = decay * m + (1 - decay) * g * g.
package func descendCompensated(
    _ x: UnsafeMutablePointer<Float>, along gradient: UnsafePointer<Float>, from read: UnsafePointer<Float>,
    meanSquare: UnsafeMutablePointer<Float>, decay: Float, lambda: Float, limit: Float = .infinity, stepSize: Float,
    count: Int
) {
    for i in 0..<count {
        let current = unsafe x[i]
        let g = unsafe gradient[i]
        let square = g * g
        let mean = unsafe flushed((decay * meanSquare[i]).addingProduct(1 - decay, square))
        unsafe meanSquare[i] = mean
        let curvature = min(lambda / (mean + 1e-7).squareRoot() * square, limit)
        let corrected = unsafe g.addingProduct(curvature, current - read[i])
        unsafe x[i] = flushed(current.addingProduct(-stepSize, corrected))
    }
}
