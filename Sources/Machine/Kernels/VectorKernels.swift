// Adds and copies dense float32 vectors, for collectives. Each worker thread runs these functions on memory that no
// other thread uses meanwhile.
//
// The compiler vectorises these plain loops with AVX2, because element-wise sums need no reassociation.

public import CPlatformShims

/// The prefetching of `add` and `copy`, 1,024 bytes ahead: the source for reading, the target for writing.
///
/// Prefetching helps if the vector's size is in the range `bytes`, where it still fits in the cores' caches. For
/// smaller vectors it only costs time, and for larger ones the processor's own prefetcher is faster.
@usableFromInline enum Ahead {
    @usableFromInline static let bytes = (16 << 10)...(4 << 20)

    /// Prefetches two cache lines of each vector, 1,024 bytes after the byte offset `at`.
    @inlinable @inline(__always) static func ask(_ to: UnsafeMutableRawPointer, _ from: UnsafeRawPointer, _ at: Int) {
        unsafe relaxed_prefetch(from + (at &+ 1_024))
        unsafe relaxed_prefetch(from + (at &+ 1_088))
        unsafe relaxed_prefetch_for_writing(to + (at &+ 1_024))
        unsafe relaxed_prefetch_for_writing(to + (at &+ 1_088))
    }
}

/// target[i] += source[i] for `count` elements. The arrays must not overlap.
@inlinable
package func add(into target: UnsafeMutablePointer<Float>, from source: UnsafePointer<Float>, count: Int) {
    let to = UnsafeMutableRawPointer(target)
    let from = unsafe UnsafeRawPointer(source)
    let bytes = 4 &* count
    var offset = 0
    let shouldPrefetch = Ahead.bytes.contains(bytes)
    while offset &+ 128 <= bytes {
        if shouldPrefetch { unsafe Ahead.ask(to, from, offset) }
        let a = unsafe from.loadUnaligned(fromByteOffset: offset, as: SIMD8<Float>.self)
        let b = unsafe from.loadUnaligned(fromByteOffset: offset &+ 32, as: SIMD8<Float>.self)
        let c = unsafe from.loadUnaligned(fromByteOffset: offset &+ 64, as: SIMD8<Float>.self)
        let d = unsafe from.loadUnaligned(fromByteOffset: offset &+ 96, as: SIMD8<Float>.self)
        let e = unsafe to.loadUnaligned(fromByteOffset: offset, as: SIMD8<Float>.self)
        let f = unsafe to.loadUnaligned(fromByteOffset: offset &+ 32, as: SIMD8<Float>.self)
        let g = unsafe to.loadUnaligned(fromByteOffset: offset &+ 64, as: SIMD8<Float>.self)
        let h = unsafe to.loadUnaligned(fromByteOffset: offset &+ 96, as: SIMD8<Float>.self)
        unsafe to.storeBytes(of: a + e, toByteOffset: offset, as: SIMD8<Float>.self)
        unsafe to.storeBytes(of: b + f, toByteOffset: offset &+ 32, as: SIMD8<Float>.self)
        unsafe to.storeBytes(of: c + g, toByteOffset: offset &+ 64, as: SIMD8<Float>.self)
        unsafe to.storeBytes(of: d + h, toByteOffset: offset &+ 96, as: SIMD8<Float>.self)
        offset &+= 128
    }
    for i in offset / 4..<count { unsafe target[i] += source[i] }
}

/// target[i] = a[i] + b[i] for `count` elements. The target must overlap neither array.
@inlinable
package func add(
    into target: UnsafeMutablePointer<Float>, _ a: UnsafePointer<Float>, _ b: UnsafePointer<Float>, count: Int
) {
    for i in 0..<count { unsafe target[i] = a[i] + b[i] }
}

/// target[i] = source[i] + scale * target[i] with one rounding, for `count` elements. The arrays must not overlap.
package func addScaled(
    to target: UnsafeMutablePointer<Float>, scale: Float, _ source: UnsafePointer<Float>, count: Int
) {
    for i in 0..<count { unsafe target[i] = source[i].addingProduct(target[i], scale) }
}

