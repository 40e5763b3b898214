import Datasets
import Platform
import TestSupport
import Testing

/// Text in other encodings than UTF-8.
@Suite struct EncodingTests {
    private let scratch = try! Scratch()

    private func table(_ bytes: [UInt8], encoding: String?) throws -> DenseDataset {
        let input = try DataInput(scratch.file("data.csv", bytes), format: nil, encoding: encoding)
        return try DenseReader(team: WorkerTeam(placement: .unpinned(workers: 1))).read(input).dataset
    }

    private static func utf16(_ text: String) -> [UInt8] {
        text.utf16.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] }
    }

    @Test(
        arguments: [
            ("windows-1252", [0x80, 0xE9], "€é"), ("windows-1251", [0xC4, 0xE0], "Да"),
            ("shift-jis", [0x93, 0xFA, 0x96, 0x7B], "日本"),
        ] as [(String, [UInt8], String)])
    func `a name is read in its encoding, and refused without it`(encoding: String, bytes: [UInt8], name: String) throws
    {
        let text = Array("a,b\n1,x\n2,".utf8) + bytes + [10]
        #expect(try table(text, encoding: encoding).columnNames == ["a", "b=x", "b=" + name])
        let error = #expect(throws: InputError.self) { try table(text, encoding: nil) }
        #expect(error?.place.hasSuffix("data.csv:3") == true && error?.expected.contains("--encoding") == true)
    }

    /// A row has 18 bytes, so some blocks of the decoder end inside a surrogate pair.
    @Test func `long text in UTF-16 is the same as in UTF-8`() throws {
        let text = "\u{FEFF}näme,n\n" + (0..<20_000).map { "🙂\($0 % 2 == 0 ? "🙃" : "😀"),\($0 % 7).5\n" }.joined()
        let wide = try table(Self.utf16(text), encoding: "utf-16")
        let plain = try table(Array(text.utf8), encoding: nil)
        #expect(wide.columnNames == plain.columnNames && wide.allValues == plain.allValues)
        let error = #expect(throws: InputError.self) { try table(Self.utf16(text), encoding: nil) }
        #expect(error?.place.hasSuffix(":1") == true && error?.expected.contains("--encoding") == true)
    }

    @Test(arguments: [[0x31], [0, 0xDC, 10, 0]] as [[UInt8]])
    func `bytes that the encoding lacks are refused with their line`(end: [UInt8]) {
        let error = #expect(throws: InputError.self) { try table(Self.utf16("a,b\n1,2\n") + end, encoding: "utf-16le") }
        #expect(error?.place.hasSuffix("data.csv:3") == true)
    }

    @Test(arguments: ["", "klingon", "utf-8//IGNORE"]) func `an unknown encoding is refused`(name: String) {
        #expect(
            #expect(throws: InputError.self) { try table(Array("a,b\n1,2\n".utf8), encoding: name) }?.place
                == "--encoding")
    }
}
