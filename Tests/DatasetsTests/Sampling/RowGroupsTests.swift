import DataRows
import Datasets
import Foundation
import Kernels
import Platform
import TestSupport
import Testing

/// The partitions whose workers have unequal numbers of rows.
@Suite struct RowGroupsTests {
    let scratch = try! Scratch()

    private func table(_ ids: [String], categories: [String] = []) throws -> DenseDataset {
        let rows = ids.enumerated().map { "\($0 * $0),\($1),\($0 % 2)\n" }
        return try dense(scratch.file("data.csv", "x,who,y\n" + rows.joined())) {
            $0.label = "y"
            $0.ignored = ["who"]
            $0.groups = "who"
            $0.categories = categories
        }
    }

    @Test func `texts are sorted, and rows without a value come last`() throws {
        let groups = try #require(table(["b", "", "\"a,\"\"1\"", " b ", "NA", "10", "9"]).groups)
        #expect(groups.values == ["10", "9", "a,\"1", "b", nil] && groups.ofRow == [3, 4, 2, 3, 4, 0, 1])
    }

    @Test func `numbers are compared exactly, whatever their notation`() throws {
        let ids = ["10", "9.0", "9", "9007199254740993", "9007199254740992", "1e1"]
        let groups = try #require(table(ids).groups)
        #expect(groups.values == ["9.0", "10", "9007199254740992", "9007199254740993"])
        #expect(groups.ofRow == [1, 0, 0, 3, 2, 1])
        #expect(try table(ids, categories: ["who"]).groups?.count == 6)
    }

    @Test(arguments: 1...20) func `each row keeps its value in random tables, for all chunks`(seed: UInt64) throws {
        var stream = RandomStream(seed: seed, for: .partition)
        let pieces = ["a", "é", ",", "\"", "\n", "long name", "7"]
        func draw(_ count: Int) -> Int { Int(stream.next(upperBound: UInt64(count))) }
        let rows = (0..<60).map { _ in
            (id: "<" + (0..<draw(4)).map { _ in pieces[draw(pieces.count)] }.joined(), hasLabel: draw(8) > 0)
        }
        let lines = rows.map { "1,\"\($0.id.replacing("\"", with: "\"\""))\",\($0.hasLabel ? "1" : "")\n" }
        let data = try dense(
            scratch.file("data.csv", "x,who,y\n" + lines.joined()), workers: 2, chunkBytes: 1 + draw(200)
        ) {
            $0.label = "y"
            $0.ignored = ["who"]
            $0.groups = "2"
        }
        let groups = try #require(data.groups)
        #expect(groups.ofRow.map { groups.values[Int($0)] } == rows.filter(\.hasLabel).map(\.id))
        #expect(Set(groups.values).count == groups.count && Set(groups.ofRow).count == groups.count)
    }

    @Test func `a value whose rows are all held out is dropped`() throws {
        let train = try table(["c", "a", "b", "a", "c", "d"]).split(holdingOutEvery: 3).train
        let groups = try #require(train.groups)
        #expect(groups.values == ["a", "c"] && groups.ofRow == [1, 0, 0, 1] && groups.heldOutValues == 2)
        let partitions = RowPartitions(groups)
        #expect(partitions.rows(of: 0) == [1, 2] && partitions.rows(of: 1) == [0, 3])
    }

    @Test func `floats are grouped unless rounding may have merged them`() throws {
        let groups = try RowGroups(column: "3", floats: [0.1, -0.0, .nan, 7, 0])
        #expect(groups.values == ["0", "0.1", "7", nil] && groups.ofRow == [1, 0, 3, 2, 0])
        #expect(throws: InputError.self) { try RowGroups(column: "3", floats: [1, 16_777_216]) }
        #expect(throws: InputError.self) { try RowGroups(column: "3", floats: (0...65_536).map { Float($0) }) }
    }

    private func unequal(alpha: Double, rows: Int, workers: Int, seed: UInt64 = 1) throws -> RowPartitions {
        try RowPartitions(
            PartitionRule(parsing: "dirichlet:\(alpha),sizes=unequal"), rowCount: rows,
            values: (0..<rows).map { Float($0 % 4) }, workers: workers, seed: seed, name: "rows")
    }

    @Test(arguments: [1e-6, 0.1, 100], [(1, 5), (7, 7), (7, 8), (128, 300)])
    func `unequal sizes leave no worker without rows`(alpha: Double, size: (workers: Int, rows: Int)) throws {
        let partitions = try unequal(alpha: alpha, rows: size.rows, workers: size.workers)
        #expect(!partitions.counts.contains(0))
        #expect((0..<size.workers).flatMap { partitions.rows(of: $0) }.sorted() == Array(0..<UInt32(size.rows)))
    }

    @Test func `unequal sizes have the variance of the Dirichlet distribution`() throws {
        // A share of one class has the variance (N - 1) / (N^2 (N alpha + 1)). Each of 4 classes has 100 rows.
        let expected = 4 * 100.0 * 100 * 4 / (25 * 3.5)
        let sizes = try (1...60).flatMap { try unequal(alpha: 0.5, rows: 400, workers: 5, seed: $0).counts }
        let variance = Double(sizes.reduce(0) { $0 + ($1 - 80) * ($1 - 80) }) / Double(sizes.count)
        #expect(abs(variance / expected - 1) < 0.25)
    }

    @Test func `rules are printed as they are read`() throws {
        for text in ["iid", "column:a,b", "by:a,b", "dirichlet:0.1", "dirichlet:0.1,sizes=unequal"] {
            #expect(try PartitionRule(parsing: text).description == text)
        }
        #expect(try PartitionRule(parsing: "dirichlet:1,sizes=equal") == PartitionRule(.dirichlet(alpha: 1)))
        for text in ["", "by", "by:", "dirichlet:0.1,", "dirichlet:,sizes=unequal", "iid,sizes=unequal"] {
            #expect(throws: InputError.self) { try PartitionRule(parsing: text) }
        }
    }
}
