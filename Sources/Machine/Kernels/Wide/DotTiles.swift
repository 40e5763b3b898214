// Multiplies matrices by dot products, with the same bits on every processor. Each thread runs this code on its own
// memory.
//
// A is m x k, B is k x n, and C is m x n. Each dot product has eight partial sums. They fill a register of AVX2, and a
// register of AVX-512 holds those of two columns.

internal import CPlatformShims

private typealias Eight = SIMD8<Float>
private var lanes: Int { @inline(__always) get { 8 } }

@inline(__always) private func eight(_ from: UnsafePointer<Float>) -> Eight {
    unsafe UnsafeRawPointer(from).loadUnaligned(as: Eight.self)
}

@inline(__always) private func masked(_ values: Eight, _ mask: SIMD8<UInt32>) -> Eight {
    unsafe unsafeBitCast(unsafeBitCast(values, to: SIMD8<UInt32>.self) & mask, to: Eight.self)
}

@inline(__always) private func addFirst(_ count: Int, of sums: SIMD4<Float>, to c: UnsafeMutablePointer<Float>) {
    if count == 4 {
        let old = unsafe UnsafeRawPointer(c).loadUnaligned(as: SIMD4<Float>.self)
        return unsafe UnsafeMutableRawPointer(c).storeBytes(of: old + sums, as: SIMD4<Float>.self)
    }
    unsafe c[0] += sums.x
    if count > 1 { unsafe c[1] += sums.y }
    if count > 2 { unsafe c[2] += sums.z }
}

/// The dot products of one row of A with four columns of B, lane by lane.
private struct DotSums {
    var s0 = Eight()
    var s1 = Eight()
    var s2 = Eight()
    var s3 = Eight()

    /// Adds the first `count` totals to `c`.
    @inline(__always) func add(to c: UnsafeMutablePointer<Float>, count: Int) {
        unsafe addFirst(count, of: relaxed_totals8(s0, s1, s2, s3), to: c)
    }
}

/// Adds the dot products for a tile of C with up to 3 rows and 4 columns. Callers pass a constant for `rows`.
///
/// If k is not a multiple of 8, the last load of a row overlaps the previous load. The mask `fresh` selects the lanes
/// that have not been counted yet.
@inline(__always) private func dotTile(
    rows: Int, _ a: UnsafePointer<Float>, _ aStride: Int, _ b: UnsafePointer<Float>, columns: Int, k: Int,
    fresh: SIMD8<UInt32>, into c: UnsafeMutablePointer<Float>, stride: Int
) {
    // With fewer than 4 columns, the last one is computed repeatedly.
    let last = columns &- 1
    let b1 = unsafe b + lesser(1, last) &* k
    let b2 = unsafe b + lesser(2, last) &* k
    let b3 = unsafe b + last &* k
    var u = DotSums()
    var v = DotSums()
    var w = DotSums()
    @inline(__always) func add(at p: Int, isMasked: Bool) {
        @inline(__always) func values(_ row: UnsafePointer<Float>) -> Eight {
            unsafe isMasked ? masked(eight(row + p), fresh) : eight(row + p)
        }
        let x = unsafe values(a)
        let (y, z) = unsafe rows > 1 ? (values(a + aStride), values(a + 2 &* aStride)) : (x, x)
        let c0 = unsafe values(b)
        let c1 = unsafe values(b1)
        u.s0 = relaxed_fma8(x, c0, u.s0)
        v.s0 = relaxed_fma8(y, c0, v.s0)
        w.s0 = relaxed_fma8(z, c0, w.s0)
        u.s1 = relaxed_fma8(x, c1, u.s1)
        v.s1 = relaxed_fma8(y, c1, v.s1)
        w.s1 = relaxed_fma8(z, c1, w.s1)
        let c2 = unsafe values(b2)
        let c3 = unsafe values(b3)
        u.s2 = relaxed_fma8(x, c2, u.s2)
        v.s2 = relaxed_fma8(y, c2, v.s2)
        w.s2 = relaxed_fma8(z, c2, w.s2)
        u.s3 = relaxed_fma8(x, c3, u.s3)
        v.s3 = relaxed_fma8(y, c3, v.s3)
        w.s3 = relaxed_fma8(z, c3, w.s3)
    }
    var p = 0
    while p &+ lanes <= k {
        add(at: p, isMasked: false)
        p &+= lanes
    }
    if p < k { add(at: k &- lanes, isMasked: true) }
    unsafe u.add(to: c, count: columns)
    if rows > 1 {
        unsafe v.add(to: c + stride, count: columns)
        unsafe w.add(to: c + 2 &* stride, count: columns)
    }
}

/// `DotSums` with two columns in each register.
private struct PairedSums {
    var first = Floats()
    var second = Floats()

    @inline(__always) mutating func add(_ row: Eight, times b: (Floats, Floats)) {
        let twice = relaxed_join8(row, row)
        first = relaxed_fma16(twice, b.0, first)
        second = relaxed_fma16(twice, b.1, second)
    }

