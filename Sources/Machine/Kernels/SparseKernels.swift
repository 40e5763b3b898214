// Contains the inner loops for sparse rows: the dot product of a row with the model, and the addition of a multiple of
// the row to the model. Every worker thread runs them.
//
// Memory model: the model is an array of relaxed atomic floats. Relaxed ordering suffices because a parameter publishes
// no other data. A racing reader may see an old or a new value of each coordinate, but never a torn one. A racing
// read-modify-write may lose the other thread's update, which Hogwild accepts. The same loops serve a single writer or
// the holder of a lock.
//
// The loops use four independent scalar accumulators. A relaxed load or store is a plain move, and for sparse rows,
// scalar loads are as fast as the gather instructions of AVX2 and AVX-512. So there are no racing vector accesses, and
// ThreadSanitizer has nothing to report.

public import CPlatformShims
public import Synchronization

/// The coordinates of a model that threads may share: d relaxed atomic floats of 4 bytes each.
@usableFromInline package typealias ParameterPointer = UnsafeMutablePointer<Atomic<Float>>

/// Casts a thread's own floats to the pointer type that the loops for shared models expect.
@inlinable @inline(__always) package func atomics(_ memory: UnsafeMutablePointer<Float>) -> ParameterPointer {
    // Atomic<Float> has the layout of a Float.
    unsafe UnsafeMutableRawPointer(memory).assumingMemoryBound(to: Atomic<Float>.self)
}

/// sum over k of model[indices[k]] * values[k], over `count` nonzeros, in float32 with four partial sums.
@inlinable @inline(__always)
package func sparseDot(
    _ model: ParameterPointer, _ indices: UnsafePointer<UInt32>, _ values: UnsafePointer<Float>, _ count: Int
) -> Float {
    unsafe sparseDot(model, indices, values, count) { _ in }
}

/// The dot product of a sparse row with the model, with prefetching. Calls `prefetch(k)` for about half of the nonzeros
/// k. `sparseAdd` calls it for the other half.
@inlinable @inline(__always)
package func sparseDot(
    _ model: ParameterPointer, _ indices: UnsafePointer<UInt32>, _ values: UnsafePointer<Float>, _ count: Int,
    prefetch: (_ k: Int) -> Void
) -> Float {
    var sum0: Float = 0
    var sum1: Float = 0
    var sum2: Float = 0
    var sum3: Float = 0
    var k = 0
    @inline(__always) func addFour(_ k: Int) {
        prefetch(k)
        prefetch(k &+ 1)
        unsafe sum0.addProduct(model[Int(indices[k])].load(ordering: .relaxed), values[k])
        unsafe sum1.addProduct(model[Int(indices[k &+ 1])].load(ordering: .relaxed), values[k &+ 1])
        unsafe sum2.addProduct(model[Int(indices[k &+ 2])].load(ordering: .relaxed), values[k &+ 2])
        unsafe sum3.addProduct(model[Int(indices[k &+ 3])].load(ordering: .relaxed), values[k &+ 3])
    }
    // Each iteration handles eight elements, because the processor predicts the end of a loop better if it has few
    // iterations.
    while k &+ 8 <= count {
        addFour(k)
        addFour(k &+ 4)
        k &+= 8
    }
    if k &+ 4 <= count {
        addFour(k)
        k &+= 4
    }
    while k < count {
        prefetch(k)
        unsafe sum0.addProduct(model[Int(indices[k])].load(ordering: .relaxed), values[k])
        k &+= 1
    }
    return (sum0 + sum1) + (sum2 + sum3)
}

/// coordinates[k] = model[indices[k]] for `count` nonzeros.
@inlinable @inline(__always)
package func gather(
    _ model: ParameterPointer, _ indices: UnsafePointer<UInt32>, _ count: Int,
    into coordinates: UnsafeMutablePointer<Float>
) {
    for k in 0..<count { unsafe coordinates[k] = model[Int(indices[k])].load(ordering: .relaxed) }
}

/// sum over k of coordinates[k] * values[k]. Bit-identical to `sparseDot` on the model from which the coordinates were
/// gathered.
@inlinable @inline(__always)
package func gatheredDot(_ coordinates: UnsafePointer<Float>, _ values: UnsafePointer<Float>, _ count: Int) -> Float {
    var sums = SIMD4<Float>()
    var k = 0
    while k &+ 4 <= count {
        let x = unsafe UnsafeRawPointer(coordinates + k).loadUnaligned(as: SIMD4<Float>.self)
        let v = unsafe UnsafeRawPointer(values + k).loadUnaligned(as: SIMD4<Float>.self)
        sums.addProduct(x, v)
        k &+= 4
    }
    while k < count {
        unsafe sums[0].addProduct(coordinates[k], values[k])
        k &+= 1
    }
    return (sums[0] + sums[1]) + (sums[2] + sums[3])
}

