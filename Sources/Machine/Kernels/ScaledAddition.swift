// Adds multiples of vectors.

/// target[i] += factor * source[i] with one rounding, for `count` elements. The arrays must not overlap.
package func add(
    into target: UnsafeMutablePointer<Float>, from source: UnsafePointer<Float>, scaledBy factor: Float, count: Int
) {
    for i in 0..<count { unsafe target[i] = target[i].addingProduct(factor, source[i]) }
}

/// target[i] += factor * (a[i] - b[i]), which changes nothing where a and b are equal.
package func addDifference(
    into target: UnsafeMutablePointer<Float>, of a: UnsafePointer<Float>, minus b: UnsafePointer<Float>,
    scaledBy factor: Float, count: Int
) {
    for i in 0..<count { unsafe target[i] = target[i].addingProduct(factor, a[i] - b[i]) }
}

/// target[i] += a * u[i], then += b * v[i], each with one rounding. Same result as two calls of `add`, in one pass over
/// the target.
package func add(
    into target: UnsafeMutablePointer<Float>, _ a: Float, _ u: UnsafePointer<Float>, _ b: Float,
    _ v: UnsafePointer<Float>, count: Int
) {
    for i in 0..<count { unsafe target[i] = target[i].addingProduct(a, u[i]).addingProduct(b, v[i]) }
}

/// target[i] = weight * x[i] + a * u[i] for `count` elements, rounded as if weight * x[i] had been stored before the
/// second term was added. The target must overlap neither array.
@inlinable @inline(__always) package func mix(
    into target: UnsafeMutablePointer<Float>, _ weight: Float, _ x: UnsafePointer<Float>, _ a: Float,
    _ u: UnsafePointer<Float>, count: Int
) {
    // The compiler's own vector loop would first test for overlaps, which takes longer than mixing a short vector.
    var i = 0
    while i &+ 8 <= count {
        unsafe store8((weight * load8(x, i)).addingProduct(a, load8(u, i)), target, i)
        i &+= 8
    }
    while i < count {
        unsafe target[i] = (weight * x[i]).addingProduct(a, u[i])
        i &+= 1
    }
}

/// Like the function above, but then adds b * v[i].
package func mix(
    into target: UnsafeMutablePointer<Float>, _ weight: Float, _ x: UnsafePointer<Float>, _ a: Float,
    _ u: UnsafePointer<Float>, _ b: Float, _ v: UnsafePointer<Float>, count: Int
) {
    for i in 0..<count { unsafe target[i] = (weight * x[i]).addingProduct(a, u[i]).addingProduct(b, v[i]) }
}

/// a[i] = b[i] = (a[i] + b[i]) / 2 for `count` elements. The arrays must not overlap.
package func average(_ a: UnsafeMutablePointer<Float>, _ b: UnsafeMutablePointer<Float>, count: Int) {
    for i in 0..<count {
        let mean = unsafe (a[i] + b[i]) * 0.5
        unsafe a[i] = mean
        unsafe b[i] = mean
    }
}
