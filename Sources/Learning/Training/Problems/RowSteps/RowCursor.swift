// Walks through one worker's rows, and prefetches the next ones. That worker's thread uses this code.

/// The rows of a range of blocks, in the order of an epoch. A block is a range of adjacent rows.
@safe struct RowCursor {
    private let starts: UnsafePointer<UInt32>
    private let blockLength: Int
    private let rowEnd: Int
    private let endBlock: Int
    /// The next block to begin.
    private var block: Int
    /// The rows `row..<end` are left in the current block.
    private var row = 0
    private var end = 0

    /// A cursor over `blocks`. Block i has the `blockLength` rows from `starts[i]` on, or fewer if it reaches `rowEnd`.
    @inline(__always) init(starts: UnsafePointer<UInt32>, blocks: Range<Int>, blockLength: Int, rowEnd: Int) {
        unsafe self.starts = unsafe starts
        self.blockLength = blockLength
        self.rowEnd = rowEnd
        block = blocks.lowerBound
        endBlock = blocks.upperBound
    }

    /// Restricts the cursor to these rows of its first block, counted from the block's start.
    @inline(__always) mutating func keep(_ part: Range<Int>) {
        let first = unsafe Int(starts[block])
        row = first + part.lowerBound
        end = first + part.upperBound
        block = endBlock
    }

    /// The next row, or nil after the last one. Uses `step` to prefetch up to `ahead` rows of the next block.
    @inline(__always) mutating func next(_ step: some RowStep, ahead: Int = 4) -> Int? {
        if row == end {
            if block == endBlock { return nil }
            row = unsafe Int(starts[block])
            end = min(row &+ blockLength, rowEnd)
            block &+= 1
            prefetch(step, rows: ahead)
        }
        let current = row
        row &+= 1
        if step.prefetchesByRow, let following { step.prefetchWeights(of: following) }
        return current
    }

    /// Takes up to `count` further rows of the current block. Takes none if `step` prefetches row by row.
    @inline(__always) mutating func takeAdjacent(atMost count: Int, _ step: some RowStep) -> Range<Int> {
        let first = row
        if !step.prefetchesByRow { row = min(end, row &+ count) }
        return unsafe Range(uncheckedBounds: (first, row))
    }

    /// The row that `next` will return.
    @inline(__always) private var following: Int? {
        if row < end { return row }
        return block < endBlock ? unsafe Int(starts[block]) : nil
    }

    /// Prefetches the first rows of later blocks, whose addresses the hardware cannot predict. Within a block, the
    /// hardware prefetcher takes over.
    @inline(__always) private func prefetch(_ step: some RowStep, rows: Int) {
        // Prefetching a row reads its header, so the headers are prefetched earlier. A cache line has at least four.
        let distantBlock = block &+ 8
        if distantBlock < endBlock {
            let first = unsafe Int(starts[distantBlock])
            var row = first
            repeat {
                step.prefetchHeader(of: row)
                row &+= 4
            } while row <= first &+ blockLength
        }
        // `block` is already the next block. Blocks of a single row pass quickly, so they look further ahead.
        let comingBlock = blockLength == 1 ? block &+ 3 : block
        if comingBlock < endBlock {
            let first = unsafe Int(starts[comingBlock])
            step.prefetch(first..<min(first &+ min(blockLength, rows), rowEnd))
        }
    }
}