/// model[indices[k]] += scale * values[k] for `count` nonzeros with distinct indices.
@inlinable @inline(__always)
package func sparseAdd(
    _ model: ParameterPointer, _ indices: UnsafePointer<UInt32>, _ values: UnsafePointer<Float>, _ count: Int,
    scale: Float
) {
    unsafe sparseAdd(model, indices, values, count, scale: scale) { _ in }
}

/// Like the function above, but also calls `prefetch` for the nonzeros k that `sparseDot` leaves out.
@inlinable @inline(__always)
package func sparseAdd(
    _ model: ParameterPointer, _ indices: UnsafePointer<UInt32>, _ values: UnsafePointer<Float>, _ count: Int,
    scale: Float, prefetch: (_ k: Int) -> Void
) {
    var k = 0
    while k &+ 4 <= count {
        prefetch(k &+ 2)
        prefetch(k &+ 3)
        unsafe addProduct(scale, values[k], to: model + Int(indices[k]))
        unsafe addProduct(scale, values[k &+ 1], to: model + Int(indices[k &+ 1]))
        unsafe addProduct(scale, values[k &+ 2], to: model + Int(indices[k &+ 2]))
        unsafe addProduct(scale, values[k &+ 3], to: model + Int(indices[k &+ 3]))
        k &+= 4
    }
    while k < count {
        unsafe addProduct(scale, values[k], to: model + Int(indices[k]))
        k &+= 1
    }
}

/// model[j] = (model[j] + scale * values[k]) / (1 + decay * weights[j]) with j = indices[k], for `count` distinct
/// indices.
///
/// This is the implicit step of a quadratic penalty with weight `weights[j]` on each touched coordinate (see
/// `decayingIncrement`). It is stable for any decay >= 0. `dither` is the random state for `ditheredSum`.
@inlinable @inline(__always)
package func sparseAddDecaying(
    _ model: ParameterPointer, _ indices: UnsafePointer<UInt32>, _ values: UnsafePointer<Float>, _ count: Int,
    scale: Float, decay: Float, weights: UnsafePointer<Float>, dither: UnsafeMutablePointer<UInt64>
) {
    // Tiny steps need random rounding. `ditheredSum` explains why, and uses the same factor 2^-20.
    if abs(scale) < 0x1p-20 {
        for k in 0..<count {
            let coordinate = unsafe model + Int(indices[k])
            let x = unsafe coordinate.pointee.load(ordering: .relaxed)
            let step = unsafe scale * values[k]
            let increment = unsafe decayingIncrement(x, moving: step, decay: decay * weights[Int(indices[k])])
            unsafe coordinate.pointee.store(ditheredSum(x, increment, step: step, dither), ordering: .relaxed)
        }
        return
    }
    // A separate loop without function calls: a call would force the loop's variables out of registers.
    for k in 0..<count {
        let coordinate = unsafe model + Int(indices[k])
        let x = unsafe coordinate.pointee.load(ordering: .relaxed)
        let increment = unsafe decayingIncrement(
            x, moving: scale * values[k], decay: decay * weights[Int(indices[k])])
        unsafe coordinate.pointee.store(x + increment, ordering: .relaxed)
    }
}

/// x + increment, rounded at random so that the mean is exact if `step` is tiny: below 2^-20 |x|, or 8 to 16 ulps of x.
///
/// `step` is the part of the increment that comes from the row's gradient. The rest comes from a penalty and hardly
/// differs from row to row. If `step` is tiny, rounding to nearest would therefore err in the same direction every
/// time. A larger step differs from row to row, which has the same effect as random rounding.
///
/// - `state`: the state of the calling thread's random numbers. Any initial value will do.
@inlinable @inline(__always)
package func ditheredSum(_ x: Float, _ increment: Float, step: Float, _ state: UnsafeMutablePointer<UInt64>) -> Float {
    let sum = x + increment
    let isStepTiny = abs(step) < 0x1p-20 * abs(x)
    return unsafe isStepTiny ? dithered(sum, lacking: increment - (sum - x), state) : sum
}

/// One step of Knuth's linear congruential generator. Use only the high bits.
@inline(__always) func nextDither(_ state: UnsafeMutablePointer<UInt64>) -> UInt64 {
    unsafe state.pointee = state.pointee &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
    return unsafe state.pointee
}

