// Multiplies a sparse row with a model of several outputs, as for a softmax, and updates this model. Every worker
// thread runs these functions. A feature has K = `classes` weights, which are adjacent in the model.
//
// `isShared` says whether other threads use the model meanwhile. ModelAccess.swift describes the memory model.

internal import Synchronization

/// sums[k] += sum over i of model[indices[i] * classes + k] * values[i], for all k below `classes`.
package func addClassProducts(
    to sums: UnsafeMutablePointer<Float>, _ model: ParameterPointer, isShared: Bool, _ indices: UnsafePointer<UInt32>,
    _ values: UnsafePointer<Float>, _ count: Int, classes: Int
) {
    if isShared {
        unsafe addProducts(SharedAccess.self, to: sums, model, indices, values, count, classes) { _ in }
    } else {
        unsafe addProducts(PlainAccess.self, to: sums, model, indices, values, count, classes) { _ in }
    }
}

/// Like the function above, but also prefetches the weights of the `count` features listed in `later`.
package func addClassProducts(
    to sums: UnsafeMutablePointer<Float>, _ model: ParameterPointer, isShared: Bool, _ indices: UnsafePointer<UInt32>,
    _ values: UnsafePointer<Float>, _ count: Int, classes: Int, prefetching later: UnsafePointer<UInt32>
) {
    @inline(__always) func prefetch(_ i: Int) {
        unsafe prefetchWeights(model, of: later[i], classes: classes)
    }
    if isShared {
        unsafe addProducts(SharedAccess.self, to: sums, model, indices, values, count, classes, prefetch: prefetch)
    } else {
        unsafe addProducts(PlainAccess.self, to: sums, model, indices, values, count, classes, prefetch: prefetch)
    }
}

/// model[indices[i] * classes + k] += scale * derivatives[k] * values[i], for `count` distinct indices and all k below
/// `classes`.
package func addClassSteps(
    _ derivatives: UnsafePointer<Float>, scale: Float, to model: ParameterPointer, isShared: Bool,
    _ indices: UnsafePointer<UInt32>, _ values: UnsafePointer<Float>, _ count: Int, classes: Int
) {
    if isShared {
        unsafe addSteps(SharedAccess.self, derivatives, scale, to: model, indices, values, count, classes)
    } else {
        unsafe addSteps(PlainAccess.self, derivatives, scale, to: model, indices, values, count, classes)
    }
}

/// Like `addClassSteps`, but then divides each changed coordinate by 1 + decay * penaltyWeights[j], where j is its
/// feature. This is the implicit step of a quadratic penalty, as in `sparseAddDecaying`.
///
/// Sums are rounded at random, so that a tiny decay is not always rounded away. `dither` is the state of the calling
/// thread's random numbers. The accesses are atomic, whatever `isShared` says.
package func addDecayingClassSteps(
    _ derivatives: UnsafePointer<Float>, scale: Float, to model: ParameterPointer, isShared: Bool,
    _ indices: UnsafePointer<UInt32>, _ values: UnsafePointer<Float>, _ count: Int, classes: Int, decay: Float,
    weights penaltyWeights: UnsafePointer<Float>, dither: UnsafeMutablePointer<UInt64>
) {
    for i in 0..<count {
        let j = unsafe Int(indices[i])
        let weights = unsafe model + j &* classes
        let factor = unsafe scale * values[i]
        let ownDecay = unsafe decay * penaltyWeights[j]
        if classes >= 8 {
            unsafe addDecayingVectors(derivatives, scale: factor, to: weights, count: classes, decay: ownDecay, dither)
            continue
        }
        for k in 0..<classes {
            let x = unsafe weights[k].load(ordering: .relaxed)
            let step = unsafe factor * derivatives[k]
            let increment = decayingIncrement(x, moving: step, decay: ownDecay)
            unsafe weights[k].store(ditheredSum(x, increment, step: step, dither), ordering: .relaxed)
        }
    }
}

