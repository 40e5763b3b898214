// Divides chunks of work among the workers of a team. The reading thread calls this code.

internal import Platform
internal import Synchronization

extension WorkerTeam {
    /// Runs `body` on all columns. `sizes` has the number of distinct strings in each column.
    ///
    /// Small columns are spread over the workers. Large columns run one after another on the calling thread, so that
    /// each can use all cores through `Blocks`.
    func share<Column>(
        columns: inout [Column], sizes: [Int], _ body: @Sendable (_ number: Int, _ column: inout Column) -> Void
    ) {
        // A column is large if `Blocks` would cut its strings into more than four blocks.
        let areLarge = sizes.map { $0 > 4 * Blocks.shortLength }
        share(&columns) { k, column in
            if !areLarge[k] { body(k, &column) }
        }
        for k in columns.indices where areLarge[k] { body(k, &columns[k]) }
    }

    /// Runs `body` on all chunks, which the workers claim one by one. Before that, the first worker to arrive prepares
    /// the next portion of text in `source`.
    func share<Chunk>(
        _ chunks: inout [Chunk], meanwhile source: (any TextSource)? = nil,
        _ body: @Sendable (_ number: Int, _ chunk: inout Chunk) -> Void
    ) {
        // The index -1 stands for preparing the next portion.
        let claimed = Atomic<Int>(source == nil ? 0 : -1)
        // Only one worker uses the source until the run ends.
        nonisolated(unsafe) let source = source
        unsafe chunks.withUnsafeMutableBufferPointer { chunks in
            // Each element is claimed by one worker, and the end of the team's run orders all accesses before the code
            // that follows.
            nonisolated(unsafe) let chunks = unsafe chunks
            run { _ in
                while true {
                    // Relaxed ordering suffices: the counter only hands out indices and publishes no other data.
                    let k = claimed.wrappingAdd(1, ordering: .relaxed).oldValue
                    if unsafe k >= chunks.count { break }
                    if k < 0 { unsafe source?.prepareNext() } else { unsafe body(k, &chunks[k]) }
                }
            }
        }
    }
}
