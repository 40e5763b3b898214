import Datasets
import Platform
import TestSupport
import Testing

/// The rows `LABEL FIELD:INDEX:VALUE …` of libffm.
@Suite struct FieldRowsTests {
    let scratch = try! Scratch()
    let text = "# 1:2\n0\n1 0:9:0.5 1:2:1 12:123456789:-2e1\r\n0\t0:4:1  1:3:2 2:4:0.25 # 7:7\n"

    private func rows(_ text: some Sequence<UInt8>, workers: Int = 1) throws -> [[UInt32: Float]] {
        var reader = LIBSVMReader(team: try WorkerTeam(placement: .unpinned(workers: workers)))
        if workers > 1 { reader.chunkBytes = 9 }
        return checkedRows(try reader.read(scratch.file("rows.ffm", text)).dataset)
    }

    @Test(arguments: [1, 3]) func `indices are sorted, and the values of a repeated one are added`(workers: Int) throws
    {
        #expect(try rows(text.utf8, workers: workers) == [[:], [1: 1, 8: 0.5, 123_456_788: -20], [2: 2, 3: 1.25]])
        #expect(try rows("1 0:5:1 1:0:2 2:1:3".utf8, workers: workers) == [[0: 2, 1: 3, 5: 1]])
    }

    @Test(arguments: ["1 4:1", "1 0:4:", "1 0::1", "1 0:4:1:1", "1 0: 4:1", "1 0:4294967295:1"])
    func `a bad row is refused with its line`(line: String) throws {
        let error = #expect(throws: InputError.self) { try rows((text + line).utf8) }
        #expect(error?.place.hasSuffix(":5") == true)
    }

    private func load(_ text: String, fieldCount: Int? = nil, cache: DatasetFile.Cache = .none) throws
        -> DatasetFile.Loaded
    {
        let path = scratch.path + "/fields.ffm"
        // Writing the same text again would make its cache out of date.
        if (try? scratch.text("fields.ffm")) != text { try scratch.file("fields.ffm", text) }
        var file = DatasetFile(path, cache: cache)
        file.fieldCount = fieldCount
        return try file.load(team: WorkerTeam(placement: .unpinned(workers: 2)))
    }

    @Test(arguments: [
        ("1 0:1:1 1:2:1\n0 0:2:1 1:3:1\n", 2), ("1 0:1:1 1:3:1\n0 0:2:1 1:4:1\n", 1),
        // Fields that count by themselves, and hashes.
        ("1 0:0:1 1:0:1 2:9000000:1\n", 3), ("1 0:77:1 1:77:1 2:9000000:1\n", 1), ("1 0:0:1 1:0:1 1:4000000000:1\n", 1),
    ]) func `fields stay apart if they share an index`(text: String, fieldCount: Int) throws {
        #expect(try load(text).fieldCount == fieldCount)
    }

    @Test func `an index that only the last row shares keeps the fields apart`() throws {
        let lines = (0..<3_000).map { "1 0:\($0):1 1:\($0 + 3_000):2\n" }.joined() + "0 0:5:1 1:5:2\n"
        #expect(checkedRows(try load(lines).dataset).last == [10: 1, 11: 2])
    }

    @Test func `a later file has the fields of the first`() throws {
        let rows = try load("1 0:1:1 2:7:3 3:1:5\n", fieldCount: 3).dataset
        #expect(checkedRows(rows)[0].filter { $0.value != 0 } == [3: 1, 23: 3])
        #expect(throws: InputError.self) { try load("1 0:4000000000:1\n", fieldCount: 3) }
    }

    @Test func `a cache gives the fields that the text would give`() throws {
        let text = "1 0:1:1 1:1:2\n"
        for (given, isCached) in [(nil, false), (nil, true), (2, true), (1, false), (1, true), (nil, false)] {
            let loaded = try load(text, fieldCount: given, cache: .besideSource)
            #expect(loaded.isFromCache == isCached && loaded.fieldCount == given ?? 2)
            #expect(checkedRows(loaded.dataset) == [given == 1 ? [0: 3] : [2: 1, 3: 2]])
        }
    }

    @Test func `damaged rows are refused or read alike by any number of workers`() {
        var random = SplitMix(seed: 4)
        let accepted = (0..<400).count { _ in
            let bytes = damaged(Array(text.utf8), &random)
            let found = try? rows(bytes)
            _ = try? load(String(decoding: bytes, as: UTF8.self))
            #expect(found == (try? rows(bytes, workers: 2)))
            return found != nil
        }
        #expect((20..<380).contains(accepted))
    }
}
