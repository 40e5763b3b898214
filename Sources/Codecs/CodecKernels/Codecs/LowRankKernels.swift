// Multiplies and orthogonalizes matrices for the low-rank codec. The thread that uses the codec runs these functions.
//
// The products work on tiles of four rows by two vectors. Their eight accumulators of eight lanes need six loads for
// eight multiply-adds, and the matrix is read once for every two vectors. If fewer rows or vectors are left, the tile
// repeats the last one, which wastes work but avoids separate code.
//
// The matrix is stored row by row and may lack elements at the end, which count as zeros. The factors are stored vector
// by vector.

internal import Kernels

/// A matrix of `rows` x `columns`, stored row by row. Only the first `count` elements are given; the others are zeros.
@frozen @unsafe package struct PaddedMatrix {
    package let elements: UnsafePointer<Float>
    package let rows: Int
    package let columns: Int
    /// The last row, padded with zeros. The rows before it are in `elements`.
    package let lastRow: UnsafePointer<Float>

    /// Copies the last row to `lastRow`, which has room for `columns` elements.
    ///
    /// Requires (rows - 1) * columns < count <= rows * columns.
    package init(
        _ elements: UnsafePointer<Float>, count: Int, rows: Int, columns: Int, lastRow: UnsafeMutablePointer<Float>
    ) {
        let start = (rows - 1) * columns
        unsafe lastRow.update(from: elements + start, count: count - start)
        unsafe (lastRow + (count - start)).update(repeating: 0, count: columns - (count - start))
        unsafe self.elements = elements
        unsafe self.rows = rows
        unsafe self.columns = columns
        unsafe self.lastRow = UnsafePointer(lastRow)
    }

    /// Row i, or the last row if i is beyond it.
    @inline(__always) func row(_ i: Int) -> UnsafeRawPointer {
        unsafe UnsafeRawPointer(i < rows - 1 ? elements + i * columns : lastRow)
    }
}

/// products[k * rows + i] = sum over j of matrix[i, j] * vectors[k * columns + j], for `rank` vectors.
package func multiply(
    _ matrix: PaddedMatrix, by vectors: UnsafePointer<Float>, rank: Int, into products: UnsafeMutablePointer<Float>
) {
    let rows = unsafe matrix.rows
    let columns = unsafe matrix.columns
    var i = 0
    while i < rows {
        let row0 = unsafe matrix.row(i)
        let row1 = unsafe matrix.row(i + 1)
        let row2 = unsafe matrix.row(i + 2)
        let row3 = unsafe matrix.row(i + 3)
        var k = 0
        while k < rank {
            let nextK = min(k + 1, rank - 1)
            let vectorA = unsafe UnsafeRawPointer(vectors + k * columns)
            let vectorB = unsafe UnsafeRawPointer(vectors + nextK * columns)
            // a0 ... a3 accumulate the four rows times `vectorA`, and b0 ... b3 the rows times `vectorB`.
            var a0 = SIMD8<Float>()
            var a1 = SIMD8<Float>()
            var a2 = SIMD8<Float>()
            var a3 = SIMD8<Float>()
            var b0 = SIMD8<Float>()
            var b1 = SIMD8<Float>()
            var b2 = SIMD8<Float>()
            var b3 = SIMD8<Float>()
            var j = 0
            while j &+ 8 <= columns {
                let u = unsafe load8(vectorA, j)
                let v = unsafe load8(vectorB, j)
                let m0 = unsafe load8(row0, j)
                let m1 = unsafe load8(row1, j)
                a0.addProduct(m0, u)
                b0.addProduct(m0, v)
                a1.addProduct(m1, u)
                b1.addProduct(m1, v)
                let m2 = unsafe load8(row2, j)
                let m3 = unsafe load8(row3, j)
                a2.addProduct(m2, u)
                b2.addProduct(m2, v)
                a3.addProduct(m3, u)
                b3.addProduct(m3, v)
                j &+= 8
            }
            var sums = SIMD8(
                laneSum(a0), laneSum(a1), laneSum(a2), laneSum(a3), laneSum(b0), laneSum(b1), laneSum(b2), laneSum(b3))
            while j < columns {
                let m = unsafe SIMD4(
                    row0.load(fromByteOffset: 4 &* j, as: Float.self),
                    row1.load(fromByteOffset: 4 &* j, as: Float.self),
                    row2.load(fromByteOffset: 4 &* j, as: Float.self), row3.load(fromByteOffset: 4 &* j, as: Float.self)
                )
                let u = unsafe SIMD4(repeating: vectorA.load(fromByteOffset: 4 &* j, as: Float.self))
                let v = unsafe SIMD4(repeating: vectorB.load(fromByteOffset: 4 &* j, as: Float.self))
                sums.addProduct(SIMD8(lowHalf: m, highHalf: m), SIMD8(lowHalf: u, highHalf: v))
                j &+= 1
            }
            for r in 0..<min(4, rows - i) {
                unsafe products[k * rows + i + r] = sums[r]
                unsafe products[nextK * rows + i + r] = nextK == k ? sums[r] : sums[4 + r]
            }
            k += 2
        }
        i += 4
    }
}

