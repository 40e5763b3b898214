// Updates a dense model in one pass over gradient, velocity and model. Each worker thread runs these functions on its
// own memory.
//
// The loops have no branches, so that the compiler can vectorise them with AVX2 and FMA. Each element is read and
// written once.

/// x -= stepSize * (scale * gradient + decay * x), for `count` elements.
///
/// - `lost`: the rounding errors of x so far, `count` elements that start at 0; nil to ignore them. They are added to
///   the next step, so that steps below half a unit in the last place of x are not lost (compensated summation, Kahan
///   1965).
package func descend(
    _ x: UnsafeMutablePointer<Float>, along gradient: UnsafePointer<Float>, scale: Float, decay: Float,
    stepSize: Float, count: Int, lost: UnsafeMutablePointer<Float>? = nil
) {
    unsafe step(x, stepSize, count, lost) { i in unsafe (decay * x[i]).addingProduct(scale, gradient[i]) }
}

/// Heavy-ball momentum (Polyak 1964): velocity = momentum * velocity + g, then x -= stepSize * velocity, with
/// g = scale * gradient + decay * x.
package func descendHeavyBall(
    _ x: UnsafeMutablePointer<Float>, velocity: UnsafeMutablePointer<Float>, along gradient: UnsafePointer<Float>,
    scale: Float, decay: Float, momentum: Float, stepSize: Float, count: Int, lost: UnsafeMutablePointer<Float>? = nil
) {
    unsafe step(x, stepSize, count, lost) { i in
        let g = unsafe (decay * x[i]).addingProduct(scale, gradient[i])
        let newVelocity = unsafe flushed(g.addingProduct(momentum, velocity[i]))
        unsafe velocity[i] = newVelocity
        return newVelocity
    }
}

/// Nesterov momentum: like the heavy ball, but x -= stepSize * (g + momentum * velocity) with the new velocity. As in
/// Sutskever et al. (2013), x is the point at which the gradient is taken.
package func descendNesterov(
    _ x: UnsafeMutablePointer<Float>, velocity: UnsafeMutablePointer<Float>, along gradient: UnsafePointer<Float>,
    scale: Float, decay: Float, momentum: Float, stepSize: Float, count: Int, lost: UnsafeMutablePointer<Float>? = nil
) {
    unsafe step(x, stepSize, count, lost) { i in
        let g = unsafe (decay * x[i]).addingProduct(scale, gradient[i])
        let newVelocity = unsafe flushed(g.addingProduct(momentum, velocity[i]))
        unsafe velocity[i] = newVelocity
        return g.addingProduct(momentum, newVelocity)
    }
}

/// x[i] -= stepSize * direction(i). Calls `direction` once for each i. `lost` is as in `descend`.
@inline(__always) private func step(
    _ x: UnsafeMutablePointer<Float>, _ stepSize: Float, _ count: Int, _ lost: UnsafeMutablePointer<Float>?,
    _ direction: (Int) -> Float
) {
    guard let lost = unsafe lost else {
        for i in 0..<count { unsafe x[i] = flushed(x[i].addingProduct(-stepSize, direction(i))) }
        return
    }
    for i in 0..<count {
        let old = unsafe x[i]
        let increment = unsafe lost[i].addingProduct(-stepSize, direction(i))
        // Knuth's two-sum: `new` is the rounded sum, and `lost` becomes its exact error.
        let new = old + increment
        let added = new - old
        unsafe lost[i] = flushed((old - (new - added)) + (increment - added))
        unsafe x[i] = flushed(new)
    }
}

/// values[i] *= factor, for `count` elements.
package func scale(_ values: UnsafeMutablePointer<Float>, by factor: Float, count: Int) {
    for i in 0..<count { unsafe values[i] *= factor }
}

/// Like `scale`, but tiny results become 0: see `flushed`.
package func decay(_ values: UnsafeMutablePointer<Float>, by factor: Float, count: Int) {
    for i in 0..<count { unsafe values[i] = flushed(values[i] * factor) }
}

/// `value`, or 0 if it is smaller than about 1e-30. Every state that decays from step to step must pass through this.
///
/// Such a state would otherwise end among the subnormal floats, below 1e-38. Rounding stops its decay there, and many
/// processors take a hundred times as long for each operation. The limit is higher, so that the state's products with
/// a step size or a penalty stay normal, too.
@inlinable @inline(__always) package func flushed(_ value: Float) -> Float { abs(value) < 0x1p-100 ? 0 : value }