/// target[i] = source[i] for `count` elements. The arrays must not overlap.
///
/// The C library copies with string instructions, which are the fastest way between two second-level caches. But they
/// start slowly. Up to 2 KB, and from half a megabyte on, copying through four registers is up to a quarter faster.
@inlinable
package func copy(into target: UnsafeMutablePointer<Float>, from source: UnsafePointer<Float>, count: Int) {
    let to = UnsafeMutableRawPointer(target)
    let from = unsafe UnsafeRawPointer(source)
    let bytes = 4 * count
    let isLibraryFaster = bytes > (2 << 10) && bytes < (512 << 10)
    if isLibraryFaster { return unsafe to.copyMemory(from: from, byteCount: bytes) }
    var offset = 0
    let shouldPrefetch = Ahead.bytes.contains(bytes)
    while offset &+ 128 <= bytes {
        if shouldPrefetch { unsafe Ahead.ask(to, from, offset) }
        let a = unsafe from.loadUnaligned(fromByteOffset: offset, as: SIMD8<Float>.self)
        let b = unsafe from.loadUnaligned(fromByteOffset: offset &+ 32, as: SIMD8<Float>.self)
        let c = unsafe from.loadUnaligned(fromByteOffset: offset &+ 64, as: SIMD8<Float>.self)
        let d = unsafe from.loadUnaligned(fromByteOffset: offset &+ 96, as: SIMD8<Float>.self)
        unsafe to.storeBytes(of: a, toByteOffset: offset, as: SIMD8<Float>.self)
        unsafe to.storeBytes(of: b, toByteOffset: offset &+ 32, as: SIMD8<Float>.self)
        unsafe to.storeBytes(of: c, toByteOffset: offset &+ 64, as: SIMD8<Float>.self)
        unsafe to.storeBytes(of: d, toByteOffset: offset &+ 96, as: SIMD8<Float>.self)
        offset &+= 128
    }
    if offset < bytes { unsafe (to + offset).copyMemory(from: from + offset, byteCount: bytes &- offset) }
}

/// a[i] = b[i] = a[i] + b[i] for `count` elements. The arrays must not overlap.
///
/// Another core may just have written `b`. Its cache lines are therefore prefetched for writing. Otherwise each would
/// be transferred twice, first for reading and then for writing. Vectors too large for the caches are left to the
/// processor's own prefetcher, which is faster.
@inlinable
package func addBoth(_ a: UnsafeMutablePointer<Float>, _ b: UnsafeMutablePointer<Float>, count: Int) {
    let left = UnsafeMutableRawPointer(a)
    let right = UnsafeMutableRawPointer(b)
    let bytes = 4 &* count
    let ahead = 1_024
    let fitsInCaches = bytes <= 4 << 20
    // The main loop prefetches `ahead` bytes in advance, so the first bytes need their own loop.
    var offset = 0
    while fitsInCaches && offset < min(bytes, ahead) {
        unsafe relaxed_prefetch_for_writing(right + offset)
        offset &+= 64
    }
    offset = 0
    while offset &+ 64 <= bytes {
        if fitsInCaches && offset &+ ahead < bytes { unsafe relaxed_prefetch_for_writing(right + (offset &+ ahead)) }
        let low =
            unsafe left.loadUnaligned(fromByteOffset: offset, as: SIMD8<Float>.self)
            + right.loadUnaligned(fromByteOffset: offset, as: SIMD8<Float>.self)
        let high =
            unsafe left.loadUnaligned(fromByteOffset: offset &+ 32, as: SIMD8<Float>.self)
            + right.loadUnaligned(fromByteOffset: offset &+ 32, as: SIMD8<Float>.self)
        unsafe left.storeBytes(of: low, toByteOffset: offset, as: SIMD8<Float>.self)
        unsafe left.storeBytes(of: high, toByteOffset: offset &+ 32, as: SIMD8<Float>.self)
        unsafe right.storeBytes(of: low, toByteOffset: offset, as: SIMD8<Float>.self)
        unsafe right.storeBytes(of: high, toByteOffset: offset &+ 32, as: SIMD8<Float>.self)
        offset &+= 64
    }
    for i in offset / 4..<count {
        let sum = unsafe a[i] + b[i]
        unsafe a[i] = sum
        unsafe b[i] = sum
    }
}

/// Replaces every vector by the sum of all, ((v0 + v1) + v2) + …, for `count` elements. No two vectors may overlap.
///
/// Sums blocks of 1,024 elements in the first-level cache, so that each vector is read once and written once.
package func addAll(_ vectors: UnsafeBufferPointer<UnsafeMutablePointer<Float>>, count: Int) {
    if vectors.count == 2 { return unsafe addBoth(vectors[0], vectors[1], count: count) }
    guard vectors.count > 2 else { return }
    let blockLength = 1_024
    unsafe withUnsafeTemporaryAllocation(of: Float.self, capacity: blockLength) { block in
        let sum = block.baseAddress!
        var start = 0
        while start < count {
            let size = min(blockLength, count - start)
            unsafe sum.update(from: vectors[0] + start, count: size)
            for k in 1..<vectors.count { unsafe add(into: sum, from: vectors[k] + start, count: size) }
            for k in 0..<vectors.count { unsafe (vectors[k] + start).update(from: sum, count: size) }
            start += size
        }
    }
}
