// Sorts the features within each sparse row. The reading thread calls it, and the workers sort.

package import Platform
internal import Synchronization

extension NonzeroPages {
    /// The rows with ascending features. If a row has a feature several times, its values are added.
    package static func sorting(
        rowOffsets: consuming PageBuffer<Int>, indices: consuming PageBuffer<UInt32>,
        values: consuming PageBuffer<Float>,
        team: WorkerTeam
    ) throws(InputError) -> NonzeroPages {
        let rows = rowOffsets.count - 1
        let nonzerosPerRow = 1 + indices.count / max(1, rows)
        let nonzerosPerBlock = Blocks.usualLength / 8
        let blockRows = max(1, nonzerosPerBlock / nonzerosPerRow)
        // Each block sorts its own rows.
        nonisolated(unsafe) let offsets = unsafe rowOffsets.pointer
        nonisolated(unsafe) let features = unsafe indices.pointer
        nonisolated(unsafe) let numbers = unsafe values.pointer
        // Relaxed ordering suffices: the end of the loop orders the stores before the load.
        let hasRepeats = Atomic(false)
        team.forEachBlock(of: rows, length: blockRows) { block in
            // Each pair has the feature in its upper 32 bits and the value in its lower ones, so it sorts by feature.
            var pairs: [UInt64] = []
            for row in block {
                let nonzeros = unsafe offsets[row]..<offsets[row + 1]
                pairs.removeAll(keepingCapacity: true)
                for k in nonzeros { unsafe pairs.append(UInt64(features[k]) << 32 | UInt64(numbers[k].bitPattern)) }
                pairs.sort()
                for (k, pair) in zip(nonzeros, pairs) {
                    unsafe features[k] = UInt32(pair >> 32)
                    unsafe numbers[k] = Float(bitPattern: UInt32(truncatingIfNeeded: pair))
                }
                let repeats = nonzeros.dropFirst().contains { unsafe features[$0] == features[$0 - 1] }
                if repeats && !hasRepeats.load(ordering: .relaxed) { hasRepeats.store(true, ordering: .relaxed) }
            }
        }
        var nonzeroCount = indices.count
        if hasRepeats.load(ordering: .relaxed) {
            nonzeroCount = unsafe addRepeats(offsets, features, numbers, rows: rows, blockRows: blockRows)
        }
        try indices.resize(to: nonzeroCount)
        try values.resize(to: nonzeroCount)
        return NonzeroPages(rowOffsets: rowOffsets, indices: indices, values: values)
    }

    /// Sums the values of repeated features within each sorted row, and closes the gaps. Returns the number of
    /// remaining nonzeros.
    private static func addRepeats(
        _ offsets: UnsafeMutablePointer<Int>, _ features: UnsafeMutablePointer<UInt32>,
        _ numbers: UnsafeMutablePointer<Float>, rows: Int, blockRows: Int
    ) -> Int {
        let greatestFloat = Float.greatestFiniteMagnitude
        // Save the start of each block first. It is also the end of the previous block, which another thread will
        // change.
        let starts = stride(from: 0, to: rows, by: blockRows).map { unsafe offsets[$0] }
        let kept = Blocks.map(of: rows, length: blockRows) { block in
            let blockStart = starts[block.lowerBound / blockRows]
            var next = blockStart
            var rowStart = blockStart
            for row in block {
                let rowEnd = unsafe offsets[row + 1]
                for k in rowStart..<rowEnd {
                    if unsafe k > rowStart && features[k] == features[next - 1] {
                        let sum = unsafe numbers[next - 1] + numbers[k]
                        unsafe numbers[next - 1] = min(max(sum, -greatestFloat), greatestFloat)
                    } else {
                        unsafe features[next] = features[k]
                        unsafe numbers[next] = numbers[k]
                        next += 1
                    }
                }
                unsafe offsets[row + 1] = next
                rowStart = rowEnd
            }
            return blockStart..<next
        }
        unsafe Blocks.closeGaps(between: kept, in: features)
        let places = unsafe Blocks.closeGaps(between: kept, in: numbers)
        Blocks.forEach(of: rows, length: blockRows) { block in
            let shift = kept[block.lowerBound / blockRows].lowerBound - places[block.lowerBound / blockRows].lowerBound
            for row in block { unsafe offsets[row + 1] -= shift }
        }
        return places.last?.upperBound ?? 0
    }
}