/// products[k * columns + j] = sum over i of matrix[i, j] * vectors[k * rows + i], for `rank` vectors.
package func multiplyTransposed(
    _ matrix: PaddedMatrix, by vectors: UnsafePointer<Float>, rank: Int, into products: UnsafeMutablePointer<Float>
) {
    let rows = unsafe matrix.rows
    let columns = unsafe matrix.columns
    unsafe products.update(repeating: 0, count: rank * columns)
    var i = 0
    while i < rows {
        let row0 = unsafe matrix.row(i)
        let row1 = unsafe matrix.row(i + 1)
        let row2 = unsafe matrix.row(i + 2)
        let row3 = unsafe matrix.row(i + 3)
        let rowsInTile = min(4, rows - i)
        var k = 0
        while k < rank {
            let nextK = min(k + 1, rank - 1)
            // If fewer than four rows are left, the tile repeats the last row. The factors of the repeats stay 0, so
            // that the row counts only once.
            var u = SIMD4<Float>()
            var v = SIMD4<Float>()
            for r in 0..<rowsInTile {
                unsafe u[r] = vectors[k * rows + i + r]
                unsafe v[r] = vectors[nextK * rows + i + r]
            }
            // If `nextK` equals k, both point to one product. Both are loaded before either is stored, so the tile is
            // added only once.
            let productA = unsafe UnsafeMutableRawPointer(products + k * columns)
            let productB = unsafe UnsafeMutableRawPointer(products + nextK * columns)
            let u0 = SIMD8(repeating: u.x)
            let u1 = SIMD8(repeating: u.y)
            let u2 = SIMD8(repeating: u.z)
            let u3 = SIMD8(repeating: u.w)
            let v0 = SIMD8(repeating: v.x)
            let v1 = SIMD8(repeating: v.y)
            let v2 = SIMD8(repeating: v.z)
            let v3 = SIMD8(repeating: v.w)
            var j = 0
            while j &+ 8 <= columns {
                let m0 = unsafe load8(row0, j)
                let m1 = unsafe load8(row1, j)
                let m2 = unsafe load8(row2, j)
                let m3 = unsafe load8(row3, j)
                let oldA = unsafe load8(productA, j)
                let oldB = unsafe load8(productB, j)
                let partialA = oldA.addingProduct(m0, u0).addingProduct(m1, u1)
                let partialB = oldB.addingProduct(m0, v0).addingProduct(m1, v1)
                unsafe store8(partialA.addingProduct(m2, u2).addingProduct(m3, u3), productA, j)
                unsafe store8(partialB.addingProduct(m2, v2).addingProduct(m3, v3), productB, j)
                j &+= 8
            }
            while j < columns {
                let m = unsafe SIMD4(
                    row0.load(fromByteOffset: 4 &* j, as: Float.self),
                    row1.load(fromByteOffset: 4 &* j, as: Float.self),
                    row2.load(fromByteOffset: 4 &* j, as: Float.self), row3.load(fromByteOffset: 4 &* j, as: Float.self)
                )
                var pair = unsafe SIMD2(products[k * columns + j], products[nextK * columns + j])
                for r in 0..<4 { pair.addProduct(SIMD2(repeating: m[r]), SIMD2(u[r], v[r])) }
                unsafe products[k * columns + j] = pair.x
                unsafe products[nextK * columns + j] = pair.y
                j &+= 1
            }
            k += 2
        }
        i += 4
    }
}

/// target[i, j] = sum over k of left[k * rows + i] * right[k * columns + j], for the first `count` elements of a matrix
/// of `rows` x `columns`. If `scale` is given, the sums times `scale` are added to the target instead.
package func expandFactors(
    left: UnsafePointer<Float>, right: UnsafePointer<Float>, rank: Int, rows: Int, columns: Int,
    into target: UnsafeMutablePointer<Float>, count: Int, adding scale: Float?
) {
    for i in 0..<rows {
        let width = min(columns, count - i * columns)
        let row = unsafe UnsafeMutableRawPointer(target + i * columns)
        var j = 0
        while j &+ 32 <= width {
            var s0 = SIMD8<Float>()
            var s1 = SIMD8<Float>()
            var s2 = SIMD8<Float>()
            var s3 = SIMD8<Float>()
            for k in 0..<rank {
                let p = unsafe SIMD8(repeating: left[k &* rows &+ i])
                let q = unsafe UnsafeRawPointer(right + (k &* columns &+ j))
                unsafe s0.addProduct(p, load8(q, 0))
                unsafe s1.addProduct(p, load8(q, 8))
                unsafe s2.addProduct(p, load8(q, 16))
                unsafe s3.addProduct(p, load8(q, 24))
            }
            if let scale {
                unsafe s0 = load8(row, j) + scale * s0
                unsafe s1 = load8(row, j &+ 8) + scale * s1
                unsafe s2 = load8(row, j &+ 16) + scale * s2
                unsafe s3 = load8(row, j &+ 24) + scale * s3
            }
            unsafe store8(s0, row, j)
            unsafe store8(s1, row, j &+ 8)
            unsafe store8(s2, row, j &+ 16)
            unsafe store8(s3, row, j &+ 24)
            j &+= 32
        }
        while j < width {
            var sum: Float = 0
            for k in 0..<rank { unsafe sum.addProduct(left[k &* rows &+ i], right[k &* columns &+ j]) }
            let at = i * columns + j
            unsafe target[at] = if let scale { unsafe target[at] + scale * sum } else { sum }
            j &+= 1
        }
    }
}

