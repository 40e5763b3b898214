// Multiplies two factor rows of a matrix factorization, and updates both for one rating. Every worker thread runs these
// functions.
//
// The memory model is the same as in SparseKernels.swift, but with eight coordinates at a time. The compiler does not
// split the instructions `relaxed_load8` and `relaxed_store8`, and their lanes do not tear. So races have the same
// effects as with relaxed atomics: a reader sees an old or a new value of each coordinate, and updates may be lost.

public import CPlatformShims
public import Synchronization

/// sum_k p[k] q[k] over `count` coordinates, in float32.
@inlinable @inline(__always)
package func factorProduct(_ p: ParameterPointer, _ q: ParameterPointer, _ count: Int) -> Float {
    // Two accumulators are enough: for longer rows, memory is the bottleneck.
    var even = SIMD8<Float>()
    var odd = SIMD8<Float>()
    var k = 0
    while k &+ 16 <= count {
        unsafe even = relaxed_fma8(relaxed_load8(p + k), relaxed_load8(q + k), even)
        unsafe odd = relaxed_fma8(relaxed_load8(p + (k &+ 8)), relaxed_load8(q + (k &+ 8)), odd)
        k &+= 16
    }
    if k &+ 8 <= count {
        unsafe even = relaxed_fma8(relaxed_load8(p + k), relaxed_load8(q + k), even)
        k &+= 8
    }
    let eight = even + odd
    let four = eight.lowHalf + eight.highHalf
    var sum = (four.x + four.z) + (four.y + four.w)
    while k < count {
        unsafe sum.addProduct(p[k].load(ordering: .relaxed), q[k].load(ordering: .relaxed))
        k &+= 1
    }
    return sum
}

/// p += scale q + decay p and q += scale p + decay q over `count` coordinates, both computed from the old values.
///
/// This is the SGD step for one rating: `scale` is -stepSize * error, and `decay` is -stepSize * the L2 penalty.
@inlinable @inline(__always)
package func factorStep(_ p: ParameterPointer, _ q: ParameterPointer, _ count: Int, scale: Float, decay: Float) {
    let scales = SIMD8(repeating: scale)
    let decays = SIMD8(repeating: decay)
    var k = 0
    while k &+ 8 <= count {
        let a = unsafe relaxed_load8(p + k)
        let b = unsafe relaxed_load8(q + k)
        // Adds the decay to the step first: adding a small decay directly to the coordinate would round it away.
        unsafe relaxed_store8(p + k, a + relaxed_fma8(scales, b, decays * a))
        unsafe relaxed_store8(q + k, b + relaxed_fma8(scales, a, decays * b))
        k &+= 8
    }
    while k < count {
        let a = unsafe p[k].load(ordering: .relaxed)
        let b = unsafe q[k].load(ordering: .relaxed)
        unsafe p[k].store(a + (decay * a).addingProduct(scale, b), ordering: .relaxed)
        unsafe q[k].store(b + (decay * b).addingProduct(scale, a), ordering: .relaxed)
        k &+= 1
    }
}

/// Writes `error` q + `penalty` p, and after it `error` p + `penalty` q. This is the gradient of a rating's factors.
@inlinable @inline(__always)
package func factorGradient(
    _ p: ParameterPointer, _ q: ParameterPointer, _ count: Int, error: Float, penalty: Float,
    into gradient: UnsafeMutablePointer<Float>
) {
    let errors = SIMD8(repeating: error)
    let penalties = SIMD8(repeating: penalty)
    var k = 0
    while k &+ 8 <= count {
        let a = unsafe relaxed_load8(p + k)
        let b = unsafe relaxed_load8(q + k)
        unsafe relaxed_store8(gradient + k, relaxed_fma8(errors, b, penalties * a))
        unsafe relaxed_store8(gradient + (count &+ k), relaxed_fma8(errors, a, penalties * b))
        k &+= 8
    }
    while k < count {
        let a = unsafe p[k].load(ordering: .relaxed)
        let b = unsafe q[k].load(ordering: .relaxed)
        unsafe gradient[k] = (penalty * a).addingProduct(error, b)
        unsafe gradient[count &+ k] = (penalty * b).addingProduct(error, a)
        k &+= 1
    }
}

/// p += scale q + decay r over `count` coordinates: one half of `factorStep`, computed from copies of the old rows.
/// r is the copy of p.
@inlinable @inline(__always)
package func factorStep(
    _ p: ParameterPointer, along q: UnsafePointer<Float>, from r: UnsafePointer<Float>, _ count: Int, scale: Float,
    decay: Float
) {
    for k in 0..<count {
        let a = unsafe p[k].load(ordering: .relaxed)
        unsafe p[k].store(a + (decay * r[k]).addingProduct(scale, q[k]), ordering: .relaxed)
    }
}

/// Casts a pointer to ordinary floats to the pointer type that these loops expect. No thread may write to the floats
/// while a loop reads them.
@inlinable package func parameterPointer(_ memory: UnsafePointer<Float>) -> ParameterPointer {
    // Atomic<Float> has the layout of a Float.
    unsafe UnsafeMutableRawPointer(mutating: memory).assumingMemoryBound(to: Atomic<Float>.self)
}
