internal import COpenBLAS
package import Platform

/// An N x N matrix of doubles, row by row.
package struct SquareMatrix: Sendable, Equatable {
    package let count: Int
    package private(set) var elements: [Double]

    /// Makes a matrix of zeros.
    package init(count: Int) {
        self.count = count
        elements = [Double](repeating: 0, count: count * count)
    }

    package static func identity(_ count: Int) -> SquareMatrix {
        var matrix = SquareMatrix(count: count)
        for i in 0..<count { matrix[i, i] = 1 }
        return matrix
    }

    package subscript(row: Int, column: Int) -> Double {
        get { elements[row * count + column] }
        set { elements[row * count + column] = newValue }
    }

    package var rows: [[Double]] { (0..<count).map { Array(elements[$0 * count..<($0 + 1) * count]) } }

    /// Whether the matrix equals its transpose, within `tolerance`.
    package func isSymmetric(within tolerance: Double = 1e-12) -> Bool {
        for i in 0..<count {
            for j in 0..<i where abs(self[i, j] - self[j, i]) > tolerance { return false }
        }
        return true
    }

    /// Whether the matrix commutes with its transpose, as all symmetric and all circulant ones do. Its eigenvalues then
    /// determine the norm of its powers.
    func isNormal(within tolerance: Double = 1e-12) -> Bool {
        if isSymmetric(within: tolerance) { return true }
        let difference = self * transposed - transposed * self
        return (0..<count).allSatisfy { i in (0..<count).allSatisfy { abs(difference[i, $0]) <= tolerance } }
    }

    package var transposed: SquareMatrix {
        var result = self
        for i in 0..<count {
            for j in 0..<count { result[i, j] = self[j, i] }
        }
        return result
    }

    package static func * (left: SquareMatrix, right: SquareMatrix) -> SquareMatrix {
        precondition(left.count == right.count, "\(left.count) times \(right.count)")
        var result = SquareMatrix(count: left.count)
        let n = Int32(left.count)
        if n == 0 { return result }
        _ = limitBLASToOneThread
        unsafe cblas_dgemm(
            CblasRowMajor, CblasNoTrans, CblasNoTrans, n, n, n, 1, left.elements, n, right.elements, n, 0,
            &result.elements, n)
        return result
    }

    package static func - (left: SquareMatrix, right: SquareMatrix) -> SquareMatrix {
        var result = left
        for i in result.elements.indices { result.elements[i] -= right.elements[i] }
        return result
    }

    // MARK: LAPACK

    /// Limits OpenBLAS to one thread, and ends the threads that OpenBLAS started when it was loaded. For small
    /// matrices, extra threads cost more time than they save, and idle threads waste processor time by spinning.
    package static let limitBLASToOneThread: Void = {
        openblas_set_num_threads(1)
        relaxed_end_blas_threads()
    }()

    package struct Eigenvalue: Sendable, Equatable {
        package let real: Double
        package let imaginary: Double
        var modulus: Double { (real * real + imaginary * imaginary).squareRoot() }
    }

    /// Returns all eigenvalues by decreasing real part, from dsyev for symmetric matrices and dgeev for others.
    package func eigenvalues() throws(InputError) -> [Eigenvalue] {
        _ = Self.limitBLASToOneThread
        if isSymmetric() {
            return try symmetricEigen(withVectors: false).values.map { Eigenvalue(real: $0, imaginary: 0) }
        }
        var n = Int32(count)
        var info = Int32(0)
        // LAPACK stores matrices column by column.
        var matrix = transposed.elements
        var real = [Double](repeating: 0, count: count)
        var imaginary = [Double](repeating: 0, count: count)
        // dgeev needs a workspace of at least 3 N.
        var work = [Double](repeating: 0, count: 8 * max(1, count))
        var workCount = Int32(work.count)
        // LAPACK takes every argument by reference, so each needs its own variable.
        var one = Int32(1)
        var noLeftVectors = CChar(UInt8(ascii: "N"))
        var unusedLeft: Double = 0
        var unusedRight: Double = 0
        var noRightVectors = noLeftVectors
        // The last two arguments are the lengths of the two Fortran strings.
        unsafe dgeev_(
            &noLeftVectors, &noRightVectors, &n, &matrix, &n, &real, &imaginary, &unusedLeft, &one, &unusedRight, &one,
            &work, &workCount, &info, 1, 1)
        try Self.check(info)
        return zip(real, imaginary).map { Eigenvalue(real: $0, imaginary: $1) }.sorted {
            ($0.real, $0.imaginary) > ($1.real, $1.imaginary)
        }
    }

    /// Returns the eigenvalues of a symmetric matrix in decreasing order and, if requested, the eigenvector of each.
    package func symmetricEigen(withVectors: Bool = true) throws(InputError) -> (values: [Double], vectors: [[Double]])
    {
        _ = Self.limitBLASToOneThread
        var n = Int32(count)
        var info = Int32(0)
        var matrix = elements
        var values = [Double](repeating: 0, count: count)
        // dsyev is fastest with a workspace of (block size + 2) N, and LAPACK's usual block size is 32.
        var work = [Double](repeating: 0, count: 34 * max(1, count))
        var workCount = Int32(work.count)
        var job = CChar(UInt8(ascii: withVectors ? "V" : "N"))
        var upper = CChar(UInt8(ascii: "U"))
        unsafe dsyev_(&job, &upper, &n, &matrix, &n, &values, &work, &workCount, &info, 1, 1)
        try Self.check(info)
        // dsyev returns increasing eigenvalues, and overwrites `matrix` with their vectors.
        let vectors =
            withVectors
            ? (0..<count).reversed().map { Array(matrix[$0 * count..<($0 + 1) * count]) } : []
        return (values.reversed(), vectors)
    }

    private static func check(_ info: Int32) throws(InputError) {
        if info != 0 {
            throw InputError(
                at: "LAPACK", found: "eigenvalues that did not converge (\(info))", expected: "finite weights")
        }
    }

    /// The largest singular value.
    func spectralNorm() throws(InputError) -> Double {
        let squaredSingularValues = try (transposed * self).symmetrised.symmetricEigen(withVectors: false).values
        return max(0, squaredSingularValues.first ?? 0).squareRoot()
    }

    /// The matrix with each pair of mirrored elements replaced by its mean, to remove differences from rounding.
    private var symmetrised: SquareMatrix {
        var result = self
        for i in 0..<count {
            for j in 0..<i {
                let mean = (self[i, j] + self[j, i]) / 2
                result[i, j] = mean
                result[j, i] = mean
            }
        }
        return result
    }
}
