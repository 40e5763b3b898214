import Datasets
import Platform
import TestSupport
import Testing

/// Tables in which labels are missing or all the same.
@Suite struct MissingLabelTests {
    private let scratch = try! Scratch()

    private func read(_ text: String, chunkBytes: Int = 1 << 16, needsEveryRow: Bool = false) throws
        -> DenseReader.Loaded
    {
        var options = DenseReader.Options()
        (options.label, options.needsEveryRow) = ("y", needsEveryRow)
        var reader = DenseReader(team: try WorkerTeam(placement: .unpinned(workers: 2)), options: options)
        reader.chunkBytes = chunkBytes
        return try reader.read(DataInput(scratch.file("table.csv", text)))
    }

    @Test(arguments: [3, 16, 1 << 16]) func `rows without a label leave no trace but a note`(chunkBytes: Int) throws {
        let found = try read("x,c,y\n1,a,no\n2,\"r\nare\",\n3,b,yes\nodd,a,NA\n5,a,no\n", chunkBytes: chunkBytes)
        let clean = try read("x,c,y\n1,a,no\n3,b,yes\n5,a,no\n").dataset
        #expect(found.dataset.columns == clean.columns && found.dataset.allValues == clean.allValues)
        #expect(found.dataset.allLabels == [0, 1, 0] && found.dataset.classNames == ["no", "yes"])
        #expect(found.notes == ["left out: 2 rows have no label (first in line 3)"])
    }

    @Test func `errors name the line of the file, and row numbers with gaps are no feature`() throws {
        let rows = (1...20).map { "\($0),\($0 % 3),\([1, 7].contains($0) ? "" : "\($0 % 2)")\n" }.joined()
        let found = try read("id,x,y\n" + rows).dataset
        #expect(found.columnNames == ["x"] && found.rowCount == 18)
        let error = #expect(throws: InputError.self) { try read("id,x,y\n" + rows + "21,odd,1\n") }
        #expect(error?.place.hasSuffix(":22") == true)
    }

    @Test func `predictions keep every row, and then have no labels`() throws {
        let found = try read("x,y\n1,a\n2,\n3,b\n", needsEveryRow: true)
        #expect(found.dataset.allValues == [[1], [2], [3]] && found.dataset.labelName == nil)
        #expect(found.notes.isEmpty)
    }

    @Test(arguments: [("2.5", false), ("300", false), ("1", true), ("0", true), ("a", true)])
    func `a constant label is a measurement unless it looks like a class`(label: String, isClass: Bool) throws {
        #expect(try read("x,y\n1,\(label)\n2,\(label)\n").dataset.hasClassLabels == isClass)
    }
}
