import Datasets
import Platform
import TestSupport
import Testing

/// The detected format of a text must not depend on where the examined prefix ends, or on a few unusual rows.
@Suite struct TextFormatTests {
    private let scratch = try! Scratch()

    private func format(_ text: String) throws -> DataFormat { try DataInput(scratch.file("data", text)).format }

    private func lines(_ count: Int, _ line: (Int) -> String) -> String { (0..<count).map { line($0) + "\n" }.joined() }

    /// A row as `numpy.savetxt` writes it.
    private func saved(_ row: Int, columns: Int) -> String {
        (0..<columns).map { "\((row + $0) % 9 + 1).250000000000000000e+00" }.joined(separator: " ")
    }

    @Test(arguments: [(rows: 120, columns: 6), (rows: 3, columns: 700)])
    func `a table between blanks is read whatever its size`(rows: Int, columns: Int) throws {
        let text = lines(rows) { saved($0, columns: columns) }
        let data = try dense(scratch.file("data", text))
        #expect(text.utf8.count > 16 << 10 && data.rowCount == rows && data.columnCount == columns)
        #expect(data.values(ofRow: 2).prefix(2) == [3.25, 4.25])
    }

    @Test(arguments: ["std::map", "fe80::1"])
    func `double colons in a table's first column do not make it ratings`(name: String) throws {
        #expect(try format("name,y\n" + lines(30) { "\(name),\($0 % 2)" }) == .csv)
        #expect(try format("ratings, 2024\n" + lines(30) { "\($0)::7::4" }) == .ratings)
    }

    @Test func `unusual first lines do not decide`() throws {
        let comments = lines(200) { _ in "# " + String(repeating: "word ", count: 20) }
        #expect(try format(comments + "# end\n1 2 3\n4 5 6\n") == .csv)
        #expect(try format(lines(6) { _ in "-1" } + lines(20) { "1 \($0 + 1):2 30:4" }) == .libsvm)
        #expect(try format("y,note\n1,lunch at 12:30\n0,ratio of 3:1\n1,none\n") == .csv)
        #expect(try format("# made by std::sort\n1 1:2\n") == .libsvm)
        #expect(try format("1,fe80::1,3\n0,fe80::2,4\n") == .csv)
        #expect(try format("Ratings of May\n1::10::4\n2::20::5\n") == .ratings)
    }

    @Test func `a short row between blanks is named by its line`() throws {
        let text = lines(60) { saved($0, columns: $0 == 30 ? 2 : 3) }
        let error = #expect(throws: InputError.self) { try dense(scratch.file("data", text)) }
        #expect(try format(text) == .csv && error?.place.hasSuffix(":31") == true && error?.found == "2 fields")
    }

    /// In these forms, each `9` stands for a random digit.
    private static let forms: [(String, DataFormat)] = [
        ("9.99e+00 -9.9e-01 9", .csv), ("9,9 9,99 9", .csv), ("9,a b,9.9", .csv), ("9\t\"x, y\"\t9", .csv),
        ("9;9,9;x", .csv), ("9 19:39 9.9", .csv), ("9,met at 19:39", .csv), ("2024-01-19 19:39,9", .csv),
        ("9 19:9.9 29:9", .libsvm), ("9 19:39 29:39", .libsvm), ("9 qid:9 19:9 # a, b", .libsvm),
        ("9 1:9:9 2:19:9", .libsvm), ("99::99::9", .ratings),
    ]

    @Test(arguments: forms.indices) func `more rows of the same form never change the format`(number: Int) {
        let (form, expected) = Self.forms[number]
        var random = SplitMix(seed: UInt64(number))
        let rows = (0..<40).map { _ in form.utf8.map { $0 == 57 ? 48 + UInt8(random.next() % 10) : $0 } + [10] }
        for count in [1, 2, 3, 6, 11, 39] {
            let whole = Array(rows.prefix(count).joined())
            #expect(TextFormat(head: whole, isWhole: true, isNamedTable: false).format == expected, "\(form), \(count)")
            let cut = whole + rows[count].prefix(Int(random.next() % UInt64(rows[count].count)))
            #expect(TextFormat(head: cut, isWhole: false, isNamedTable: false).format == expected, "\(form), \(count)")
        }
    }

    @Test(arguments: [("1 2:0.5 7:1", DataFormat.libsvm), ("1,a,2.5", .csv), ("1::20::3", .ratings)])
    func `a damaged line does not change the format`(line: String, expected: DataFormat) {
        var random = SplitMix(seed: 9)
        let rest = Array(lines(9) { _ in line }.utf8)
        for _ in 0..<150 {
            let first = damaged(Array(line.utf8), &random)
            let found = TextFormat(head: first + [10] + rest, isWhole: true, isNamedTable: false).format
            // Two exceptions are allowed: a zero byte is not text, and an unclosed quote joins all lines into one.
            #expect(found == expected || first.contains(0) || first.contains(UInt8(ascii: "\"")), "\(first)")
        }
    }
}
