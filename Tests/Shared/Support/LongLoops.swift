// Loops over long arrays. They are here because this target is optimised and the tests are not. Where ThreadSanitizer's
// suites use them they are `while` loops, because an unoptimised `for` loop allocates in every iteration.

package import Kernels

extension RandomStream {
    /// The next `count` values of the stream, scaled to `range`.
    package mutating func floats(count: Int, in range: Range<Float>) -> [Float] {
        let (low, width) = (range.lowerBound, range.upperBound - range.lowerBound)
        var values: [Float] = []
        while values.count < count { values.append(low + width * nextUnitFloat()) }
        return values
    }
}

/// The mean and the variance of each column of a matrix that is stored row after row.
package func columnMoments(of matrix: [Float], width: Int) -> [(mean: Double, variance: Double)] {
    (0..<width).map { column in
        var (sum, squares, place) = (0.0, 0.0, column)
        while place < matrix.count {
            let value = Double(matrix[place])
            sum += value
            squares += value * value
            place += width
        }
        let rows = Double(matrix.count / width)
        return (sum / rows, squares / rows - sum * sum / (rows * rows))
    }
}

/// Whether all vectors equal the first.
package func areEqual(_ vectors: [[Float]]) -> Bool { vectors.allSatisfy { $0 == vectors[0] } }

/// Whether both arrays hold the same numbers equally often.
package func isPermutation(_ numbers: [Int], of others: [Int]) -> Bool { numbers.sorted() == others.sorted() }

/// Whether `numbers` holds each number of `range` once, and no other.
package func isPermutation(_ numbers: [Int], of range: Range<Int>) -> Bool { numbers.sorted() == Array(range) }
