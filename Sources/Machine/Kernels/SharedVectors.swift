// Reads and changes a whole model that other workers may change at the same time. Every worker thread runs these
// functions. With `isShared`, they use relaxed atomic accesses, mostly to eight floats at a time. Without it, they use
// plain ones. ModelAccess.swift describes the memory model.

public import Synchronization

/// Copies `count` parameters to the calling thread's own memory.
@inlinable @inline(__always) package func copyParameters(
    _ parameters: ParameterPointer, isShared: Bool, into target: UnsafeMutablePointer<Float>, count: Int
) {
    guard isShared else {
        return unsafe UnsafeMutableRawPointer(target).copyMemory(from: parameters, byteCount: 4 * count)
    }
    var j = 0
    while j &+ 8 <= count {
        unsafe storeEight(loadEight(shared: parameters + j), shared: atomics(target + j))
        j &+= 8
    }
    while j < count {
        // Relaxed, like every access to the model.
        unsafe target[j] = parameters[j].load(ordering: .relaxed)
        j &+= 1
    }
}

/// parameters[j] += scale * gradient[j]. Skips groups of eight zeros, to avoid invalidating their cache lines on other
/// cores.
package func addNonzeroSteps(
    _ gradient: UnsafePointer<Float>, scale: Float, to parameters: ParameterPointer, isShared: Bool, count: Int
) {
    guard isShared else {
        let floats = unsafe UnsafeMutableRawPointer(parameters).assumingMemoryBound(to: Float.self)
        return unsafe addScaled(into: floats, gradient, scale: scale, count: count)
    }
    @inline(__always) func add(_ j: Int) {
        unsafe SharedAccess.store(SharedAccess.load(parameters + j).addingProduct(scale, gradient[j]), parameters + j)
    }
    let scales = SIMD8(repeating: scale)
    var j = 0
    while j &+ 8 <= count {
        if unsafe hasNonzero(inEightAt: gradient + j) {
            let moved = unsafe SharedAccess.loadEight(parameters + j).addingProduct(scales, eight(gradient, j))
            unsafe SharedAccess.storeEight(moved, parameters + j)
        }
        j &+= 8
    }
    for j in j..<count { add(j) }
}

/// Adds `count` of a worker's own changes to shared parameters, and sets the changes to 0.
package func moveChanges(_ changes: UnsafeMutablePointer<Float>, to parameters: ParameterPointer, count: Int) {
    unsafe addNonzeroSteps(changes, scale: 1, to: parameters, isShared: true, count: count)
    unsafe changes.update(repeating: 0, count: count)
}

/// Adds `amount` to each shared parameter whose gradient is not zero, and returns their number.
///
/// This serves to count lost writes. It makes the same loads and stores as `addNonzeroSteps` at about the same pace, so
/// racing workers overwrite each other as often as in training.
package func addWhereNonzero(
    _ gradient: UnsafePointer<Float>, amount: Float, to parameters: ParameterPointer, count: Int
) -> Int {
    var counts = SIMD8<UInt32>.zero
    var j = 0
    while j &+ 8 <= count {
        if unsafe hasNonzero(inEightAt: gradient + j) {
            let bits = unsafe UnsafeRawPointer(gradient + j).loadUnaligned(as: SIMD8<UInt32>.self)
            // 1 in each lane that is not zero: adding 0x7FFF_FFFF to any other magnitude carries into the sign bit.
            let isNonzero = ((bits & 0x7FFF_FFFF) &+ 0x7FFF_FFFF) &>> 31
            let nonzeroMask = 0 &- isNonzero
            let amounts = unsafe unsafeBitCast(nonzeroMask & amount.bitPattern, to: SIMD8<Float>.self)
            unsafe SharedAccess.storeEight(SharedAccess.loadEight(parameters + j) + amounts, parameters + j)
            counts &+= isNonzero
        }
        j &+= 8
    }
    var written = SIMD8<Int>(truncatingIfNeeded: counts).wrappedSum()
    for j in j..<count {
        let isWritten = unsafe gradient[j] != 0
        unsafe SharedAccess.store(SharedAccess.load(parameters + j) + (isWritten ? amount : 0), parameters + j)
        written += isWritten ? 1 : 0
    }
    return written
}

@inline(__always) private func hasNonzero(inEightAt values: UnsafePointer<Float>) -> Bool {
    let words = unsafe UnsafeRawPointer(values).loadUnaligned(as: SIMD4<UInt64>.self)
    // The mask clears the sign bits, so that -0.0 also counts as zero.
    return (words.x | words.y | words.z | words.w) & 0x7FFF_FFFF_7FFF_FFFF != 0
}

/// Adds a * b to a parameter, and detects lost updates. If other workers change the parameter between the load and the
/// store, their changes are overwritten. Returns the sum of the overwritten changes, or nil if there are none.
package func addDetectingLostUpdates(_ a: Float, _ b: Float, to parameter: ParameterPointer) -> Float? {
    let loaded = unsafe parameter.pointee.load(ordering: .relaxed)
    // The replaced value differs from the loaded one exactly if another worker's update came in between.
    let replaced = unsafe parameter.pointee.exchange(loaded.addingProduct(a, b), ordering: .relaxed)
    return replaced.bitPattern == loaded.bitPattern ? nil : replaced - loaded
}
