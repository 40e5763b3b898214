import DataRows
import Datasets
import Foundation
import Platform
import Testing

/// The sizes are a little above one block, so that several threads take part.
@Suite struct NamesConcurrencyTests {
    /// Names that repeat. Some are short enough to be their own keys, and some are hashed.
    private func name(_ k: Int) -> String {
        let id = k * k % 5_003
        return id.isMultiple(of: 2) ? "\(id)" : "a longer name \(id)"
    }

    private func list(_ names: [String]) -> NameList { NameList(count: names.count) { $1 += names[$0].utf8 } }

    @Test func `merged names get the numbers that one thread would give them`() {
        let parts = [0..<4_500, 4_500..<4_500, 4_500..<9_000].map { $0.map(name) }
        var serial = NameTable()
        let expected = parts.map { $0.map { UInt32(serial.insert($0)) } }
        let merged = MergedNames(parts.map(list))
        #expect(merged.numbersByList == expected && merged.table.list == serial.list)
        #expect(merged.firsts.map(name) == (0..<serial.count).map { serial[$0] })
        #expect((0..<serial.count).allSatisfy { merged.table.number(of: serial[$0]) == $0 })
        var grown = merged.table
        #expect(grown.number(of: "new") == nil && grown.insert("new") == serial.count)
    }

    @Test func `a table is read back from its lines, unless a name is repeated`() throws {
        let names = ["", "é\r", "a name with more than eight bytes"] + (0..<4_200).map(String.init)
        let lines = NameTable(names).lines
        #expect(Array(lines.utf8) == Array(names.joined(separator: "\n").utf8))
        let table = try #require(NameTable(lines: lines))
        #expect((0..<table.count).map { table[$0] } == names && table.number(of: "4199") == names.count - 1)
        #expect(NameTable(lines: lines + "\n7") == nil)
    }

    @Test(arguments: ["short", "long text 0"])
    func `long metadata of a model are written as Foundation writes them, and read back`(other: String) throws {
        // Each name contains a backslash followed by n, which must not be read as a newline.
        let names = (0..<9_000).map { "é\"\($0)\\n\\" }.joined(separator: "\n")
        let metadata = ["users": names, "items": String(repeating: "x", count: 70_000), "other": other]
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        let bytes = try SafeTensorsHeader([], metadata: metadata).bytes()
        #expect(try bytes.dropFirst(8).starts(with: encoder.encode(["__metadata__": metadata])))
        #expect(try SafeTensorsHeader.parse(bytes, name: "model").header.metadata == metadata)
    }

    @Test func `a set of keys counts the repeats, and skips rows without a key`() throws {
        let keys = (0..<UInt64(9_000)).map { (k: UInt64) -> UInt64? in k % 7 == 3 ? nil : (k * k % 5_003) << 32 }
        let present = keys.compactMap(\.self)
        let distinct = Set(present)
        let set = try KeySet(count: keys.count) { keys[$0] }
        let repeats = set.repeats
        let found = (0..<UInt64(5_003)).map { $0 << 32 }.filter { set.contains($0) }
        #expect(repeats == present.count - distinct.count && found == distinct.sorted())
    }

    @Test func `lists of codes are written as Foundation writes them, and read back`() throws {
        let odd = ["say \"codes\":[\"x\"]", "ends in \\", "a,b", "é/\u{7F}", "\u{1}\u{8}\t\n\u{C}\r\u{1F}"]
        let lists: [[String]] = [odd + (0..<4_200).map { String($0) }, [], ["last"]]
        let columns: [[String: Any]] = lists.enumerated().map { ["name": "{\"codes\":[\($0)]", "codes": $1] }
        let fields: [String: Any] = ["columns": columns, "fileColumns": ["codes", "y"], "label": "y"]
        let encoding = try JSONDecoder().decode(
            TableEncoding.self, from: JSONSerialization.data(withJSONObject: fields))
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        let json = try encoding.json()
        #expect(try json == Array(encoder.encode(encoding)))
        #expect(try TableEncoding(json: json[...], at: "model") == encoding)

        encoder.outputFormatting = .prettyPrinted
        #expect(try TableEncoding(json: Array(encoder.encode(encoding))[...], at: "model") == encoding)
        let damaged = String(decoding: json, as: UTF8.self).replacing("last", with: "la\\qst")
        #expect(throws: InputError.self) { try TableEncoding(json: Array(damaged.utf8)[...], at: "model") }
    }
}
