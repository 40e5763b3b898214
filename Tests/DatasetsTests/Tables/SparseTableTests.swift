import DataRows
import Datasets
import Foundation
import Platform
import TestSupport
import Testing

@Suite struct SparseTableTests {
    let scratch = try! Scratch()

    private func rows(
        _ text: some Sequence<UInt8>, as form: TableReader.Form, label: String? = "y", workers: Int = 1,
        maxCategories: Int = 5_000
    ) throws -> TableReader.Rows {
        var options = DenseReader.Options()
        options.label = label
        var reader = TableReader(team: try WorkerTeam(placement: .unpinned(workers: workers)), options: options)
        (reader.maxCategories, reader.dense.chunkBytes) = (maxCategories, workers == 1 ? 1 << 20 : 23)
        return try reader.read(DataInput(scratch.file("log.csv", text), format: .csv), as: form)
    }

    private func sparse(
        _ text: String, as form: TableReader.Form = .sparse(hashing: nil), label: String? = "y", workers: Int = 1,
        maxCategories: Int = 5_000
    ) throws -> (table: SparseTable, rows: [[UInt32: Float]], notes: String) {
        guard
            case .sparse(let table, _, _, let notes) = try rows(
                text.utf8, as: form, label: label, workers: workers, maxCategories: maxCategories)
        else { throw CancellationError() }
        return (table, checkedRows(table.dataset), notes.joined(separator: "\n"))
    }

    private func lines(_ header: String, _ count: Int, _ row: (Int) -> String) -> String {
        ([header] + (0..<count).map(row)).joined(separator: "\n")
    }

    @Test(arguments: [1, 3]) func `each code is a feature, and gaps and unknown codes are absent`(workers: Int) throws {
        let train = try sparse("y,site,n,app\nno,b,1,b\nyes,a,,\nno,b,5,\"c\"\nyes,,NA,c\n", workers: workers)
        #expect(train.rows == [[0: 1, 2: -1, 3: 1], [1: 1], [0: 1, 2: 1, 4: 1], [4: 1]])
        let saved = try TableEncoding(json: train.table.encoding.json()[...], at: "model")
        #expect(saved == train.table.encoding && saved.featureCount == 5)
        let test = try sparse("app,n,y,site\na,9,yes,a\nc,3,yes,7\n", as: .like(saved), workers: workers)
        #expect(test.rows == [[1: 1, 2: 3], [4: 1]] && test.table.dataset.label(ofRow: 0) == 1)
        #expect(test.notes.contains("2 of 4 text fields"))
        #expect(throws: InputError.self) { try sparse("app,n,y,site\na,9,maybe,a\n", as: .like(saved)) }
    }

    @Test func `new rows without a header may lack the labels`() throws {
        let encoding = try sparse("0\t1\ta\n1\t5\tb\n", label: "1").table.encoding
        let new = try sparse("7\tb\n1\ta\n", as: .like(encoding), label: nil)
        #expect(new.rows == [[0: 2, 2: 1], [0: -1, 1: 1]] && !new.table.hasLabels)
    }

    @Test func `heavy tails get a signed logarithm, and columns of mostly zeros stay sparse`() throws {
        let counts: [Double] = [-2, 0, 1, 2, 3, 5_000]
        let found = try sparse(
            lines("y,count,rare,C1", 6) { "\($0 % 2),\(counts[$0]),\($0 == 2 ? 0.5 : 0),\(1_001 + $0)" })
        let logs: [Double] = [-log(3), 0, log(2), log(3), log(4), log(5_001)]
        let mean: Double = logs.reduce(0, +) / 6
        let squares: Double = logs.map { pow($0 - mean, 2) }.reduce(0, +)
        for (row, value) in zip(found.rows, logs) {
            let expected: Double = (value - mean) / sqrt(squares / 6)
            #expect(abs(Double(row[0] ?? 0) - expected) < 1e-6)
        }
        #expect(found.rows.map { $0[1] } == [nil, nil, 1, nil, nil, nil])
        #expect(found.notes.hasSuffix("--category C1"))
    }

    @Test func `a table stays dense up to 1,000 categories, and unique texts do not count`() throws {
        func table(_ codes: Int) -> String { lines("y,key,site", 1_100) { "\($0 % 2),k\($0),s\($0 % codes)" } }
        guard case .dense(let loaded) = try rows(table(1_000).utf8, as: .automatic) else { throw CancellationError() }
        #expect(loaded.dataset.columnCount == 1_000)
        let found = try sparse(table(1_001), as: .automatic, workers: 3)
        let expected: [[UInt32: Float]] = (0..<UInt32(1_100)).map { [$0 % 1_001: 1] }
        #expect(found.rows == expected)
        #expect(found.notes.contains("\"key\" has a different"))
    }

