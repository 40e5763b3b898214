import DataRows
import Datasets
import Platform
import Testing

/// Tests the passes over sparse rows at sizes that need several blocks.
@Suite struct ManyBlocksTests {
    /// Rows of `width` nonzeros. Nonzero k of a row has one of `spread` features of its own, and the value `value(row, k)`.
    private func rows(_ count: Int, width: Int, spread: Int, value: (Int, Int) -> Float) throws -> SparseDataset {
        let offsets = try PageBuffer<Int>(count: count + 1)
        let indices = try PageBuffer<UInt32>(count: count * width)
        let values = try PageBuffer<Float>(count: count * width)
        let labels = try PageBuffer<Float>(count: count)
        var next = 0
        while next < count * width {
            let (row, k) = (next / width, next % width)
            unsafe indices.pointer[next] = UInt32(k * spread + row % spread)
            unsafe values.pointer[next] = value(row, k)
            next += 1
            unsafe offsets.pointer[row + 1] = next
            unsafe labels.pointer[row] = Float(row)
        }
        return SparseDataset(
            name: "rows", featureCount: width * spread,
            nonzeros: NonzeroPages(rowOffsets: offsets, indices: indices, values: values), labels: LabelPages(labels))
    }

    /// With few features the work is divided by rows, and with many it is divided by features.
    @Test(arguments: [1, 64]) func `the sums of each feature cover all rows`(spread: Int) throws {
        let data = try rows(8_192, width: 64, spread: spread) { row, k in row < 4_096 ? 1_000 : Float(1_002 + 2 * k) }
        #expect(NonzeroTiles(data).bands == (spread == 1 ? 2 : 1))
        let moments = try FeatureMoments.all(of: data)
        #expect(moments.map { Int($0.feature) } == Array(0..<64 * spread))
        let each = 8_192 / spread
        #expect(moments.allSatisfy { $0.mean(rows: each) == Double(1_001 + Int($0.feature) / spread) })
        #expect(moments.allSatisfy { $0.deviation(rows: each) == Double(1 + Int($0.feature) / spread) })
        let counts = try data.rowsOfFeatures()
        let found = unsafe Array(UnsafeBufferPointer(start: counts.pointer, count: counts.count))
        #expect(found == Array(repeating: UInt32(each), count: 64 * spread))
    }

    @Test func `a split keeps each row whole and in order`() throws {
        let data = try rows(70_000, width: 2, spread: 3) { row, k in Float(row + k) }
        var groups: RowGroups?
        let (train, test) = try data.split(.every(5), seed: 0, groups: &groups)
        #expect(train.rowCount == 56_000 && test.rowCount == 14_000)
        for place in stride(from: 0, to: 56_000, by: 97) {
            let row = place + place / 4
            #expect(train.label(ofRow: place) == Float(row))
            #expect(train.features(ofRow: place).map(\.value) == [Float(row), Float(row + 1)])
        }
        #expect(test.label(ofRow: 13_999) == 69_999)
        #expect(data.labelSummary() == .real(minimum: 0, maximum: 69_999, mean: 34_999.5))
    }

    @Test(arguments: [1_000, 1_001]) func `labels are counted across blocks`(distinct: Int) throws {
        let floats = try PageBuffer<Float>(count: 40 * distinct)
        for row in 0..<floats.count { unsafe floats.pointer[row] = Float(row / 40 - 3) }
        let expected: LabelSummary =
            distinct > LabelSummary.limit
            ? .real(minimum: -3, maximum: 997, mean: 497)
            : .distinct((-3..<997).map { LabelSummary.Count(label: Label($0), rows: 40) })
        let summary = LabelPages(floats).summary
        #expect(summary == expected)
    }

    @Test(arguments: 1...12) func `shares of a text get each line once`(length: Int) {
        let text = Array("a\n\nlong line\nb\nlast".utf8)
        let shares = stride(from: 0, to: text.count, by: length).map { $0..<min(text.count, $0 + length) }
        let found = unsafe text.withUnsafeBufferPointer { text in
            shares.map { unsafe wholeLines(in: text, beginningIn: $0) }.filter { !$0.isEmpty }
        }
        #expect(Array(found.joined()) == Array(text.indices))
        #expect(found.allSatisfy { [0, 2, 3, 13, 15].contains($0.lowerBound) })
    }
}
