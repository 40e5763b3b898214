// Loads, stores and sums eight floats at a time, and searches vectors for their extremes.

/// The eight floats from `index` on. The address need not be aligned.
@inline(__always) @inlinable
package func load8(_ source: UnsafeRawPointer, _ index: Int) -> SIMD8<Float> {
    unsafe source.loadUnaligned(fromByteOffset: 4 &* index, as: SIMD8<Float>.self)
}

/// Stores eight floats from `index` on.
@inline(__always) @inlinable
package func store8(_ value: SIMD8<Float>, _ target: UnsafeMutableRawPointer, _ index: Int) {
    unsafe target.storeBytes(of: value, toByteOffset: 4 &* index, as: SIMD8<Float>.self)
}

/// The sum of the lanes, in a fixed order that is the same on every machine.
@inline(__always) @inlinable
package func laneSum(_ v: SIMD8<Float>) -> Float {
    let four = v.lowHalf + v.highHalf
    let two = four.lowHalf + four.highHalf
    return two.x + two.y
}

/// The index of the first element that is a NaN or an infinity; `count` if there is none.
package func firstNonFinite(_ vector: UnsafePointer<Float>, count: Int) -> Int {
    // Checks all floats first, because `largestMagnitude` is vectorised and the search below is not.
    if unsafe largestMagnitude(vector, count: count).isFinite { return count }
    for i in 0..<count where unsafe !vector[i].isFinite { return i }
    return count
}

/// The largest magnitude; 0 if `count` is 0. It is not finite if one of the floats is not.
package func largestMagnitude(_ vector: UnsafePointer<Float>, count: Int) -> Float {
    // Compares bit patterns: they are ordered like the magnitudes, and the compiler vectorises a maximum of integers.
    var largest: UInt32 = 0
    let allButSign: UInt32 = 0x7FFF_FFFF
    for i in 0..<count { unsafe largest = max(largest, vector[i].bitPattern & allButSign) }
    return Float(bitPattern: largest)
}