    @Test func `codes are hashed on request and beyond the limit, and collisions add up`() throws {
        let text = "y,a,n,b\n0,x,1,x\n1,z,3,w\n"
        #expect(try sparse(text, as: .sparse(hashing: 1)).rows == [[0: -1, 1: 2], [0: 1, 1: 2]])
        // These hashed feature numbers must never change, because saved models depend on them.
        #expect(try sparse(text, as: .sparse(hashing: 1_000)).rows[0] == [0: -1, 939: 1, 497: 1])
        #expect(try sparse(text, maxCategories: 4).table.encoding.hashedFeatures == nil)
        #expect(try sparse(text, maxCategories: 3).rows == sparse(text, as: .sparse(hashing: 3)).rows)
    }

    @Test(
        arguments: [
            ["5939e862", "12345678", "12345678", "0000001a"], ["1e999", "red", "blue", "red"],
            ["10e9223372036854775807", "red", "blue", "red"], ["1e99999999999999999999", "red", "blue", "red"],
        ], 0..<4)
    func `the kind of a column does not depend on the order of the rows`(codes: [String], first: Int) throws {
        let text = lines("y,c", 4) { "\($0 % 2),\(codes[($0 + first) % 4])" }
        #expect(try sparse(text).table.dataset.featureCount == 3)
        #expect(try dense(scratch.file("dense.csv", text)) { $0.label = "y" }.columnCount == 3)
    }

    @Test func `numbers with a frequent word or a typing error do not become codes`() throws {
        for (word, every) in [("unknown", 3), ("2020010a", 90)] {
            let text = lines("y,x", 90) { "\($0 % 2),\($0 % every == 1 ? word : "\(20_200_100 + $0)")" }
            let error = #expect(throws: InputError.self) { try sparse(text) }
            #expect(error?.found.contains(word) == true)
        }
    }

    @Test func `a column that was empty in training may have codes later`() throws {
        let encoding = try sparse("y,a,b\n0,,1\n1,,3\n").table.encoding
        #expect(try sparse("y,a,b\n0,new,4\n", as: .like(encoding)).rows == [[0: 2]])
    }

    @Test func `a last column whose first value comes late is read`() throws {
        let text = (0..<1_200).map { "\($0 % 2),\($0 % 7),\($0 == 1_190 ? "late" : "")\n" }.joined()
        #expect(try sparse(text, label: "1").rows[1_190][1] == 1)
    }

    @Test(arguments: [1, 7]) func `the identifiers of logs are no features, in any order`(stride: Int) throws {
        for (name, prefix, suffix) in [("Id", "100000", ""), ("id", "100", "418151094273000")] {
            let text = lines("\(name),y,x", 20) { "\(prefix)\(10 + $0 * stride % 20)\(suffix),\($0 % 2),\($0 % 3)" }
            #expect(try sparse(text).table.encoding.columns.map(\.name) == ["x"])
            #expect(try dense(scratch.file("dense.csv", text)) { $0.label = "y" }.columnNames == ["x"])
        }
        #expect(try sparse(lines("id,y,x", 20) { "\($0 % 9)000000000000000000,1,2" }).table.dataset.featureCount == 2)
    }

    @Test func `damaged tables and encodings are refused or read alike by any number of workers`() throws {
        let text = lines("y,n,a,b", 12) { "\($0 % 2),\($0 * $0 * $0),5939e86\($0 % 3),\"w\($0 % 5)\"" }
        let json = try sparse(text).table.encoding.json()
        var random = SplitMix(seed: 3)
        var accepted = 0
        for round in 0..<300 {
            let bytes = damaged(Array(text.utf8), &random)
            let saved = try? TableEncoding(json: damaged(json, &random)[...], at: "model")
            let form: TableReader.Form = saved.map { .like($0) } ?? .sparse(hashing: round % 2 == 0 ? nil : 3)
            let found = [1, 3].map { workers -> [[UInt32: Float]]? in
                guard case .sparse(let table, _, _, _) = try? rows(bytes, as: form, workers: workers) else {
                    return nil
                }
                return checkedRows(table.dataset)
            }
            #expect(found[0] == found[1], "\(String(decoding: bytes, as: UTF8.self))")
            if found[0] != nil { accepted += 1 }
        }
        #expect((15..<285).contains(accepted))
    }
}
