// Reads sparse matrices from files that `scipy.sparse.save_npz` has written. The reading thread uses this code.

internal import Platform

/// The arrays of a matrix in compressed sparse rows, in a zip file.
struct SparseArchive {
    private let name: String
    private var arrays: [String: NumberArray] = [:]
    /// The arrays without elements, which a matrix of zeros has.
    private var emptyArrays: Set<String> = []

    /// The arrays that such a file has.
    private static let names = ["indices", "indptr", "data", "shape"]

    /// Whether a zip file with these arrays holds a sparse matrix, in any format of SciPy.
    static func isMatrix(_ arrays: [String]) -> Bool {
        Set(names).isSubset(of: arrays) || Set(["format", "shape", "data"]).isSubset(of: arrays)
    }

    /// Throws if the matrix is in another format than compressed sparse rows.
    private init(_ zip: ZipFile) throws(InputError) {
        name = zip.name
        let archive = try ZipArchive(zip)
        var wanted = Self.names
        while let array = try archive.nextArray() {
            let bytes = try ByteReader(archive)
            if array == "format" {
                // The array holds a single string, which is in its last bytes.
                let text = String(decoding: try bytes.header(1 << 12).suffix(16).filter { $0 != 0 }, as: UTF8.self)
                if text.hasSuffix("csr") { continue }
                throw InputError(
                    at: name, found: "a sparse matrix in the format \(text.suffix(3))",
                    expected: "compressed sparse rows, as matrix.tocsr() makes them")
            }
            if array == DeclaredLabels.key { wanted.append("y") }
            guard wanted.contains(array) else { continue }
            let header = try NPYHeader(name: "\(name): \(array)", bytes)
            if header.shape == [0] {
                emptyArrays.insert(array)
                continue
            }
            arrays[array] = try NumberArray.read(
                "\(name): \(array)", shape: header.shape, type: header.type, asLabels: array == "y", from: bytes)
        }
    }

    /// Reads the matrix as sparse rows. `labels` is the path of an NPY or IDX file; without it or declared labels,
    /// all labels are 0.
    ///
    /// `fromZero` does not shift any column. It only records whether LIBSVM files that are used with this matrix count
    /// their features from 0.
    static func read(_ zip: ZipFile, labels path: String?, fromZero: Bool, team: WorkerTeam) throws(InputError)
        -> SparseDataset
    {
        let archive = try SparseArchive(zip)
        let name = archive.name
        let shape = try archive.numbers("shape", in: 0...Int(UInt32.max) - 1) { $0 }
        guard shape.count == 2 else {
            throw InputError(
                at: name, found: "a sparse array with \(shape.count) dimension\(shape.count == 1 ? "" : "s")",
                expected: "rows and columns")
        }
        let rowCount = unsafe shape.pointer[0]
        let columnCount = unsafe shape.pointer[1]
        if rowCount == 0 { throw InputError(at: name, found: "no rows", expected: "at least one") }
        let labels = try path.map(DenseReader.labels(at:)) ?? archive.arrays["y"]
        let own = try labels?.labels(ofRows: rowCount, in: name)
        let nonzeros = try archive.nonzeros(rowCount: rowCount, columnCount: columnCount, team: team)
        let pages = if let own { own } else { LabelPages(try PageBuffer<Float>(count: rowCount)) }
        return SparseDataset(
            name: name, featureCount: columnCount, countsFromZero: fromZero, nonzeros: nonzeros, labels: pages)
    }

    /// Converts the numbers of an array on all cores.
    private func converted<Number: BitwiseCopyable>(_ array: String, _ convert: (Double) -> Number) throws(InputError)
        -> PageBuffer<Number>
    {
        guard let values = arrays[array]?.values else {
            if emptyArrays.contains(array) { return try PageBuffer(count: 0) }
            throw InputError(at: name, found: "no array \(array)", expected: "a file from scipy.sparse.save_npz")
        }
        defer { withExtendedLifetime(values) {} }
        try MemoryEstimate.requireRoomForCopy(of: values.count, bytes: MemoryLayout<Number>.stride, at: name)
        let numbers = try PageBuffer<Number>(count: values.count, hugePages: true)
        let source = unsafe values.numbers
        let target = unsafe numbers.pointer
        Blocks.forEach(of: values.count) { block in
            for k in block { unsafe target[k] = convert(source[k]) }
        }
        return numbers
    }

    /// Reads an array of integers, each of which must be within `range`.
    private func numbers<Number: BitwiseCopyable>(
        _ array: String, in range: ClosedRange<Int>, _ convert: (Int) -> Number
    )
        throws(InputError) -> PageBuffer<Number>
    {
        if let found = arrays[array] {
            let source = unsafe found.values.numbers
            let odd = Blocks.firstIndex(of: found.values.count) {
                unsafe Int(exactly: source[$0]).map(range.contains) != true
            }
            if let odd {
                throw InputError(
                    at: found.name, found: "\(found.values[odd])",
                    expected: "whole numbers from \(range.lowerBound) to \(range.upperBound)")
            }
        }
        return try converted(array) { convert(Int($0)) }
    }

    private func nonzeros(rowCount: Int, columnCount: Int, team: WorkerTeam) throws(InputError) -> NonzeroPages {
        let values = try converted("data") { Float($0) }
        let count = values.count
        let offsets = try numbers("indptr", in: 0...count) { $0 }
        let columns = try numbers("indices", in: 0...max(0, columnCount - 1)) { UInt32($0) }
        let ends = unsafe offsets.pointer
        guard columnCount > 0 || count == 0, offsets.count == rowCount + 1, columns.count == count,
            unsafe ends[0] == 0, unsafe ends[rowCount] == count,
            Blocks.firstIndex(of: rowCount, where: { unsafe ends[$0] > ends[$0 + 1] }) == nil
        else {
            throw InputError(
                at: name, found: "arrays that do not fit each other", expected: "a file from scipy.sparse.save_npz")
        }
        let floats = unsafe values.pointer
        if let place = Blocks.firstIndex(of: count, where: { unsafe floats[$0].isNaN }) {
            let row = (0..<rowCount).last { unsafe ends[$0] <= place } ?? 0
            let column = unsafe columns.pointer[place]
            throw InputError(
                at: name, found: "nan in row \(row + 1), column \(column + 1)", expected: "finite 32-bit floats")
        }
        // SciPy allows the columns of a row in any order. If a column occurs several times, its value is the sum.
        return try .sorting(rowOffsets: offsets, indices: columns, values: values, team: team)
    }
}
