// Sorts the features within each sparse row. The reading thread calls it, and the workers sort.

internal import Platform

extension NonzeroPages {
    /// The rows with ascending features. If a row has a feature several times, its values are added.
    static func sorting(
        rowOffsets: consuming PageBuffer<Int>, indices: consuming PageBuffer<UInt32>,
        values: consuming PageBuffer<Float>,
        team: WorkerTeam
    ) throws(InputError) -> NonzeroPages {
        let (rows, workers) = (rowOffsets.count - 1, team.count)
        // Each worker sorts its own rows.
        nonisolated(unsafe) let (offsets, features, numbers) = unsafe (
            rowOffsets.pointer, indices.pointer, values.pointer
        )
        team.run { rank in
            var pairs: [UInt64] = []
            for row in rows * rank / workers..<rows * (rank + 1) / workers {
                let own = unsafe offsets[row]..<offsets[row + 1]
                pairs.removeAll(keepingCapacity: true)
                for k in own { unsafe pairs.append(UInt64(features[k]) << 32 | UInt64(numbers[k].bitPattern)) }
                pairs.sort()
                for (k, pair) in zip(own, pairs) {
                    unsafe (features[k], numbers[k]) = (
                        UInt32(pair >> 32), Float(bitPattern: UInt32(truncatingIfNeeded: pair))
                    )
                }
            }
        }
        let most = Float.greatestFiniteMagnitude
        var (next, start) = (0, 0)
        for row in 0..<rows {
            let end = unsafe offsets[row + 1]
            for k in start..<end {
                if unsafe k > start && features[k] == features[next - 1] {
                    unsafe numbers[next - 1] = min(max(numbers[next - 1] + numbers[k], -most), most)
                } else {
                    unsafe (features[next], numbers[next]) = (features[k], numbers[k])
                    next += 1
                }
            }
            unsafe offsets[row + 1] = next
            start = end
        }
        try indices.resize(to: next)
        try values.resize(to: next)
        return NonzeroPages(rowOffsets: rowOffsets, indices: indices, values: values)
    }
}
