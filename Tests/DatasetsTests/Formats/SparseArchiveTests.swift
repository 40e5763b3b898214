import Datasets
import Foundation
import Platform
import TestSupport
import Testing

/// Sparse matrices of `scipy.sparse.save_npz`.
@Suite struct SparseArchiveTests {
    private let scratch = try! Scratch()

    private func int32(_ values: [Int]) -> [UInt8] { values.flatMap { bigEndian($0, 4).reversed() } }
    private func floats(_ values: [Float]) -> [UInt8] { values.flatMap { bigEndian(Int($0.bitPattern), 4).reversed() } }

    /// 3 rows of 4 columns: [0, 5, 0, 1], [0, 0, 0, 0] and [7, 0, 0, 0]. The file lists the columns of the first row in
    /// decreasing order.
    private func matrix(
        format: String = "csr", ends: [Int] = [0, 2, 2, 3], columns: [Int] = [3, 1, 0], columnCount: Int = 4
    ) -> [UInt8] {
        zip([
            ("indices.npy", npy("<i4", "(3,)", int32(columns))), ("indptr.npy", npy("<i4", "(4,)", int32(ends))),
            ("format.npy", npy("|S3", "()", Array(format.utf8))),
            ("shape.npy", npy("<i4", "(2,)", int32([3, columnCount]))),
            ("data.npy", npy("<f4", "(3,)", floats([1, 5, 7]))),
        ])
    }

    private func read(_ bytes: [UInt8], labels: String? = nil) throws -> SparseDataset {
        let input = try DataInput(scratch.file("matrix.npz", bytes))
        #expect(input.isSparseMatrix && input.format == .libsvm)
        var reader = LIBSVMReader(team: try WorkerTeam(placement: .unpinned(workers: 1)))
        reader.labels = labels
        return try reader.read(input).dataset
    }

    @Test func `rows are those of the matrix, with labels from a file of their own`() throws {
        let labels = try scratch.file("labels.npy", npy("<i4", "(3,)", int32([1, 0, 1])))
        let rows = try read(matrix(), labels: labels)
        #expect(rows.rowCount == 3 && rows.featureCount == 4)
        #expect((0..<3).map { rows.label(ofRow: $0) } == [1, 0, 1])
        let features = (0..<3).map { rows.features(ofRow: $0).map { "\($0.index):\($0.value)" } }
        #expect(features == [["1:5.0", "3:1.0"], [], ["0:7.0"]])
        #expect(try read(matrix()).label(ofRow: 0) == 0)
    }

    @Test func `a matrix that counts from 0 keeps its columns and accepts test rows with a feature 0`() throws {
        var reader = LIBSVMReader(team: try WorkerTeam(placement: .unpinned(workers: 1)))
        let test = try reader.read(scratch.file("test", "1 0:7\n")).dataset
        reader.countsFromZero = true
        let train = try reader.read(scratch.file("matrix.npz", matrix())).dataset
        try test.requireNumbering(of: train)
        #expect(train.featureCount == 4 && train.features(ofRow: 2).map(\.index) == [0])
        #expect(test.features(ofRow: 0).map(\.index) == [0])
    }

    @Test func `what is no such matrix is refused in one line`() throws {
        func refusal(_ bytes: [UInt8], labels: String? = nil) -> String {
            do { return "\(try read(bytes, labels: labels).rowCount) rows" } catch { return "\(error)" }
        }
        #expect(refusal(matrix(format: "csc")).contains("in the format csc, expected compressed sparse rows"))
        #expect(refusal(matrix(ends: [0, 2, 1, 3])).contains("do not fit"))
        #expect(refusal(matrix(ends: [0, 2, 2, 9])).contains("found 9.0, expected whole numbers from 0 to 3"))
        let labels = try scratch.file("labels.npy", npy("<i4", "(2,)", int32([1, 0])))
        #expect(refusal(matrix(), labels: labels).contains("found 2 labels, expected 3"))
        let unknown = try scratch.file("unknown.npy", npy("<f4", "(3,)", floats([1, .nan, 0])))
        #expect(refusal(matrix(), labels: unknown).contains("NaN as the label of row 2"))
        #expect(refusal(matrix(columns: [0, 0, 0], columnCount: 0)).contains("do not fit"))
    }

    @Test func `one huge feature is named, since the others would hardly be learned`() throws {
        func warning(_ value: Float) throws -> String? {
            let features = (0..<10).map { row -> [(UInt32, Float)] in [(0, 1), (1, Float(row) / 10), (2, value)] }
            return try SparseDataset(rows: features.map { (label: 1, features: $0) }).scaleWarning()
        }
        #expect(try warning(20_000)?.contains("feature 3 reaches 20000") == true)
        #expect(try warning(2) == nil)
    }
}
