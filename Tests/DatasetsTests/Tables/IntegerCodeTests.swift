import DataRows
import Datasets
import Platform
import TestSupport
import Testing

/// Tests columns of whole numbers that are really category codes.
@Suite struct IntegerCodeTests {
    private let scratch = try! Scratch()

    /// The columns in the note on codes; nil without such a note.
    private func hinted(_ header: String, categories: [String] = [], _ row: (Int) -> String) throws -> Substring? {
        var options = DenseReader.Options()
        options.label = "y"
        options.categories = categories
        let text = "y,\(header)\n" + (0..<120).map { "\($0 % 2),\(row($0))\n" }.joined()
        let reader = DenseReader(team: try WorkerTeam(placement: .unpinned(workers: 1)), options: options)
        let notes = try reader.read(DataInput(scratch.file("table.csv", text))).notes
        return notes.first { $0.contains("if they are codes, add --category") }?.split(separator: " ").last
    }

    @Test func `a table of ids alone gets a note with their columns`() throws {
        #expect(try hinted("resource,role,flag") { "\(100_000 + $0 % 7),\($0 % 40 * 9),\($0 % 2)" } == "resource,role")
        #expect(try hinted("a,b", categories: ["a"]) { "\(500 + $0 % 7),\(700 + $0 % 9)" } == "b")
    }

    @Test(arguments: ["2024-03-01 10:0", "10:0"]) func `dates and times do not hide the note`(start: String) throws {
        #expect(try hinted("when,role") { "\(start)\($0 % 10),\(100_000 + $0 % 7)" } == "role")
    }

    @Test func `next to measurements, only the name makes a code`() throws {
        #expect(try hinted("ZIP,year,size") { "\($0 % 11),\(2_000 + $0 % 3),0.\($0)" } == "ZIP")
        #expect(
            try hinted("store_id,movieId,paid,size") { "\($0 % 7),\($0 % 9),\(200 + $0 % 5),0.\($0)" }
                == "store_id,movieId")
        #expect(try hinted("age,grade") { "\(20 + $0 % 50),\($0 % 5)" } == nil)
    }

    private func categories(_ codes: [String]) throws -> [String] {
        let text = "c;n\n" + codes.map { "\($0);1\n" }.joined()
        return try dense(scratch.file("table.csv", text)) { $0.categories = ["c"] }.columnNames.dropLast()
    }

    @Test func `a fraction of zeros and groups of thousands are other spellings of a code`() throws {
        #expect(
            try categories(["1005.0", "1005", "1005.00", "1005,0", "1,005", "1 005.00", "-3.0", "0.0"]) == [
                "c=-3", "c=0", "c=1005",
            ])
        let distinct = ["007", "007.0", "1", "1,05", "1.000", "1.1", "1.10", "7", "v1", "v1.0"]
        #expect(try categories(distinct) == distinct.map { "c=\($0)" })
    }

    @Test func `a damaged code is joined only with its own number`() {
        var random = SplitMix(seed: 8)
        var joined = 0
        for _ in 0..<1_000 {
            let bytes = damaged(Array("1005.0".utf8), &random)
            let whole = Spellings.wholeNumber(bytes).map { String(decoding: $0, as: UTF8.self) }
            let text = String(decoding: bytes, as: UTF8.self)
            let match = text.wholeMatch(of: /(0|-?[1-9][0-9]*|-?[1-9][0-9]{0,2}(?:[, ][0-9]{3})+)(?:[.,]00?)?/)
            let expected = match.map { String($0.1.filter { $0 != "," && $0 != " " }) }
            #expect(whole == (expected == text ? nil : expected), "\(bytes)")
            if whole != nil { joined += 1 }
        }
        #expect(joined > 50)
    }
}
