import Datasets
import Foundation
import Platform
import TestSupport
import Testing

/// A text is stored as the number of its category. The data set has the same values as one with an indicator for each
/// category.
@Suite struct ManyCategoriesTests {
    let scratch = try! Scratch()

    /// 1,200 rows with two text columns and one column of numbers. Each text column has 300 different texts, and some
    /// texts are missing.
    private func table() throws -> DenseDataset {
        let rows = (0..<1_200).map { k in
            "\(k % 7 == 3 ? "" : "a\(k * 7 % 300)"),\(Double(k % 50) / 4),b\(k * 11 % 300),\(k % 2)\n"
        }
        return try dense(scratch.file("data.csv", "a,n,b,y\n" + rows.joined())) { $0.label = "y" }
    }

    @Test func `memory follows the text, not the number of categories`() throws {
        let data = try table()
        #expect(data.columnCount == 601 && data.rowCount == 1_200)
        let scaled = try Standardisation(fitting: data).applied(to: data)
        // A row has 3 numbers and a label.
        #expect(data.byteCount <= 1_200 * (3 * 8 + 4) && scaled.byteCount <= 1_200 * 4 * 4)
    }

    @Test(arguments: [Standardisation.Method.byKind, .all, .none])
    func `rows, statistics and scales are those of a matrix with all indicators`(method: Standardisation.Method) throws
    {
        let data = try table()
        let matrix = try DenseDataset(
            columns: data.columns,
            rows: (0..<data.rowCount).map { (data.label(ofRow: $0), data.values(ofRow: $0).map { Float($0) }) })
        for (own, other) in zip(data.columnStatistics(), matrix.columnStatistics()) {
            #expect(own.missing == other.missing && own.minimum == other.minimum && own.maximum == other.maximum)
            #expect(abs(own.mean - other.mean) < 1e-9 && abs(own.deviation - other.deviation) < 1e-9)
        }
        let scale = Standardisation(fitting: data, method: method)
        let (own, other) = (try scale.applied(to: data), try scale.applied(to: matrix))
        for row in stride(from: 0, to: 1_200, by: 37) { #expect(own.values(ofRow: row) == other.values(ofRow: row)) }
        #expect(abs(own.meanRowNormSquared / other.meanRowNormSquared - 1) < 1e-6)
        let (train, test) = try own.split(holdingOutEvery: 3)
        #expect(train.values(ofRow: 2) == own.values(ofRow: 3) && test.values(ofRow: 1) == own.values(ofRow: 5))
    }
}