/// Returns `sum` or the adjacent float at random, so that the mean is `sum` plus its rounding error `lacking`.
@usableFromInline func dithered(_ sum: Float, lacking: Float, _ state: UnsafeMutablePointer<UInt64>) -> Float {
    let word = unsafe nextDither(state)
    let neighbour = lacking > 0 ? sum.nextUp : sum.nextDown
    let uniform = Double(word &>> 11) * 0x1p-53  // in [0, 1)
    let gap = Double(abs(neighbour - sum))
    return uniform * gap < Double(abs(lacking)) ? neighbour : sum
}

/// Returns (x + step) / (1 + decay) - x, with a relative error of a few ulps. Evaluating that formula directly would
/// lose a small decay, because 1 + decay rounds to 1.
@inlinable @inline(__always)
package func decayingIncrement(_ x: Float, moving step: Float, decay: Float) -> Float {
    // Cap the decay to avoid overflow. At 2^40 it already shrinks x to nothing.
    let decay = min(decay, 0x1p40)
    return step.addingProduct(-decay, x) / (1 + decay)
}

/// coordinate += a * b, as a relaxed load and a relaxed store. The update is not atomic as a whole and may be lost in a
/// race.
@inlinable @inline(__always)
package func addProduct(_ a: Float, _ b: Float, to coordinate: ParameterPointer) {
    unsafe coordinate.pointee.store(
        coordinate.pointee.load(ordering: .relaxed).addingProduct(a, b), ordering: .relaxed)
}

/// accumulator[indices[k]] += scale * values[k] in double precision. The accumulator has a single writer.
@inlinable @inline(__always)
package func sparseAccumulate(
    _ accumulator: UnsafeMutablePointer<Double>, _ indices: UnsafePointer<UInt32>, _ values: UnsafePointer<Float>,
    _ count: Int, scale: Double
) {
    for k in 0..<count {
        unsafe accumulator[Int(indices[k])].addProduct(scale, Double(values[k]))
    }
}

/// model[j] -= share * model[j] for `count` coordinates of a model with a single writer. Results below 2^-100 become 0.
package func shrink(_ model: ParameterPointer, by share: Float, count: Int) {
    for j in 0..<count {
        let x = unsafe model[j].load(ordering: .relaxed)
        unsafe model[j].store(flushed(x.addingProduct(-share, x)), ordering: .relaxed)
    }
}

/// sum over k of model[indices[k]] * values[k] in double precision. Skips indices at or beyond `dimension`.
///
/// Evaluation uses it, because its rows may contain features that the model has never seen.
@inlinable @inline(__always)
package func sparseDotInDouble(
    _ model: ParameterPointer, dimension: Int, _ indices: UnsafePointer<UInt32>, _ values: UnsafePointer<Float>,
    _ count: Int
) -> Double {
    var sum: Double = 0
    for k in 0..<count where unsafe indices[k] < dimension {
        unsafe sum.addProduct(Double(model[Int(indices[k])].load(ordering: .relaxed)), Double(values[k]))
    }
    return sum
}

/// Prefetches a row that will be needed soon, at most the first 1,024 bytes of each array.
///
/// Only worthwhile if single rows are visited in random order. For adjacent rows, the processor's prefetcher suffices.
@inlinable @inline(__always)
package func prefetchRow(_ indices: UnsafePointer<UInt32>, _ values: UnsafePointer<Float>, _ count: Int) {
    let end = min(count, 256)
    if end <= 0 { return }
    var k = 0
    while k < end {
        unsafe prefetchForReading(indices + k)
        unsafe prefetchForReading(values + k)
        k &+= 16  // one cache line
    }
    // A row rarely begins at the start of a cache line, so its end may reach into one more line.
    unsafe prefetchForReading(indices + end - 1)
    unsafe prefetchForReading(values + end - 1)
}

/// Prefetches all cache lines of a model that `sparseAdd` will change, for writing. Call it if another core has changed
/// them last. Otherwise each line would be transferred twice, first for reading and then for writing, one line after
/// the other.
@inlinable @inline(__always)
package func prefetchForAdding(_ model: ParameterPointer, _ indices: UnsafePointer<UInt32>, _ count: Int) {
    for k in 0..<count { unsafe relaxed_prefetch_for_writing(model + Int(indices[k])) }
}

/// Prefetches one cache line.
@inlinable @inline(__always)
package func prefetchForReading(_ address: UnsafeRawPointer) { unsafe relaxed_prefetch(address) }

/// Prefetches one cache line that will be written.
@inlinable @inline(__always)
package func prefetchForWriting(_ address: UnsafeRawPointer) { unsafe relaxed_prefetch_for_writing(address) }
