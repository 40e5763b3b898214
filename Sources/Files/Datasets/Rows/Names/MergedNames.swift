// Numbers the names that several workers have found. The reading thread calls it, and all cores work.

internal import Platform

/// The distinct names of several lists, numbered as if one thread had inserted them all in order.
package struct MergedNames {
    package let table: NameTable
    /// For each entry of the concatenated lists, its number in `table`.
    let numbers: [UInt32]
    /// For each name in `table`, the index of its first occurrence in the concatenated lists.
    package let firsts: [Int]
    /// The range of each list within `numbers`.
    private let listRanges: [Range<Int>]

    package init(_ lists: [NameList]) {
        let all = NameList(joining: lists)
        // For each entry, the index of the first entry with the same name.
        let earliest = NameTable.earliestPlaces(in: all)
        let firsts = Blocks.indices(of: all.count) { earliest[$0] == $0 }
        // Only the entries of first occurrences are written and read.
        let numberOfFirst = UnsafeMutablePointer<UInt32>.allocate(capacity: all.count)
        defer { unsafe numberOfFirst.deallocate() }
        Blocks.forEach(of: firsts.count) { block in
            for number in block { unsafe numberOfFirst[firsts[number]] = UInt32(number) }
        }
        numbers = Blocks.elements(of: all.count) { unsafe numberOfFirst[Int(earliest[$0])] }
        table = NameTable(distinct: all.selecting(firsts))
        self.firsts = firsts
        listRanges = consecutiveRanges(lists.map(\.count))
    }

    /// `numbers`, split into one array per input list.
    package var numbersByList: [[UInt32]] {
        let length = Blocks.length(forRowsOf: numbers.count / max(1, listRanges.count))
        return Blocks.elements(of: listRanges.count, length: length) { Array(numbers[listRanges[$0]]) }
    }
}
