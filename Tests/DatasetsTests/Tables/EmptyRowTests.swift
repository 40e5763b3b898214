import Datasets
import Platform
import TestSupport
import Testing

/// Rows without any value keep their place if every row is needed.
@Suite struct EmptyRowTests {
    private let scratch = try! Scratch()

    private func read(_ text: some Sequence<UInt8>, chunkBytes: Int = 1 << 16, needsEveryRow: Bool = true) throws
        -> (rows: [String], notes: [String])
    {
        var options = DenseReader.Options()
        options.needsEveryRow = needsEveryRow
        var reader = DenseReader(team: try WorkerTeam(placement: .unpinned(workers: 2)), options: options)
        reader.chunkBytes = chunkBytes
        let loaded = try reader.read(DataInput(scratch.file("table.csv", text), format: .csv))
        func shown(_ x: Double) -> String { x.isNaN ? "-" : Int(exactly: x).map(String.init) ?? "\(x)" }
        let rows = loaded.dataset.allValues.map { $0.map(shown).joined(separator: " ") }
        return (rows, loaded.notes)
    }

    @Test(arguments: [3, 1 << 16], [",", ";", "\t"])
    func `an empty row counts wherever it stands`(chunkBytes: Int, separator: String) throws {
        let text = "n,c,m\n,,\n1,a,$5\n\n , ,\r\n,\n2,b,$6\n,,\n,,".replacing(",", with: separator)
        let found = try read(text.utf8, chunkBytes: chunkBytes)
        #expect(found.rows == ["- - - -", "1 1 0 5", "- - - -", "- - - -", "2 0 1 6", "- - - -", "- - - -"])
        #expect(try read(text.utf8, needsEveryRow: false).rows == ["1 1 0 5", "2 0 1 6"])
    }

    @Test(arguments: [
        (",\n1,2\n3,4\n", ["- -", "1 2", "3 4"]), ("Report,\n,\na,b\n1,2\n3,4\n", ["1 2", "3 4"]),
        ("a,b\n1,2\n,\n,\n\n", ["1 2", "- -", "- -"]), ("a,b\n1,2\n3,4\n,\nTotal,6\n", ["1 2", "3 4", "- -"]),
        ("a,b\n1,2\n3,4\n,\n# end\n", ["1 2", "3 4", "- -"]),
        ("a,b\n1,2\n,\na,b\n3,4\n", ["1 2", "- -", "3 4"]), ("a\n1\n\n3\r\n\r\n4\n\n", ["1", "-", "3", "-", "4"]),
    ]) func `empty rows count from the first row on, also in a single column`(text: String, rows: [String]) throws {
        #expect(try read(text.utf8).rows == rows)
    }

    @Test func `a damaged table has the rows of training, and empty ones`() throws {
        let text = Array("n,c,m\n1,a,5\n,,\n2,b,6\n,,\n,,\n3,a,7\n4,b,8\n,,\n".utf8)
        var random = SplitMix(seed: 4)
        var accepted = 0
        for _ in 0..<200 {
            let bytes = damaged(text, &random)
            let all = try? read(bytes).rows
            #expect(all == (try? read(bytes, chunkBytes: 5).rows), "\(bytes)")
            guard let all, let trained = try? read(bytes, needsEveryRow: false).rows else { continue }
            let hasValue = { (row: String) in row.contains(where: \.isNumber) }
            #expect(all.filter(hasValue) == trained.filter(hasValue), "\(bytes)")
            if all.count > trained.count { accepted += 1 }
        }
        #expect(accepted > 20)
    }
}
