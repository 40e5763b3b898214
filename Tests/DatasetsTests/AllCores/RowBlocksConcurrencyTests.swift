import DataRows
import Datasets
import Foundation
import Kernels
import Platform
import TestSupport
import Testing

/// Each loop has more than one block here, and is compared with a plain loop.
@Suite struct RowBlocksConcurrencyTests {
    let rowCount = Blocks.usualLength + 1_001

    @Test(arguments: [1, 1 << 22]) func `closing gaps keeps the elements in order`(spareBytes: Int) {
        let ranges = [0..<5, 6..<70_000, 70_000..<70_000, 70_010..<70_013, 140_000..<150_000]
        var numbers = Array(0..<150_000)
        let places = numbers.withUnsafeMutableBufferPointer {
            Blocks.closeGaps(between: ranges, in: $0.baseAddress!, spareBytes: spareBytes)
        }
        #expect(places.map(\.count) == ranges.map(\.count))
        #expect(zip(ranges, places).allSatisfy { numbers[$1].elementsEqual($0) })
    }

    @Test func `the held-out rows are those of one stream of random numbers`() throws {
        var stream = RandomStream(seed: 5, for: .holdOut)
        var left = UInt64((0.2 * Double(rowCount)).rounded())
        let expected = (0..<rowCount).map { row in
            let isHeld = stream.next(upperBound: UInt64(rowCount - row)) < left
            if isHeld { left -= 1 }
            return isHeld
        }
        #expect(try heldOut(0.2, of: rowCount, name: "rows", seed: 5) == expected)
    }

    @Test(arguments: [(rows: Blocks.usualLength + 1_000, width: 2), (rows: 4, width: 130)])
    func `each column has its own statistics, in long and in wide tables`(rows: Int, width: Int) throws {
        // Column c is c in the first half of the rows, and c + 2 in the second.
        let values = try PageBuffer<Float>(count: rows * width)
        for k in 0..<rows * width { values.pointer[k] = Float(k % width + (k / width < rows / 2 ? 0 : 2)) }
        let data = DenseDataset(
            name: "rows", columns: DenseColumn.numbered(width, kind: .numeric), labelName: nil, classNames: nil,
            values: .floats(ValuePages(values)), labels: LabelPages(try PageBuffer<Float>(count: rows)))
        let expected = (0..<width).map(Double.init).map {
            ColumnStatistics(missing: 0, mean: $0 + 1, deviation: 1, minimum: $0, maximum: $0 + 2)
        }
        #expect(data.columnStatistics() == expected)
        let scaled = try Standardisation(fitting: data).applied(to: data)
        #expect(scaled.value(0, width - 1) == -1 && scaled.value(rows - 1, 0) == 1)
        #expect(scaled.meanRowNormSquared == Double(width))
    }

    @Test func `ratings are counted and split as by one thread`() throws {
        // Users 0 and 4,096 share a place among the recent counts. The last row is held out, and has its own user.
        let count: Int = rowCount / 4 * 4
        let all = (0..<count).map { (row: Int) -> Rating in
            let user: Int = row % 3 * 2_048
            let item: Int = 49 - row / 1_400
            return Rating(user: UInt32(user), item: UInt32(item), value: Float(row % 5))
        }
        let rows = all.dropLast() + [Rating(user: 7, item: 3, value: 9)]
        let data = try RatingsDataset(userCount: 4_097, itemCount: 50, Array(rows))
        var counts = [Int](repeating: 0, count: 4_097)
        for rating in rows { counts[Int(rating.user)] += 1 }
        #expect(data.counts.users == counts && data.range == 0...9)

        let (rest, held) = try data.split(holdingOutEvery: 4)
        #expect(rest.users.lines == "0\n2048\n4096" && rest.items[0] == "49" && rest.items.count == 48)
        #expect(held.unknown.users == 1 && held.unknown.items == 0 && held.unknown.ratings == 1)
        let isSame = (0..<rest.rowCount).allSatisfy { row in
            let old = rows[row + row / 3]
            return rest[row].user == old.user / 2_048 && rest[row].item == 49 - old.item && rest[row].value == old.value
        }
        #expect(isSame && held[held.rowCount - 1].user == Rating.unknown)
    }

    @Test func `repeated features are added in all blocks of rows`() throws {
        // Row r has the features r % 3, 1 and 0.
        let count = 5_000
        let offsets = try PageBuffer<Int>(count: count + 1)
        let indices = try PageBuffer<UInt32>(count: 3 * count)
        let values = try PageBuffer<Float>(count: 3 * count)
        values.pointer.update(repeating: 1, count: 3 * count)
        for row in 0..<count {
            offsets.pointer[row + 1] = 3 * (row + 1)
            indices.pointer[3 * row] = UInt32(row % 3)
            indices.pointer[3 * row + 1] = 1
        }
        let team = try WorkerTeam(placement: .unpinned(workers: 2))
        let sorted = try NonzeroPages.sorting(rowOffsets: offsets, indices: indices, values: values, team: team)
        let data = SparseDataset(
            name: "rows", featureCount: 3, nonzeros: sorted, labels: LabelPages(try PageBuffer<Float>(count: count)))
        let kinds: [[UInt32: Float]] = [[0: 2, 1: 1], [0: 1, 1: 2], [0: 1, 1: 1, 2: 1]]
        #expect(checkedRows(data) == (0..<count).map { kinds[$0 % 3] })
    }

    @Test func `runs of blanks become tabs in all pieces of a long text`() throws {
        let count = 2_700
        let gap = String(repeating: " ", count: 100)
        let text = Array((0..<count).map { " \($0)\(gap)x\n" }.joined().utf8)
        let copy = try text.withUnsafeBufferPointer { try BlankRuns($0) }
        #expect(String(decoding: copy.text, as: UTF8.self) == (0..<count).map { "\($0)\tx\n" }.joined())
        #expect(copy.text.baseAddress![copy.text.count] == 0)
    }

    @Test func `a long NumPy array is read in order, and refused if it is cut short`() throws {
        let scratch = try Scratch()
        let head = "{'descr': '<f4', 'fortran_order': False, 'shape': (\(rowCount), 1), }\n"
        let numbers = (0..<rowCount).map(Float.init).withUnsafeBytes { Array($0) }
        let file: [UInt8] =
            [0x93] + Array("NUMPY".utf8) + [1, 0, UInt8(head.utf8.count), 0] + Array(head.utf8) + numbers
        let reader = DenseReader(team: try WorkerTeam(placement: .unpinned(workers: 1)))
        let data = try reader.read(DataInput(scratch.file("long.npy", file))).dataset
        #expect((0..<rowCount).allSatisfy { data.values[$0] == Double($0) })
        let error = #expect(throws: InputError.self) {
            try reader.read(DataInput(scratch.file("short.npy", file.dropLast(3))))
        }
        #expect(error?.found == "\(4 * rowCount - 3) bytes of numbers")
    }
}
