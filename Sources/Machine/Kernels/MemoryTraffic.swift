// Copies and reads memory at full bandwidth. Benchmarks time these functions as a baseline. Any thread may call them
// while no other thread writes to the memory.

internal import CPlatformShims

/// target[i] = source[i] for `count` elements, with stores that bypass the caches, so that the target is not read
/// first.
package func copyPastCaches(into target: UnsafeMutablePointer<Float>, from source: UnsafePointer<Float>, count: Int) {
    // Streaming stores need addresses that are multiples of 16 bytes. So the first floats get ordinary stores.
    let floatsPastAlignment = Int(UInt(bitPattern: target) % 16) / 4
    var i = min(count, (4 - floatsPastAlignment) % 4)
    unsafe target.update(from: source, count: i)
    while i &+ 4 <= count {
        let four = unsafe UnsafeRawPointer(source + i).loadUnaligned(as: SIMD4<Float>.self)
        unsafe relaxed_stream4(target + i, four)
        i &+= 4
    }
    relaxed_store_fence()
    unsafe (target + i).update(from: source + i, count: count - i)
}

/// The sum of `count` floats in any order. This takes little more time than reading the memory.
package func sum(_ values: UnsafePointer<Float>, count: Int) -> Float {
    let bytes = unsafe UnsafeRawPointer(values)
    var a = SIMD8<Float>.zero
    var b = SIMD8<Float>.zero
    var c = SIMD8<Float>.zero
    var d = SIMD8<Float>.zero
    var byteOffset = 0
    while byteOffset &+ 128 <= 4 &* count {
        unsafe a += bytes.loadUnaligned(fromByteOffset: byteOffset, as: SIMD8<Float>.self)
        unsafe b += bytes.loadUnaligned(fromByteOffset: byteOffset &+ 32, as: SIMD8<Float>.self)
        unsafe c += bytes.loadUnaligned(fromByteOffset: byteOffset &+ 64, as: SIMD8<Float>.self)
        unsafe d += bytes.loadUnaligned(fromByteOffset: byteOffset &+ 96, as: SIMD8<Float>.self)
        byteOffset &+= 128
    }
    var total = ((a + b) + (c + d)).sum()
    for i in byteOffset / 4..<count { unsafe total += values[i] }
    return total
}

/// The least and the greatest magnitude among `count` floats that are not 0; infinity and 0 if there are none.
package func magnitudeRange(_ values: UnsafePointer<Float>, count: Int) -> (least: Float, greatest: Float) {
    var least = SIMD8<Float>(repeating: .infinity)
    var greatest = SIMD8<Float>()
    let bytes = unsafe UnsafeRawPointer(values)
    var k = 0
    while k &+ 8 <= count {
        let lanes = unsafe bytes.loadUnaligned(fromByteOffset: 4 &* k, as: SIMD8<Float>.self)
        let magnitudes = lanes.replacing(with: -lanes, where: lanes .< 0)
        greatest = magnitudes.replacing(with: greatest, where: greatest .> magnitudes)
        let nonzeros = magnitudes.replacing(with: .infinity, where: magnitudes .== 0)
        least = nonzeros.replacing(with: least, where: least .< nonzeros)
        k &+= 8
    }
    var range = (least: least.min(), greatest: greatest.max())
    while k < count {
        let magnitude = unsafe abs(values[k])
        if magnitude > 0 { range = (min(range.least, magnitude), max(range.greatest, magnitude)) }
        k &+= 1
    }
    return range
}
