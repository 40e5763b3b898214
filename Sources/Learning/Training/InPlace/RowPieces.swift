// Divides a worker's rows into the pieces between which it checks the clock. That worker's thread uses this code.

internal import DataRows

/// Some blocks of a worker's order. A piece has whole blocks, unless fewer rows are asked for than a block has.
struct RowPieces {
    typealias Piece = (blocks: Range<Int>, partOfBlock: Range<Int>?, rows: Int)

    private let schedule: RowSchedule
    private var left: Range<Int>
    /// The rows of the first of these blocks that earlier pieces have had.
    private var offset = 0

    init(of blocks: Range<Int>, _ schedule: RowSchedule) {
        self.schedule = schedule
        left = blocks
    }

    var isAtEpochEnd: Bool { left.lowerBound == schedule.blockCount }

    mutating func next(atMost rows: Int) -> Piece? {
        guard !left.isEmpty, rows > 0 else { return nil }
        if offset == 0 && rows >= schedule.blockLength {
            let blocks = left.prefix(rows / schedule.blockLength)
            left.removeFirst(blocks.count)
            return (blocks, nil, schedule.rowCount(inBlocks: blocks))
        }
        let block = left.prefix(1)
        let length = schedule.rowCount(inBlocks: block)
        let part = offset..<min(length, offset + rows)
        offset = part.upperBound % length
        if offset == 0 { left.removeFirst() }
        return (block, part, part.count)
    }
}
