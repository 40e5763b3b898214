// Multiplies a sparse row with a model of several outputs, as for a softmax, and updates this model. Every worker
// thread runs these functions. The K weights of a feature are adjacent in the model.
//
// ModelAccess.swift describes the memory model.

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

/// Like `addClassSteps`, but then divides each changed coordinate by 1 + decay * weights[j], where j is its feature.
/// This is the implicit step of a quadratic penalty, as in `sparseAddDecaying`.
package func addDecayingClassSteps(
    _ derivatives: UnsafePointer<Float>, scale: Float, to model: ParameterPointer, isShared: Bool,
    _ indices: UnsafePointer<UInt32>, _ values: UnsafePointer<Float>, _ count: Int, classes: Int, decay: Float,
    weights: UnsafePointer<Float>, dither: UnsafeMutablePointer<UInt64>
) {
    for i in 0..<count {
        let j = unsafe Int(indices[i])
        let place = unsafe model + j &* classes
        let share = unsafe scale * values[i]
        let ownDecay = unsafe decay * weights[j]
        if classes >= 8 {
            unsafe addDecayingVectors(derivatives, scale: share, to: place, count: classes, decay: ownDecay, dither)
            continue
        }
        for k in 0..<classes {
            let x = unsafe place[k].load(ordering: .relaxed)
            let step = unsafe share * derivatives[k]
            let increment = decayingIncrement(x, moving: step, decay: ownDecay)
            unsafe place[k].store(ditheredSum(x, increment, step: step, dither), ordering: .relaxed)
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
    let kept = 1 / (1 + decay)
    let random = unsafe Int32(truncatingIfNeeded: nextDither(dither) &>> 32)
    // Uniform within 2^-24 of 0. Times the power of two below a float, that is half a unit in its last place.
    let relativeNoise = decay > 0 ? Float(random) * 0x1p-55 : 0
    @inline(__always) func moved(_ k: Int) -> SIMD8<Float> {
        let x = unsafe SharedAccess.loadEight(weights + k)
        let increment = unsafe kept * (scale * eight(derivatives, k)).addingProduct(-decay, x)
        // Floats are twice as dense below a power of two. Their spacing there keeps an exact sum from being changed.
        let below: SIMD8<Float> = (1 - 0x1p-24) * (x + increment)
        let exponent = unsafe unsafeBitCast(below, to: SIMD8<UInt32>.self) & Float.infinity.bitPattern
        return unsafe x + increment.addingProduct(relativeNoise, unsafeBitCast(exponent, to: SIMD8<Float>.self))
    }
    // The last vector may overlap the one before it, so it is read first.
    let last = moved(count &- 8)
    var k = 0
    while k &+ 8 < count {
        unsafe SharedAccess.storeEight(moved(k), weights + k)
        k &+= 8
    }
    unsafe SharedAccess.storeEight(last, weights + (count &- 8))
}

/// Marks the cache lines that hold the K weights of some features, as `markLines` does for single coordinates.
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
private struct Outputs {
    let places: (Int, Int, Int, Int)
    let end: Int

    /// Whether the first two vectors cover the group.
    var isHalf: Bool { places.1 == places.3 }

    @inline(__always) init(from first: Int, of classes: Int) {
        // Leave at least eight outputs for the next group.
        let left = classes &- first
        let end = left <= 32 ? classes : first &+ (left < 40 ? 24 : 32)
        places = (first, min(first &+ 8, end &- 8), min(first &+ 16, end &- 8), min(first &+ 24, end &- 8))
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
        let outputs = Outputs(from: first, of: classes)
        let (a, b, c, d) = outputs.places
        var sumA = unsafe eight(sums, a)
        var sumB = unsafe eight(sums, b)
        var sumC = unsafe eight(sums, c)
        var sumD = unsafe eight(sums, d)
        @inline(__always) func add(isHalf: Bool) {
            for i in 0..<count {
                if first == 0 { prefetch(i) }
                let weights = unsafe model + Int(indices[i]) &* classes
                let value = unsafe SIMD8<Float>(repeating: values[i])
                unsafe sumA.addProduct(Access.loadEight(weights + a), value)
                unsafe sumB.addProduct(Access.loadEight(weights + b), value)
                if isHalf { continue }
                unsafe sumC.addProduct(Access.loadEight(weights + c), value)
                unsafe sumD.addProduct(Access.loadEight(weights + d), value)
            }
            unsafe PlainAccess.storeEight(sumA, atomics(sums + a))
            unsafe PlainAccess.storeEight(sumB, atomics(sums + b))
            if isHalf { return }
            unsafe PlainAccess.storeEight(sumC, atomics(sums + c))
            unsafe PlainAccess.storeEight(sumD, atomics(sums + d))
        }
        if outputs.isHalf { add(isHalf: true) } else { add(isHalf: false) }
        first = outputs.end
    }
}

@inline(__always) private func addSteps<Access: ModelAccess>(
    _: Access.Type, _ derivatives: UnsafePointer<Float>, _ scale: Float, to model: ParameterPointer,
    _ indices: UnsafePointer<UInt32>, _ values: UnsafePointer<Float>, _ count: Int, _ classes: Int
) {
    if classes < 8 {
        for i in 0..<count {
            let weights = unsafe model + Int(indices[i]) &* classes
            let share = unsafe scale * values[i]
            for k in 0..<classes {
                unsafe Access.store(Access.load(weights + k).addingProduct(share, derivatives[k]), weights + k)
            }
        }
        return
    }
    var first = 0
    while first < classes {
        let outputs = Outputs(from: first, of: classes)
        let (a, b, c, d) = outputs.places
        let stepA = unsafe eight(derivatives, a)
        let stepB = unsafe eight(derivatives, b)
        let stepC = unsafe eight(derivatives, c)
        let stepD = unsafe eight(derivatives, d)
        @inline(__always) func add(isHalf: Bool) {
            for i in 0..<count {
                let weights = unsafe model + Int(indices[i]) &* classes
                let share = unsafe SIMD8<Float>(repeating: scale * values[i])
                // All vectors are read before any is written: overlapping ones (see `Outputs`) would otherwise add the
                // step twice.
                let movedA = unsafe Access.loadEight(weights + a).addingProduct(share, stepA)
                let movedB = unsafe Access.loadEight(weights + b).addingProduct(share, stepB)
                if !isHalf {
                    let movedC = unsafe Access.loadEight(weights + c).addingProduct(share, stepC)
                    let movedD = unsafe Access.loadEight(weights + d).addingProduct(share, stepD)
                    unsafe Access.storeEight(movedC, weights + c)
                    unsafe Access.storeEight(movedD, weights + d)
                }
                unsafe Access.storeEight(movedA, weights + a)
                unsafe Access.storeEight(movedB, weights + b)
            }
        }
        if outputs.isHalf { add(isHalf: true) } else { add(isHalf: false) }
        first = outputs.end
    }
}
