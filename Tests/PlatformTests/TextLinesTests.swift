import Platform
import TestSupport
import Testing

/// Tests the reader for all small files that a user names.
@Suite struct TextLinesTests {
    private func reading<Result>(_ bytes: [UInt8], _ body: (String) throws -> Result) throws -> Result {
        let scratch = try Scratch()
        return try body(scratch.file("lines.txt", bytes))
    }

    @Test func `a mark before the text is none of it, and line ends are of either kind`() throws {
        for text in ["a\nb", "\u{FEFF}a\r\nb\r\n\n"] {
            let lines = try reading(Array(text.utf8)) { try TextLines(reading: $0, expected: "lines").lines }
            #expect(lines == ["a", "b"])
        }
    }

    @Test(arguments: [[0x31, 0, 0x32], [0xFF, 0xFE, 0x31], [0xE9], [0xC3, 0x28]] as [[UInt8]])
    func `bytes that are not UTF-8 are refused with their line`(bytes: [UInt8]) throws {
        try reading("ä\r\n\r\n".utf8 + bytes) { path in
            let error = #expect(throws: InputError.self) { try TextLines(reading: path, expected: "lines") }
            #expect(error?.place == path + ":3")
        }
    }

    @Test(arguments: [
        (#"0,"a, b; c",2"#, ["0", "a, b; c", "2"]), (#"0  "a ""b"""  2 "#, ["0", #"a "b""#, "2"]),
        (#"0;3.5" disk;"#, ["0", #"3.5" disk"#, ""]), ("\t\" 1\u{A0}\"\t\"open", ["", "1", "\"open"]),
    ]) func `a line is split as a table's row is`(text: String, fields: [String]) {
        let line = TableLine(bytes: ArraySlice(text.utf8))
        #expect(line.fields(separator: line.separator) == fields)
    }

    @Test func `a written row is read back`() {
        let row = CSVRow.text(["a, \"b\"", "=1+1", -2, Int?.none, true, CSVCell(name: "-1")])
        #expect(row == #""a, ""b""",'=1+1,-2,,true,-1"# + "\n")
        let fields = TableLine(bytes: ArraySlice(row.utf8.dropLast())).fields(separator: TableLine.comma)
        #expect(fields == ["a, \"b\"", "=1+1", "-2", "", "true", "-1"])
    }

    @Test func `a device without an end is refused at the limit, and at its first bytes where it is of another kind`() {
        let long = #expect(throws: InputError.self) {
            try TextLines.contents(of: "/dev/zero", expected: "lines", atMost: 1_000_000)
        }
        #expect(long?.found == "more than 1000000 bytes")
        let other = #expect(throws: InputError.self) {
            try TextLines.contents(of: "/dev/zero", expected: "an order", atMost: .max, beginning: Array("order".utf8))
        }
        #expect(other?.found == "another kind of file")
    }

    @Test func `no line of a file makes an error long`() {
        let text = String(repeating: "x", count: 1_000_000)
        #expect(TextLines.shown(text).count < 70 && TextLines.shown("a,b") == "\"a,b\"")
        #expect(InputError(at: "f:1", found: text, expected: "a number").description.utf8.count < 500)
    }

    @Test func `compressed data are refused with the program that unpacks them`() throws {
        for (head, program) in [
            ([0x1F, 0x8B, 8, 0], "gunzip"), ([0x28, 0xB5, 0x2F, 0xFD, 4], "unzstd"),
            (Array("BZh91AY&SY".utf8), "bunzip2"),
            (Array("BZh11AY&SY".utf8), "bunzip2"), ([0xFD, 0x37, 0x7A, 0x58, 0x5A, 0], "unxz"),
        ] as [([UInt8], String)] {
            let error = #expect(throws: InputError.self) { try ByteOrderMark.length(in: head, name: "delays.gz") }
            #expect(error?.expected.contains(program) == true)
        }
        #expect(try ByteOrderMark.length(in: Array("BZh is a word".utf8), name: "text") == 0)
    }

    @Test func `a missing number is neither a title nor a comment`() {
        for first in ["NaN", "n/a", "#DIV/0!", "#N/A", "Inf"] {
            let column = TextLines("\(first)\n3\n2\n", name: "delays").rows.map(\.fields)
            #expect(column == [[first], ["3"], ["2"]], "\(first)")
            let table = TextLines("\(first),1\n1,2\n", name: "edges").rows.map(\.fields)
            #expect(table == [[first, "1"], ["1", "2"]], "\(first)")
        }
        #expect(TextLines("delay\n3 # seconds\n#N is 2\n", name: "delays").rows.map(\.fields) == [["3"]])
    }
}
