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

    @Test func `indices that start anew in each field get a note, whose remedy ends it`() throws {
        func note(_ index: (_ field: Int, _ value: Int) -> Int) throws -> String? {
            let lines = (0..<40).map { "1 0:\(index(0, $0 % 5)):1 1:\(index(1, $0 % 7)):1\n" }
            return try DataInput(scratch.file("rows.ffm", lines.joined())).sharedIndexNote
        }
        #expect(try note { $1 }?.hasSuffix("2 * INDEX + FIELD") == true)
        #expect(try note { 2 * $1 + $0 } == nil)
    }

    @Test func `damaged rows are refused or read alike by any number of workers`() {
        var random = SplitMix(seed: 4)
        let accepted = (0..<400).count { _ in
            let bytes = damaged(Array(text.utf8), &random)
            let found = try? rows(bytes)
            _ = try? DataInput(scratch.file("rows.ffm", bytes)).sharedIndexNote
            #expect(found == (try? rows(bytes, workers: 2)))
            return found != nil
        }
        #expect((20..<380).contains(accepted))
    }
}