/// Like `expandFactors`, for sums that may overflow. Computes in double precision and clamps to the range of float.
package func expandLargeFactors(
    left: UnsafePointer<Float>, right: UnsafePointer<Float>, rank: Int, rows: Int, columns: Int,
    into target: UnsafeMutablePointer<Float>, count: Int, adding scale: Float?
) {
    let limit = Double(Float.greatestFiniteMagnitude)
    for at in 0..<count {
        let i = at / columns
        let j = at % columns
        var sum = 0.0
        for k in 0..<rank { unsafe sum += Double(left[k * rows + i]) * Double(right[k * columns + j]) }
        let value = Float(max(-limit, min(limit, sum)))
        unsafe target[at] = if let scale { unsafe target[at] + scale * value } else { value }
    }
}

/// Makes `rank` vectors of `length` floats orthonormal, in their order. A vector that depends linearly on earlier ones
/// becomes zero.
///
/// Uses modified Gram-Schmidt and applies it twice, because one pass leaves an error that grows with the linear
/// dependence. Each vector is scaled first, so that its squares neither overflow nor underflow.
package func orthonormalize(_ vectors: UnsafeMutablePointer<Float>, rank: Int, length: Int) {
    for k in 0..<rank {
        let vector = unsafe vectors + k * length
        guard unsafe scaleToUnitMaximum(vector, length) else { continue }
        let squaredNormBefore = unsafe dot(vector, vector, length)
        for _ in 0..<2 {
            for other in 0..<k {
                let earlier = unsafe vectors + other * length
                unsafe add(-dot(vector, earlier, length), earlier, to: vector, length)
            }
        }
        let squaredNormAfter = unsafe dot(vector, vector, length)
        // If the vector depends on earlier ones, only rounding errors remain. Their squared norm is about 2^-46 *
        // length * squaredNormBefore.
        let isDependent = squaredNormAfter <= squaredNormBefore * 0x1p-36
        unsafe multiply(vector, by: isDependent ? 0 : 1 / squaredNormAfter.squareRoot(), length)
    }
}

/// Scales a vector so that its largest magnitude is about 1. Returns false if it is zero.
private func scaleToUnitMaximum(_ vector: UnsafeMutablePointer<Float>, _ length: Int) -> Bool {
    var largest = unsafe largestMagnitude(vector, count: length)
    guard largest > 0 else { return false }
    // The inverse of a tiny float may overflow, so such a vector is first multiplied by a power of two.
    if largest < 0x1p-60 {
        unsafe multiply(vector, by: 0x1p90, length)
        largest *= 0x1p90
    }
    unsafe multiply(vector, by: 1 / largest, length)
    return true
}

private func multiply(_ vector: UnsafeMutablePointer<Float>, by factor: Float, _ length: Int) {
    for i in 0..<length { unsafe vector[i] *= factor }
}

private func add(_ factor: Float, _ source: UnsafePointer<Float>, to target: UnsafeMutablePointer<Float>, _ length: Int)
{
    for i in 0..<length { unsafe target[i].addProduct(factor, source[i]) }
}

private func dot(_ x: UnsafePointer<Float>, _ y: UnsafePointer<Float>, _ length: Int) -> Float {
    let a = unsafe UnsafeRawPointer(x)
    let b = unsafe UnsafeRawPointer(y)
    var even = SIMD8<Float>()
    var odd = SIMD8<Float>()
    var i = 0
    while i &+ 16 <= length {
        unsafe even.addProduct(load8(a, i), load8(b, i))
        unsafe odd.addProduct(load8(a, i &+ 8), load8(b, i &+ 8))
        i &+= 16
    }
    var sum = laneSum(even + odd)
    while i < length {
        unsafe sum.addProduct(x[i], y[i])
        i &+= 1
    }
    return sum
}
