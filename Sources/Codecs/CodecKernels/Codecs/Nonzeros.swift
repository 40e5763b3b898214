// Counts the nonzeros of a vector. Any thread may run this code while no other thread writes to the vector.

/// How many of `count` floats are nonzero. A NaN counts as nonzero. Reads the floats in blocks, and returns the total so
/// far as soon as a block takes it over `limit`.
package func countNonzeros(_ x: UnsafePointer<Float>, count: Int, stoppingAbove limit: Int = .max) -> Int {
    let bytes = unsafe UnsafeRawPointer(x)
    let block = 4_096
    var zeros = 0
    var start = 0
    while start < count && start &- zeros <= limit {
        let end = min(count, start &+ block)
        // Four accumulators, so that additions do not wait for each other.
        var a = SIMD8<UInt32>.zero
        var b = SIMD8<UInt32>.zero
        var c = SIMD8<UInt32>.zero
        var d = SIMD8<UInt32>.zero
        var i = start
        while i &+ 32 <= end {
            unsafe a &+= zeroLanes(bytes + 4 &* i)
            unsafe b &+= zeroLanes(bytes + (4 &* i &+ 32))
            unsafe c &+= zeroLanes(bytes + (4 &* i &+ 64))
            unsafe d &+= zeroLanes(bytes + (4 &* i &+ 96))
            i &+= 32
        }
        zeros &+= Int(((a &+ b) &+ (c &+ d)).wrappedSum())
        while i < end {
            zeros &+= unsafe x[i] == 0 ? 1 : 0
            i &+= 1
        }
        start = end
    }
    return start &- zeros
}

/// 1 in each of eight lanes whose float is zero, otherwise 0.
@inline(__always) private func zeroLanes(_ floats: UnsafeRawPointer) -> SIMD8<UInt32> {
    let values = unsafe floats.loadUnaligned(as: SIMD8<Float>.self)
    return SIMD8<UInt32>.zero.replacing(with: 1, where: values .== 0)
}
