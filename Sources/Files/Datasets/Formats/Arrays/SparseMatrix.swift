// Reads SciPy's sparse matrices, from `save_npz` or from memory. The reading thread calls it, and all cores convert.

internal import Kernels
package import Platform

/// A matrix in compressed sparse rows. Its arrays have any type, and are checked when they are converted.
package struct SparseMatrix {
    /// The state of some rows, from good to bad. A row is sorted if its columns strictly increase.
    private enum RowState: Comparable { case sorted, unsorted, unusable }

    private static let keys = ["indices", "indptr", "data", "shape"]
    private static let expected = "the arrays of a scipy.sparse.csr_matrix"
    /// A block of this many nonzeros stays in the cache from its conversion to its use.
    private static let blockNonzeros = 1 << 14

    package let rowCount: Int
    private let name: String
    private let columnCount: Int
    private let offsets, indices, values: RawArray
    /// The array `y`, if the program that passes the matrix has declared its labels.
    private let declaredLabels: NumberArray?

    /// Whether these arrays are a sparse matrix, in any format of SciPy.
    static func isMatrix(_ arrays: [String]) -> Bool {
        Set(keys).isSubset(of: arrays) || Set(["format", "shape", "data"]).isSubset(of: arrays)
    }

    /// The matrix of `input`; nil if it has other data. Throws for another format than compressed sparse rows.
    package init?(_ input: DataInput) throws(InputError) {
        guard input.isSparseMatrix, let arrays = input.arrays else { return nil }
        let name = arrays.name
        var arraysByKey: [String: RawArray] = [:]
        var labels: NumberArray?
        try arrays.forEachArray { array throws(InputError) in
            if array.key == "format" { try Self.requireRows(array, of: name) }
            if Self.keys.contains(array.key) { arraysByKey[array.key] = try array.raw() }
            if array.key == "y", input.declaredLabels != nil { labels = try array.numbers(asLabels: true) }
        }
        func array(_ key: String) throws(InputError) -> RawArray {
            if let array = arraysByKey[key] { return array }
            throw InputError(at: name, found: "no array \(key)", expected: Self.expected)
        }
        (rowCount, columnCount) = try Self.extents(array("shape"), of: name)
        offsets = try array("indptr")
        indices = try array("indices")
        values = try array("data")
        self.name = name
        declaredLabels = labels
        guard offsets.count == rowCount + 1, indices.count == values.count, columnCount > 0 || values.count == 0
        else { throw mismatchError }
        guard offsets[0] == 0, offsets[rowCount] == Double(values.count) else { throw conversionError }
    }

    private static func requireRows(_ format: NamedArray, of name: String) throws(InputError) {
        guard case .file(let decoder) = format.content else { return }
        // The array holds a single string, which is in its last bytes.
        let text = String(
            decoding: try ByteReader(decoder).header(1 << 12).suffix(16).filter { $0 != 0 }, as: UTF8.self)
        if text.hasSuffix("csr") { return }
        throw InputError(
            at: name, found: "a sparse matrix in the format \(text.suffix(3))",
            expected: "compressed sparse rows, as matrix.tocsr() makes them")
    }

    private static func extents(_ shape: RawArray, of name: String) throws(InputError) -> (rows: Int, columns: Int) {
        guard shape.count == 2 else {
            throw InputError(
                at: name, found: "a sparse array with \(shape.count) dimension\(shape.count == 1 ? "" : "s")",
                expected: "rows and columns")
        }
        if let error = firstInvalidInteger(in: shape, named: "\(name): shape", atMost: Int(UInt32.max) - 1) {
            throw error
        }
        if shape[0] == 0 { throw InputError(at: name, found: "no rows", expected: "at least one") }
        return (Int(shape[0]), Int(shape[1]))
    }

    // MARK: Converting

    /// The rows as a data set. `labels` is the path of an NPY or IDX file; without it or declared labels, all labels
    /// are 0.
    ///
    /// `fromZero` does not shift any column. It only records whether LIBSVM files that are used with this matrix count
    /// their features from 0.
    func dataset(labels path: String?, fromZero: Bool, team: WorkerTeam) throws(InputError) -> SparseDataset {
        let labels = try (path.map(DenseReader.labels(at:)) ?? declaredLabels)?.labels(ofRows: rowCount, in: name)
        return try dataset(ofFirst: rowCount, labels: labels, fromZero: fromZero, team: team)
    }

    /// The first rows, which have about `nonzeros` nonzeros, without labels.
    package func head(nonzeros: Int, team: WorkerTeam) throws(InputError) -> SparseDataset {
        try dataset(ofFirst: min(rowCount, rows(with: nonzeros)), labels: nil, fromZero: false, team: team)
    }

    /// Converts the rows block by block, and calls `body` with each, on all cores. The blocks have no labels.
    ///
    /// Returns false if it has left out a block, because a row is unsorted or has an unusable number. Only conversion
    /// to a `SparseDataset` sorts such a row or reports such a number.
    package func forEachBlock(_ body: (_ rows: Range<Int>, _ block: CSRRows) -> Void) -> Bool {
        Blocks.allSatisfy(of: rowCount, length: rows(with: Self.blockNonzeros)) { rows in
            let rowOffsets = UnsafeMutablePointer<Int>.allocate(capacity: rows.count + 1)
            defer { unsafe rowOffsets.deallocate() }
            guard unsafe copyOffsets(of: rows, into: rowOffsets) else { return false }
            let range = unsafe rowOffsets[0]..<rowOffsets[rows.count]
            let features = UnsafeMutablePointer<UInt32>.allocate(capacity: range.count)
            defer { unsafe features.deallocate() }
            let numbers = UnsafeMutablePointer<Float>.allocate(capacity: range.count)
            defer { unsafe numbers.deallocate() }
            guard unsafe copyNonzeros(rowOffsets, rows: rows.count, features, numbers) == .sorted else { return false }
            for row in 0...rows.count { unsafe rowOffsets[row] -= range.lowerBound }
            // `CSRRows` requires a pointer to labels, so `numbers` stands in for them.
            unsafe body(
                rows,
                CSRRows(
                    rowOffsets: rowOffsets, indices: features, values: numbers, labels: numbers, rowCount: rows.count))
            return true
        }
    }

    /// About how many average rows hold this many nonzeros; at least 1.
    private func rows(with nonzeros: Int) -> Int { 1 + nonzeros / (1 + values.count / rowCount) }

    private func dataset(ofFirst count: Int, labels: LabelPages?, fromZero: Bool, team: WorkerTeam) throws(InputError)
        -> SparseDataset
    {
        let offsetPages = try PageBuffer<Int>(count: count + 1, hugePages: true)
        let rowOffsets = unsafe offsetPages.pointer
        guard unsafe copyOffsets(of: 0..<count, into: rowOffsets) else { throw conversionError }
        // A nonzero takes 4 bytes for its feature and 4 for its value.
        unsafe try MemoryEstimate.requireRoomForCopy(of: rowOffsets[count], bytes: 8, at: name)
        let features = unsafe try PageBuffer<UInt32>(count: rowOffsets[count], hugePages: true)
        let numbers = unsafe try PageBuffer<Float>(count: rowOffsets[count], hugePages: true)
        let (firstFeature, firstNumber) = unsafe (features.pointer, numbers.pointer)
        let states = Blocks.map(of: count, length: rows(with: Blocks.copyLength(of: Float.self))) { rows in
            let blockOffsets = unsafe rowOffsets + rows.lowerBound
            return unsafe copyNonzeros(
                blockOffsets, rows: rows.count, firstFeature + blockOffsets[0], firstNumber + blockOffsets[0])
        }
        let nonzeros: NonzeroPages
        switch states.max() ?? .sorted {
        case .sorted: nonzeros = NonzeroPages(rowOffsets: offsetPages, indices: features, values: numbers)
        // SciPy allows the columns of a row in any order. If a column occurs several times, its value is the sum.
        case .unsorted: nonzeros = try .sorting(rowOffsets: offsetPages, indices: features, values: numbers, team: team)
        case .unusable: throw conversionError
        }
        let pages = if let labels { labels } else { LabelPages(try PageBuffer<Float>(count: count)) }
        return SparseDataset(
            name: name, featureCount: columnCount, countsFromZero: fromZero, nonzeros: nonzeros, labels: pages)
    }

    /// Copies where these rows begin, and where the last one ends. Returns whether these offsets are valid.
    private func copyOffsets(of rows: Range<Int>, into rowOffsets: UnsafeMutablePointer<Int>) -> Bool {
        unsafe offsets.copy(rows.lowerBound..<rows.upperBound + 1, into: rowOffsets, atMost: values.count)
            && (0..<rows.count).allSatisfy { unsafe rowOffsets[$0] <= rowOffsets[$0 + 1] }
    }

    /// Copies the nonzeros from `rowOffsets[0]` to `rowOffsets[rows]`.
    private func copyNonzeros(
        _ rowOffsets: UnsafePointer<Int>, rows: Int, _ features: UnsafeMutablePointer<UInt32>,
        _ numbers: UnsafeMutablePointer<Float>
    ) -> RowState {
        let range = unsafe rowOffsets[0]..<rowOffsets[rows]
        if range.isEmpty { return .sorted }
        guard unsafe indices.copy(range, into: features, atMost: columnCount - 1) else { return .unusable }
        unsafe values.copy(range, into: numbers)
        if unsafe firstNonFinite(numbers, count: range.count) < range.count { return .unusable }
        var descents = unsafe Self.descents(features, count: range.count)
        // A descent at the start of a row does not count. The loop visits the nonempty rows after the first such row.
        for row in 0..<rows where unsafe rowOffsets[row] > rowOffsets[0] && rowOffsets[row] < rowOffsets[row + 1] {
            let k = unsafe rowOffsets[row] - rowOffsets[0]
            unsafe descents &-= features[k] <= features[k - 1] ? 1 : 0
        }
        return descents == 0 ? .sorted : .unsorted
    }

    /// How many features are not above the one before. The compiler vectorises this loop.
    @inline(never) private static func descents(_ features: UnsafePointer<UInt32>, count: Int) -> UInt32 {
        var sum: UInt32 = 0
        let next = unsafe features + 1
        for k in 0..<count - 1 { unsafe sum &+= next[k] <= features[k] ? 1 : 0 }
        return sum
    }

    // MARK: Errors

    private var mismatchError: InputError {
        InputError(at: name, found: "arrays that do not fit each other", expected: Self.expected)
    }

    /// Searches the arrays for the reason why a conversion has failed.
    private var conversionError: InputError {
        let invalidInteger =
            Self.firstInvalidInteger(in: offsets, named: "\(name): indptr", atMost: values.count)
            ?? Self.firstInvalidInteger(in: indices, named: "\(name): indices", atMost: columnCount - 1)
        if let invalidInteger { return invalidInteger }
        guard let position = Blocks.firstIndex(of: values.count, where: { !Float(values[$0]).isFinite }) else {
            return mismatchError
        }
        let row = (0..<rowCount).last { Int(offsets[$0]) <= position } ?? 0
        return InputError(
            at: name, found: "\(values[position]) in row \(row + 1), column \(Int(indices[position]) + 1)",
            expected: "finite 32-bit floats")
    }

    /// The error for the first number that is not an integer from 0 to `limit`; nil if there is none.
    private static func firstInvalidInteger(in array: RawArray, named name: String, atMost limit: Int) -> InputError? {
        let expected = "whole numbers from 0 to \(limit)"
        if array.header.type.kind == .real { return InputError(at: name, found: "floats", expected: expected) }
        let position = Blocks.firstIndex(of: array.count) { array[$0] < 0 || array[$0] > Double(limit) }
        return position.map { InputError(at: name, found: "\(array[$0])", expected: expected) }
    }
}
