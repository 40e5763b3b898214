// Moves rows to a random order in memory, so that neighbours are a random sample of all rows. The coordinator calls it
// before a run.

internal import Kernels
package import Platform

extension SparseDataset {
    /// A copy with the rows in a random order, which depends only on `seed` and on the order of the file.
    ///
    /// Returns the data set itself if its rows already have that order. The copy takes as much memory as the data set.
    package func shuffled(seed: UInt64, team: WorkerTeam) throws(InputError) -> SparseDataset {
        let order = RowPermutation(count: rowCount, seed: seed)
        return order == permutation ? self : try moved(to: order, team: team)
    }

    /// A copy whose position p has row `order[p]` of the file. These rows may already be in another random order.
    private func moved(to order: RowPermutation, team: WorkerTeam) throws(InputError) -> SparseDataset {
        let count = rowCount
        let currentOrder = permutation
        let groupLength = order.groupLength
        // Adjacent rows move in groups. This holds the current position of each group's first row.
        let sources = try PageBuffer<UInt32>(count: (count + groupLength - 1) / groupLength)
        let offsets = try PageBuffer<Int>(count: count + 1)
        let indices = try PageBuffer<UInt32>(count: nonzeroCount, hugePages: true)
        let values = try PageBuffer<Float>(count: nonzeroCount, hugePages: true)
        let labelFloats = try PageBuffer<Float>(count: count)
        let from = unsafe rows
        // Each worker writes to its own positions.
        nonisolated(unsafe) let firstRows = unsafe sources.pointer
        nonisolated(unsafe) let newOffsets = unsafe offsets.pointer
        nonisolated(unsafe) let newIndices = unsafe indices.pointer
        nonisolated(unsafe) let newValues = unsafe values.pointer
        nonisolated(unsafe) let newLabels = unsafe labelFloats.pointer
        let groups = sources.count
        let groupsPerBlock = max(1, blockRows / groupLength)
        @Sendable func rowsIn(group: Int) -> Int { min(groupLength, count - group * groupLength) }

        // The first pass counts the nonzeros of each block of groups, so that the second knows where to copy them.
        let nonzeroCounts = try PageBuffer<Int>(count: (groups + groupsPerBlock - 1) / groupsPerBlock)
        nonisolated(unsafe) let blockNonzeros = unsafe nonzeroCounts.pointer
        team.forEachBlock(of: groups, length: groupsPerBlock) { block in
            var sum = 0
            for group in block {
                let row = order[group * groupLength]
                let source = currentOrder?.place(ofRow: row) ?? row
                unsafe firstRows[group] = UInt32(source)
                unsafe sum += from.rowOffsets[source + rowsIn(group: group)] - from.rowOffsets[source]
            }
            unsafe blockNonzeros[block.lowerBound / groupsPerBlock] = sum
        }
        // Where the nonzeros of each block begin in the copy.
        let starts = (0..<nonzeroCounts.count).reduce(into: [0]) { unsafe $0.append($0[$1] + blockNonzeros[$1]) }
        team.forEachBlock(of: groups, length: groupsPerBlock) { block in
            var next = starts[block.lowerBound / groupsPerBlock]
            for group in block {
                unsafe Self.prefetch(from, firstRows, group, before: block.upperBound)
                let source = unsafe Int(firstRows[group])
                let place = group * groupLength
                let rows = rowsIn(group: group)
                let begin = unsafe from.rowOffsets[source]
                let groupNonzeros = unsafe from.rowOffsets[source + rows] - begin
                for i in 0..<rows {
                    unsafe newOffsets[place + i] = next + from.rowOffsets[source + i] - begin
                    unsafe newLabels[place + i] = from.labels[source + i]
                }
                unsafe (newIndices + next).update(from: from.indices + begin, count: groupNonzeros)
                unsafe (newValues + next).update(from: from.values + begin, count: groupNonzeros)
                next += groupNonzeros
            }
        }
        unsafe offsets.pointer[count] = nonzeroCount
        return SparseDataset(
            name: name, featureCount: featureCount, countsFromZero: countsFromZero, classes: classes,
            classLabels: classLabels, nonzeros: NonzeroPages(rowOffsets: offsets, indices: indices, values: values),
            labels: try labels.reordered(labelFloats) { unsafe Int(firstRows[$0 / groupLength]) + $0 % groupLength },
            permutation: order)
    }

    /// Prefetches a group of rows that will be copied soon. They are at random places in memory, which the processor
    /// cannot predict. The offsets are fetched 16 groups ahead, so that they can locate the nonzeros 8 groups ahead.
    @inline(__always)
    private static func prefetch(
        _ rows: CSRRows, _ sources: UnsafeMutablePointer<UInt32>, _ group: Int, before end: Int
    ) {
        if group + 16 < end {
            let source = unsafe Int(sources[group + 16])
            unsafe prefetchForReading(rows.rowOffsets + source)
            unsafe prefetchForReading(rows.labels + source)
        }
        if group + 8 < end {
            let source = unsafe Int(sources[group + 8])
            let begin = unsafe rows.rowOffsets[source]
            unsafe prefetchRow(rows.indices + begin, rows.values + begin, rows.rowOffsets[source + 1] - begin)
        }
    }
}

extension RatingsDataset {
    /// A copy with the ratings in a random order, which depends only on `seed` and on the order of the file.
    ///
    /// Returns the data set itself if its ratings already have that order.
    package func shuffled(seed: UInt64, team: WorkerTeam) throws(InputError) -> RatingsDataset {
        let order = RowPermutation(count: rowCount, seed: seed)
        return order == permutation ? self : try moved(to: order, team: team)
    }

    private func moved(to order: RowPermutation, team: WorkerTeam) throws(InputError) -> RatingsDataset {
        let count = rowCount
        let currentOrder = permutation
        let moved = try PageBuffer<Rating>(count: count, hugePages: true)
        // Each worker writes to its own positions.
        nonisolated(unsafe) let from = unsafe rows
        nonisolated(unsafe) let to = unsafe moved.pointer
        team.forEachBlock(of: count, length: Blocks.usualLength / 16) { places in
            for place in places {
                let row = order[place]
                unsafe to[place] = from[currentOrder?.place(ofRow: row) ?? row]
            }
        }
        return RatingsDataset(
            name: name, users: users, items: items, unknown: unknown, ratings: moved, columnNames: columnNames,
            permutation: order)
    }
}
