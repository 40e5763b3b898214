// Holds out sparse rows for testing if there is no test file. The coordinator calls it before a run.

package import Platform

/// The training rows to hold out for testing.
public enum HoldOut: Hashable, Sendable {
    /// Every Nth row, for an N of at least 2.
    case every(Int)
    /// A random share of the rows, above 0 and below 1.
    case share(Double)

    /// Tells for each of `count` rows whether it is held out. Throws if none or all would be.
    package func rows(among count: Int, name: String, seed: UInt64) throws(InputError) -> [Bool] {
        switch self {
        case .share(let share):
            return try heldOut(share, of: count, name: name, seed: seed)
        case .every(let k):
            try requireRows(toHoldOutEvery: k, of: count, name: name)
            return Blocks.elements(of: count) { ($0 + 1).isMultiple(of: k) }
        }
    }
}

extension SparseDataset {
    /// Splits off the same rows as the split of dense data would. `groups` is updated to cover only the training rows.
    package func split(_ holdOut: HoldOut, seed: UInt64, groups: inout RowGroups?) throws(InputError) -> (
        train: SparseDataset, test: SparseDataset
    ) {
        let isHeld = try holdOut.rows(among: rowCount, name: name, seed: seed)
        let training = Blocks.indices(of: rowCount) { !isHeld[$0] }
        let held = Blocks.indices(of: rowCount) { isHeld[$0] }
        groups = groups?.copy(training.count) { training[$0] }
        return (try copy(training), try copy(held))
    }

    /// A copy of the rows with the indices `chosen`, in that order.
    package func copy(_ chosen: [Int]) throws(InputError) -> SparseDataset {
        let from = unsafe rows
        let rowsPerBlock = blockRows
        // Blocks of rows are copied in parallel. `starts` has the index of each block's first nonzero in the copy,
        // followed by the number of all nonzeros.
        let starts = Blocks.starts(of: chosen.count, length: rowsPerBlock) { places in
            places.reduce(0) { unsafe $0 + from.rowOffsets[chosen[$1] + 1] - from.rowOffsets[chosen[$1]] }
        }
        let copiedNonzeros = starts[starts.count - 1]
        // A nonzero (index and value) and a row offset both take 8 bytes.
        try MemoryEstimate.requireRoomForCopy(of: copiedNonzeros + chosen.count, bytes: 8, at: name)
        let offsets = try PageBuffer<Int>(count: chosen.count + 1)
        let indices = try PageBuffer<UInt32>(count: copiedNonzeros, hugePages: true)
        let values = try PageBuffer<Float>(count: indices.count, hugePages: true)
        Blocks.forEach(of: chosen.count, length: rowsPerBlock) { places in
            var next = starts[places.lowerBound / rowsPerBlock]
            for place in places {
                let start = unsafe from.rowOffsets[chosen[place]]
                let end = unsafe from.rowOffsets[chosen[place] + 1]
                unsafe (indices.pointer + next).update(from: from.indices + start, count: end - start)
                unsafe (values.pointer + next).update(from: from.values + start, count: end - start)
                next += end - start
                unsafe offsets.pointer[place + 1] = next
            }
        }
        return SparseDataset(
            name: name, featureCount: featureCount, countsFromZero: countsFromZero, classes: classes,
            classLabels: classLabels, nonzeros: NonzeroPages(rowOffsets: offsets, indices: indices, values: values),
            labels: try labels.copy(chosen.count) { chosen[$0] })
    }
}
