// Reads sparse matrices from files that `scipy.sparse.save_npz` has written. The reading thread uses this code.

internal import Platform

/// The arrays of a matrix in compressed sparse rows, in a zip file.
struct SparseArchive {
    private let name: String
    private var arrays: [String: NumberArray] = [:]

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
            guard Self.names.contains(array) else { continue }
            let header = try NPYHeader(name: "\(name): \(array)", bytes)
            arrays[array] = try NumberArray.read(
                "\(name): \(array)", shape: header.shape, type: header.type, asLabels: true, from: bytes)
        }
    }

    /// Reads the matrix as sparse rows. `labels` is the path of an NPY or IDX file; if it is nil, all labels are 0.
    ///
    /// `fromZero` does not shift any column. It only records whether LIBSVM files that are used with this matrix count
    /// their features from 0.
    static func read(_ zip: ZipFile, labels path: String?, fromZero: Bool) throws(InputError) -> SparseDataset {
        let archive = try SparseArchive(zip)
        let labels = try path.map { path throws(InputError) in try DenseReader.labels(at: path) }
        return try archive.dataset(labels: labels, fromZero: fromZero)
    }

    /// Reads an array of integers, each of which must be within `range`.
    private func numbers(_ array: String, in range: ClosedRange<Int>) throws(InputError) -> [Int] {
        guard let found = arrays[array] else {
            throw InputError(at: name, found: "no array \(array)", expected: "a file from scipy.sparse.save_npz")
        }
        var numbers: [Int] = []
        numbers.reserveCapacity(found.values.count)
        for k in 0..<found.values.count {
            guard let number = Int(exactly: found.values[k]), range.contains(number) else {
                throw InputError(
                    at: found.name, found: "\(found.values[k])",
                    expected: "whole numbers from \(range.lowerBound) to \(range.upperBound)")
            }
            numbers.append(number)
        }
        return numbers
    }

    private func dataset(labels: NumberArray?, fromZero: Bool) throws(InputError) -> SparseDataset {
        let shape = try numbers("shape", in: 0...Int(UInt32.max) - 1)
        guard shape.count == 2, let values = arrays["data"]?.values else {
            throw InputError(at: name, found: "a shape of \(shape.count) numbers", expected: "rows and columns")
        }
        let ends = try numbers("indptr", in: 0...values.count)
        let columns = try numbers("indices", in: 0...max(0, shape[1] - 1))
        guard shape[1] > 0 || columns.isEmpty, ends.count == shape[0] + 1, ends.last == columns.count,
            columns.count == values.count,
            zip(ends, ends.dropFirst()).allSatisfy({ $0 <= $1 })
        else {
            throw InputError(
                at: name, found: "arrays that do not fit each other", expected: "a file from scipy.sparse.save_npz")
        }
        if let place = (0..<values.count).first(where: { !Float(values[$0]).isFinite }) {
            let row = ends.lastIndex { $0 <= place } ?? 0
            throw InputError(
                at: name, found: "\(values[place]) in row \(row + 1), column \(columns[place] + 1)",
                expected: "finite 32-bit floats")
        }
        // SciPy allows the columns of a row in any order. If a column occurs several times, its value is the sum.
        let rows = (0..<shape[0]).map { row -> (label: Float, features: [(UInt32, Float)]) in
            let places = (ends[row]..<ends[row + 1]).sorted { (columns[$0], $0) < (columns[$1], $1) }
            var features: [(UInt32, Float)] = []
            for place in places {
                let column = UInt32(columns[place])
                let value = Float(values[place])
                if features.last?.0 == column {
                    features[features.count - 1].1 += value
                } else {
                    features.append((column, value))
                }
            }
            return (0, features)
        }
        let found = try SparseDataset(name: name, featureCount: shape[1], rows: rows)
        return SparseDataset(
            name: name, featureCount: found.featureCount, countsFromZero: fromZero, nonzeros: found.nonzeros,
            labels: try labels?.labels(ofRows: shape[0], in: name) ?? found.labels)
    }
}