/// The step of `addDecayingClassSteps` on one feature with at least eight weights.
///
/// Adding up to half a unit in the last place rounds each sum at random, as `ditheredSum` does, but without a branch.
@inline(__always) private func addDecayingVectors(
    _ derivatives: UnsafePointer<Float>, scale: Float, to weights: ParameterPointer, count: Int, decay: Float,
    _ dither: UnsafeMutablePointer<UInt64>
) {
    // At 2^40, the decay already shrinks a weight to nothing.
    let decay = min(decay, 0x1p40)
    let shrinkFactor = 1 / (1 + decay)
    let random = unsafe Int32(truncatingIfNeeded: nextDither(dither) &>> 32)
    // |random| is at most 2^31, so the noise is uniform within 2^-24 of 0. Times the power of two below a float, that
    // is half a unit in the float's last place.
    let relativeNoise = decay > 0 ? Float(random) * 0x1p-55 : 0
    @inline(__always) func updated(_ k: Int) -> SIMD8<Float> {
        let x = unsafe SharedAccess.loadEight(weights + k)
        // (x + step) / (1 + decay) - x, rearranged so that a small decay is not lost.
        let increment = unsafe shrinkFactor * (scale * eight(derivatives, k)).addingProduct(-decay, x)
        // Floats are twice as dense just below a power of two. Using that smaller spacing for a sum that is a power of
        // two keeps the noise from changing an exact sum.
        let justBelowSum: SIMD8<Float> = (1 - 0x1p-24) * (x + increment)
        // Infinity's bits are the exponent mask. They leave the largest power of two up to |justBelowSum|.
        let powerOfTwo = unsafe unsafeBitCast(justBelowSum, to: SIMD8<UInt32>.self) & Float.infinity.bitPattern
        return unsafe x + increment.addingProduct(relativeNoise, unsafeBitCast(powerOfTwo, to: SIMD8<Float>.self))
    }
    // The last vector may overlap the one before it, so it is read first.
    let last = updated(count &- 8)
    var k = 0
    while k &+ 8 < count {
        unsafe SharedAccess.storeEight(updated(k), weights + k)
        k &+= 8
    }
    unsafe SharedAccess.storeEight(last, weights + (count &- 8))
}

/// Marks the cache lines that hold the K weights of some features as changed, for the next `LineMerge`.
package func markClassLines(_ marks: LineMarks, _ indices: UnsafePointer<UInt32>, _ count: Int, classes: Int) {
    for i in 0..<count {
        let first = unsafe Int(indices[i]) &* classes
        // A cache line has 16 floats.
        var line = first &>> 4
        let last = (first &+ classes &- 1) &>> 4
        while line <= last {
            unsafe marks[line].store(1, ordering: .releasing)
            line &+= 1
        }
    }
}

/// A group of 8 to 32 outputs that are processed together, in four SIMD vectors of eight lanes.
///
/// If a group has fewer than 32 outputs, its last vectors overlap the earlier ones. An output that is in two vectors
/// gets the same result from both.
private struct OutputGroup {
    /// The first output of each vector.
    let starts: (Int, Int, Int, Int)
    let end: Int

    /// Whether the first two vectors cover the group.
    var hasTwoVectors: Bool { starts.1 == starts.3 }

    @inline(__always) init(from first: Int, of classes: Int) {
        // Takes 32 outputs, or only 24 if 32 would leave fewer than eight for the next group.
        let remaining = classes &- first
        let sizeUnlessLast = remaining < 40 ? 24 : 32
        let end = remaining <= 32 ? classes : first &+ sizeUnlessLast
        starts = (first, min(first &+ 8, end &- 8), min(first &+ 16, end &- 8), min(first &+ 24, end &- 8))
        self.end = end
    }
}

