// Holds out sparse rows for testing if there is no test file. One thread does this before a run.

package import Platform

/// The training rows to hold out for testing.
public enum HoldOut: Hashable, Sendable {
    /// Every Nth row, for an N of at least 2.
    case every(Int)
    /// A random share of the rows, above 0 and below 1.
    case share(Double)
}

extension SparseDataset {
    /// Holds out the same rows as dense data do. `groups` are then those of the training rows.
    package func split(_ holdOut: HoldOut, seed: UInt64, groups: inout RowGroups?) throws(InputError) -> (
        train: SparseDataset, test: SparseDataset
    ) {
        let isHeld: [Bool]
        switch holdOut {
        case .share(let share): isHeld = try heldOut(share, of: rowCount, name: name, seed: seed)
        case .every(let k):
            try requireRows(toHoldOutEvery: k, of: rowCount, name: name)
            isHeld = (1...rowCount).map { $0.isMultiple(of: k) }
        }
        let rest = isHeld.indices.filter { !isHeld[$0] }
        groups = groups?.copy(rest.count) { rest[$0] }
        return (try copy(rest), try copy(isHeld.indices.filter { isHeld[$0] }))
    }

    package func copy(_ chosen: [Int]) throws(InputError) -> SparseDataset {
        let from = unsafe rows
        let count = chosen.reduce(0) { unsafe $0 + from.rowOffsets[$1 + 1] - from.rowOffsets[$1] }
        let offsets = try PageBuffer<Int>(count: chosen.count + 1)
        let indices = try PageBuffer<UInt32>(count: count, hugePages: true)
        let values = try PageBuffer<Float>(count: count, hugePages: true)
        var next = 0
        for (place, row) in chosen.enumerated() {
            let (start, end) = unsafe (from.rowOffsets[row], from.rowOffsets[row + 1])
            unsafe (indices.pointer + next).update(from: from.indices + start, count: end - start)
            unsafe (values.pointer + next).update(from: from.values + start, count: end - start)
            next += end - start
            unsafe offsets.pointer[place + 1] = next
        }
        return SparseDataset(
            name: name, featureCount: featureCount, countsFromZero: countsFromZero, classes: classes,
            classLabels: classLabels, nonzeros: NonzeroPages(rowOffsets: offsets, indices: indices, values: values),
            labels: try labels.copy(chosen.count) { chosen[$0] })
    }
}
