import Datasets
import Platform
import TestSupport
import Testing

/// Tables whose first line declares their columns, as the Python package writes data frames.
@Suite struct DeclaredColumnsTests {
    private let scratch = try! Scratch()
    private let text = "#relaxed-frame:-c,\"# of; rooms\",\"2024\"\n-,\n# a; b,7\nTotal,10\n"

    private func read(_ text: some Sequence<UInt8>) throws -> DenseDataset {
        let reader = DenseReader(team: try WorkerTeam(placement: .unpinned(workers: 2)))
        let input = try DataInput(scratch.file("frame", text))
        guard input.format == .csv else { throw InputError(at: "frame", "is no table") }
        return try reader.read(input).dataset
    }

    @Test func `every line is a row, and numbers may be categories`() throws {
        let found = try read(text.utf8)
        #expect(found.rowCount == 3 && found.columnNames.first == "# of; rooms=# a; b")
        #expect(found.columnNames.suffix(2) == ["2024=10", "2024=7"])
    }

    @Test func `a damaged table is read or refused`() {
        var random = SplitMix(seed: 1)
        for _ in 0..<300 {
            do { _ = try read(damaged(Array(text.utf8), &random)) } catch { #expect(error is InputError) }
        }
    }
}