@inline(__always) private func addProducts<Access: ModelAccess>(
    _: Access.Type, to sums: UnsafeMutablePointer<Float>, _ model: ParameterPointer, _ indices: UnsafePointer<UInt32>,
    _ values: UnsafePointer<Float>, _ count: Int, _ classes: Int, prefetch: (_ i: Int) -> Void
) {
    if classes < 8 {
        for k in 0..<classes {
            var sum = unsafe sums[k]
            for i in 0..<count {
                if k == 0 { prefetch(i) }
                unsafe sum.addProduct(Access.load(model + (Int(indices[i]) &* classes &+ k)), values[i])
            }
            unsafe sums[k] = sum
        }
        return
    }
    var first = 0
    while first < classes {
        let group = OutputGroup(from: first, of: classes)
        let (a, b, c, d) = group.starts
        var sumA = unsafe eight(sums, a)
        var sumB = unsafe eight(sums, b)
        var sumC = unsafe eight(sums, c)
        var sumD = unsafe eight(sums, d)
        @inline(__always) func add(hasTwoVectors: Bool) {
            for i in 0..<count {
                if first == 0 { prefetch(i) }
                let weights = unsafe model + Int(indices[i]) &* classes
                let value = unsafe SIMD8<Float>(repeating: values[i])
                unsafe sumA.addProduct(Access.loadEight(weights + a), value)
                unsafe sumB.addProduct(Access.loadEight(weights + b), value)
                if hasTwoVectors { continue }
                unsafe sumC.addProduct(Access.loadEight(weights + c), value)
                unsafe sumD.addProduct(Access.loadEight(weights + d), value)
            }
            unsafe PlainAccess.storeEight(sumA, atomics(sums + a))
            unsafe PlainAccess.storeEight(sumB, atomics(sums + b))
            if hasTwoVectors { return }
            unsafe PlainAccess.storeEight(sumC, atomics(sums + c))
            unsafe PlainAccess.storeEight(sumD, atomics(sums + d))
        }
        // The literal arguments let the compiler make two loops without a branch.
        if group.hasTwoVectors { add(hasTwoVectors: true) } else { add(hasTwoVectors: false) }
        first = group.end
    }
}

@inline(__always) private func addSteps<Access: ModelAccess>(
    _: Access.Type, _ derivatives: UnsafePointer<Float>, _ scale: Float, to model: ParameterPointer,
    _ indices: UnsafePointer<UInt32>, _ values: UnsafePointer<Float>, _ count: Int, _ classes: Int
) {
    if classes < 8 {
        for i in 0..<count {
            let weights = unsafe model + Int(indices[i]) &* classes
            let factor = unsafe scale * values[i]
            for k in 0..<classes {
                unsafe Access.store(Access.load(weights + k).addingProduct(factor, derivatives[k]), weights + k)
            }
        }
        return
    }
    var first = 0
    while first < classes {
        let group = OutputGroup(from: first, of: classes)
        let (a, b, c, d) = group.starts
        let stepA = unsafe eight(derivatives, a)
        let stepB = unsafe eight(derivatives, b)
        let stepC = unsafe eight(derivatives, c)
        let stepD = unsafe eight(derivatives, d)
        @inline(__always) func add(hasTwoVectors: Bool) {
            for i in 0..<count {
                let weights = unsafe model + Int(indices[i]) &* classes
                let factor = unsafe SIMD8<Float>(repeating: scale * values[i])
                // All vectors are read before any is written: overlapping ones would otherwise add the step twice.
                let newA = unsafe Access.loadEight(weights + a).addingProduct(factor, stepA)
                let newB = unsafe Access.loadEight(weights + b).addingProduct(factor, stepB)
                if !hasTwoVectors {
                    let newC = unsafe Access.loadEight(weights + c).addingProduct(factor, stepC)
                    let newD = unsafe Access.loadEight(weights + d).addingProduct(factor, stepD)
                    unsafe Access.storeEight(newC, weights + c)
                    unsafe Access.storeEight(newD, weights + d)
                }
                unsafe Access.storeEight(newA, weights + a)
                unsafe Access.storeEight(newB, weights + b)
            }
        }
        // The literal arguments let the compiler make two loops without a branch.
        if group.hasTwoVectors { add(hasTwoVectors: true) } else { add(hasTwoVectors: false) }
        first = group.end
    }
}
