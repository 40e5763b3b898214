import Kernels
import Testing

/// Lists of nonzeros, against dense vectors. All values are small whole numbers, so that every sum is exact.
@Suite struct SparseVectorTests {
    private func list(_ entries: Int, width: Int, elements: Int, seed: UInt64) -> SparseVector {
        var stream = RandomStream(seed: seed)
        let list = SparseVector(width: width)
        for _ in 0..<entries {
            // Squaring makes low indices repeat.
            let share = stream.nextUnitDouble()
            let values = (0..<width).map { _ in Float(stream.next(upperBound: 9)) - 4 }
            list.append(values, count: width, at: Int(share * share * Double(elements / width)) * width)
        }
        return list
    }

    private func dense(_ lists: SparseVector..., elements: Int) -> [Float] {
        var x = [Float](repeating: 0, count: elements)
        for list in lists { list.entries.add(to: &x, scaledBy: 1) }
        return x
    }

    private func indices(_ list: SparseVector) -> [Int] { (0..<list.count).map { Int(list.entries.index($0)) } }

    @Test(arguments: [1, 3], [(0, 9), (1, 9), (50, 30), (700, 90_000)])
    func `sorting and merging keep the vector, and leave each index once`(width: Int, size: (Int, Int)) {
        let (entries, elements) = size
        let sorter = SparseSorter(elements: elements)
        let lists = [
            list(entries, width: width, elements: elements, seed: 1),
            list(40, width: width, elements: elements, seed: 2),
        ]
        let sorted = lists.map { list in
            let sum = SparseVector(width: width)
            sorter.sort(list.entries, into: sum)
            #expect(indices(sum) == Set(indices(list)).sorted())
            return sum
        }
        let merged = SparseVector(width: width)
        merged.merge(sorted[0].entries, sorted[1].entries)
        #expect(indices(merged) == Set(lists.flatMap(indices)).sorted())
        #expect(dense(merged, elements: elements) == dense(lists[0], lists[1], elements: elements))
    }

    @Test(arguments: [1, 3, 7, 29], [29, 1_000_003]) func `grouping keeps the order within each chunk`(
        chunks: Int, elements: Int
    ) {
        let (source, grouped) = (list(300, width: 1, elements: elements, seed: 3), SparseVector(width: 1))
        let ends = (1...chunks).map { elements * $0 / chunks }
        var places = ends
        grouped.group(source.entries, byChunksEndingAt: ends, places: &places)
        let expected = zip([0] + ends, ends).flatMap { start, end in indices(source).filter((start..<end).contains) }
        #expect(indices(grouped) == expected)
    }

    @Test(arguments: [1, 3]) func `a journal restores the bits, and then holds the changes`(width: Int) {
        let start = (0..<30).map { Float($0) / 4 }
        var x = start
        let (journal, steps) = (
            SparseVector(width: width), [4, 5].map { list(60, width: width, elements: 30, seed: $0) }
        )
        for step in steps { journal.record(adding: step.entries, to: &x, scaledBy: 1) }
        let changes = dense(steps[0], steps[1], elements: 30)
        #expect(x == zip(start, changes).map(+))
        journal.undo(in: &x)
        #expect(x == start && dense(journal, elements: 30) == changes)
    }
}