    @inline(__always) func add(to c: UnsafeMutablePointer<Float>, count: Int) {
        unsafe addFirst(count, of: relaxed_totals16(first, second), to: c)
    }
}

/// `dotTile` for 8 rows, with registers of 16 lanes.
@inline(never) private func pairedTile(
    _ a: UnsafePointer<Float>, _ aStride: Int, _ b: UnsafePointer<Float>, columns: Int, k: Int,
    fresh: SIMD8<UInt32>, into c: UnsafeMutablePointer<Float>, stride: Int
) {
    let last = columns &- 1
    let b1 = unsafe b + lesser(1, last) &* k
    let b2 = unsafe b + lesser(2, last) &* k
    let b3 = unsafe b + last &* k
    var s0 = PairedSums()
    var s1 = PairedSums()
    var s2 = PairedSums()
    var s3 = PairedSums()
    var s4 = PairedSums()
    var s5 = PairedSums()
    var s6 = PairedSums()
    var s7 = PairedSums()
    @inline(__always) func add(at p: Int, isMasked: Bool) {
        @inline(__always) func values(_ row: UnsafePointer<Float>) -> Eight {
            unsafe isMasked ? masked(eight(row + p), fresh) : eight(row + p)
        }
        let pairs = unsafe (relaxed_join8(values(b), values(b1)), relaxed_join8(values(b2), values(b3)))
        unsafe s0.add(values(a), times: pairs)
        unsafe s1.add(values(a + aStride), times: pairs)
        unsafe s2.add(values(a + 2 &* aStride), times: pairs)
        unsafe s3.add(values(a + 3 &* aStride), times: pairs)
        unsafe s4.add(values(a + 4 &* aStride), times: pairs)
        unsafe s5.add(values(a + 5 &* aStride), times: pairs)
        unsafe s6.add(values(a + 6 &* aStride), times: pairs)
        unsafe s7.add(values(a + 7 &* aStride), times: pairs)
    }
    var p = 0
    while p &+ lanes <= k {
        add(at: p, isMasked: false)
        p &+= lanes
    }
    if p < k { add(at: k &- lanes, isMasked: true) }
    unsafe s0.add(to: c, count: columns)
    unsafe s1.add(to: c + stride, count: columns)
    unsafe s2.add(to: c + 2 &* stride, count: columns)
    unsafe s3.add(to: c + 3 &* stride, count: columns)
    unsafe s4.add(to: c + 4 &* stride, count: columns)
    unsafe s5.add(to: c + 5 &* stride, count: columns)
    unsafe s6.add(to: c + 6 &* stride, count: columns)
    unsafe s7.add(to: c + 7 &* stride, count: columns)
}

/// C += A B, where the columns of B are contiguous, and the rows of A begin `aStride` floats apart. k is at least 16.
@_documentation(visibility: internal)
public func wideDotProducts(
    _ a: UnsafePointer<Float>, _ aStride: Int, _ b: UnsafePointer<Float>, into c: UnsafeMutablePointer<Float>, m: Int,
    n: Int, k: Int
) {
    unsafe dotProducts(a, aStride, b, into: c, m: m, n: n, k: k, inPairs: partCount == 1)
}

/// The implementation of `wideDotProducts`. `inPairs` selects the tiles that are designed for AVX-512. It is a
/// parameter so that tests can run those tiles on other processors too.
@inline(__always) package func dotProducts(
    _ a: UnsafePointer<Float>, _ aStride: Int, _ b: UnsafePointer<Float>, into c: UnsafeMutablePointer<Float>, m: Int,
    n: Int, k: Int, inPairs: Bool
) {
    var fresh = SIMD8<UInt32>()
    for lane in 0..<lanes { fresh[lane] = lane >= lanes &- k % lanes ? 0xFFFF_FFFF : 0 }
    // A block of rows of A (about 128 KB) stays in the second-level cache while it is multiplied by all columns of B.
    let tileRows = inPairs ? 8 : 3
    let blockRows = tileRows &* (1 &+ 30_000 / tileRows / k)
    var first = 0
    while first < m {
        let end = lesser(first &+ blockRows, m)
        var j = 0
        while j < n {
            var i = first
            @inline(__always) func advance(by rows: Int) {
                let a = unsafe a + i &* aStride
                let b = unsafe b + j &* k
                let c = unsafe c + (i &* n &+ j)
                let columns = lesser(4, n &- j)
                if rows == 8 {
                    unsafe pairedTile(a, aStride, b, columns: columns, k: k, fresh: fresh, into: c, stride: n)
                } else {
                    unsafe dotTile(rows: rows, a, aStride, b, columns: columns, k: k, fresh: fresh, into: c, stride: n)
                }
                i &+= rows
            }
            while inPairs && i &+ 8 <= end { advance(by: 8) }
            while i &+ 3 <= end { advance(by: 3) }
            while i < end { advance(by: 1) }
            j &+= 4
        }
        first = end
    }
}
