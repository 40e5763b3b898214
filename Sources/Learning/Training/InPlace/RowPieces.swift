// Divides a worker's rows into the pieces between which it checks the clock. That worker's thread uses this code.

internal import DataRows

/// An iterator that cuts a range of a worker's blocks into pieces. A block is a group of adjacent rows in the epoch's
/// order. A piece has whole blocks, unless fewer rows are asked for than a block has.
struct RowPieces {
    /// `partOfBlock` is nil for whole blocks. Otherwise it has the rows of the one block, counted from its start.
    typealias Piece = (blocks: Range<Int>, partOfBlock: Range<Int>?, rows: Int)

    private let schedule: RowSchedule
    private var remainingBlocks: Range<Int>
    /// The number of rows that earlier pieces have taken from the first remaining block.
    private var offset = 0

    init(of blocks: Range<Int>, _ schedule: RowSchedule) {
        self.schedule = schedule
        remainingBlocks = blocks
    }

    var isAtEpochEnd: Bool { remainingBlocks.lowerBound == schedule.blockCount }

    /// The next piece; nil if no block is left, or if `rows` is not positive.
    mutating func next(atMost rows: Int) -> Piece? {
        guard !remainingBlocks.isEmpty, rows > 0 else { return nil }
        if offset == 0 && rows >= schedule.blockLength {
            let blocks = remainingBlocks.prefix(rows / schedule.blockLength)
            remainingBlocks.removeFirst(blocks.count)
            return (blocks, nil, schedule.rowCount(inBlocks: blocks))
        }
        let block = remainingBlocks.prefix(1)
        let length = schedule.rowCount(inBlocks: block)
        let part = offset..<min(length, offset + rows)
        offset = part.upperBound % length
        if offset == 0 { remainingBlocks.removeFirst() }
        return (block, part, part.count)
    }
}
