// Chooses the rows of each minibatch for a worker of data-parallel SGD. Only one thread at a time may use a sampler.

public import DataRows
internal import Kernels
public import Platform

/// An endless sequence of minibatches of exactly B rows from one worker's partition.
///
/// The worker visits its rows in passes, one for each epoch. A pass is a sequence of blocks of adjacent rows, which a
/// `RowOrder` arranges. The rows depend only on that order, the seed, the rank and the number of workers N.
@safe public final class RowSampler: @unchecked Sendable {
    // Sendable: only the worker's thread uses it during a run, and only the coordinator between runs.

    private let schedule: RowSchedule
    /// The worker's own rows, if `--partition` assigns them; the schedule then orders positions in this list.
    private let assignedRows: ArraySlice<UInt32>?
    /// The number of passes that have begun.
    private var passesBegun = 0
    /// Whether `prepareFirstOrder` has been called.
    private var isFirstPassPrepared = false
    /// Rows left in the current pass.
    private var rowsLeft = 0
    /// The current block, and its remaining rows.
    private var block = 0
    private var restOfBlock = 0..<0
    /// The B rows chosen by `advance`, as indices of training rows; empty before the first call.
    public private(set) var chosen: [Int] = []
    /// The minibatch in `chosen`. Its step is -1 before the first call.
    private(set) var minibatch: MinibatchName
    let batchSize: Int
    /// Whether a pass begins at a random row, which the schedule chooses. Every row is then equally likely to be the
    /// first. Otherwise a pass begins with its first block.
    private let beginsAnywhere: Bool
    /// Whether the rows at the end of a pass are skipped if they do not fill a minibatch.
    private var dropsLast = false
    /// The worker's slowdown, which must not stretch the time for ordering the rows.
    var slowdown: Slowdown?
    /// The sparse rows to prefetch, and the data set that keeps their memory alive.
    private var prefetched: CSRRows?
    private var prefetchedData: SparseDataset?

    /// The sampler for rank `rank` of `workers`, over `rowCount` rows of the data called `name`.
    ///
    /// With `beginsAnywhere`, a pass begins at a random row, otherwise with its first. Throws if the worker has no
    /// rows.
    public convenience init(
        _ order: RowOrder, rowCount: Int, rank: Int, workers: Int, seed: UInt64, batchSize: Int, name: String,
        beginsAnywhere: Bool = true
    ) throws(InputError) {
        try self.init(
            order, rowCount: rowCount, rank: rank, workers: workers, seed: seed, batchSize: batchSize, name: name,
            beginsAnywhere: beginsAnywhere, rowsPerBlock: order.rowsPerBlock(dividing: rowCount, among: workers))
    }

    init(
        _ order: RowOrder, rowCount: Int, rank: Int, workers: Int, seed: UInt64, batchSize: Int, name: String,
        beginsAnywhere: Bool, rowsPerBlock: Int
    ) throws(InputError) {
        self.beginsAnywhere = beginsAnywhere
        schedule = try RowSchedule(
            order, rowCount: rowCount, rank: rank, workers: workers, seed: seed, rowsPerBlock: rowsPerBlock)
        guard schedule.blockCount > 0 else {
            throw InputError(
                at: name, found: "\(rowCount) rows, of which worker \(rank) of \(workers) gets none",
                expected: "\(workers) rows or more, or fewer workers")
        }
        assignedRows = nil
        self.batchSize = batchSize
        minibatch = MinibatchName(seed: seed, worker: rank, step: -1)
        try MemoryCount.add(MemoryLayout<Int>.stride, times: batchSize)
    }

    /// The sampler for the rows of rank `rank` in `partitions`. Orders with replacement draw from these rows only.
    public init(
        _ order: RowOrder, of partitions: RowPartitions, rank: Int, seed: UInt64, batchSize: Int,
        beginsAnywhere: Bool = true
    ) throws(InputError) {
        self.beginsAnywhere = beginsAnywhere
        let assignedRows = partitions.rows(of: rank)
        schedule = try RowSchedule(
            order, ownRows: assignedRows.count, weight: partitions.weight(of: rank), rank: rank, seed: seed)
        self.assignedRows = assignedRows
        self.batchSize = batchSize
        minibatch = MinibatchName(seed: seed, worker: rank, step: -1)
        try MemoryCount.add(MemoryLayout<Int>.stride, times: batchSize)
    }

    /// The weight of this worker's mean gradient in the mean over the workers: N times its share of the rows, about 1.
    package var weight: Double { schedule.weight * weightOfFile / weightOfModel }
    /// The weight of this process's workers if each process reads its own file. It is proportional to the file's rows
    /// per worker.
    var weightOfFile = 1.0
    /// The part of the weight that applies to the worker's model instead of its gradients: see `ModelWeights`.
    var weightOfModel = 1.0

    /// The rows that this worker visits, or positions in its own rows if `--partition` assigns them.
    var partition: Partition { schedule.partition }

    /// The rows of this worker. The workers' rows are disjoint, and together they cover the data.
    var ownRows: [Int] {
        guard let assignedRows else { return schedule.ownRows }
        return assignedRows.map { Int($0) }
    }

    /// Whether the worker also draws the rows of other workers.
    var drawsFromAllRows: Bool { assignedRows == nil && schedule.order == .withReplacement }

    /// Applies the variant of the row order that `plan` asks for, and returns this sampler. Call it before the first
    /// row is chosen.
    func following(_ plan: RunPlan) -> RowSampler {
        plan.vary(schedule)
        dropsLast = plan.dropsLastRows
        // The processor itself prefetches rows that are visited in their stored order.
        prefetchedData = schedule.order == .sequential ? nil : plan.capabilities.sparseRows?.storedRows
        unsafe prefetched = prefetchedData?.rows
        return self
    }

    /// Lists and shuffles the rows of the first pass now, so that the first step does not have to. Call it before the
    /// first row is chosen.
    func prepareFirstOrder() {
        guard passesBegun == 0 else { return }
        schedule.prepare(epoch: 0)
        chosen.reserveCapacity(batchSize)
        isFirstPassPrepared = true
    }

    /// Chooses the next B rows.
    public func advance() {
        if chosen.isEmpty { chosen.append(contentsOf: repeatElement(0, count: batchSize)) }
        unsafe chosen.withUnsafeMutableBufferPointer { unsafe advance(into: $0.baseAddress!) }
    }

    /// Like `advance()`, but writes the B rows to `rows` instead of `chosen`.
    @inline(__always) func advance(into rows: UnsafeMutablePointer<Int>) {
        if dropsLast && rowsLeft < batchSize { rowsLeft = 0 }
        minibatch.step += 1
        if hasScatteredRows, unsafe advanceByScatteredRows(into: rows) { return }
        var filled = 0
        while filled < batchSize {
            unsafe rows[filled] = nextRow()
            filled &+= 1
            guard filled < batchSize, assignedRows == nil else { continue }
            // The rest of the block needs no checks.
            let first = restOfBlock.lowerBound
            let count = min(batchSize &- filled, restOfBlock.count, rowsLeft)
            for i in 0..<count { unsafe rows[filled &+ i] = first &+ i }
            restOfBlock = first &+ count..<restOfBlock.upperBound
            rowsLeft &-= count
            filled &+= count
        }
    }

    /// Whether the next rows are blocks of their own.
    @inline(__always) private var hasScatteredRows: Bool { restOfBlock.isEmpty && schedule.blockLength == 1 }

    /// The fast path for blocks of one row. Returns false if it does not apply, as near the end of a pass. Prefetches
    /// the rows of a later minibatch, and the offsets of still later ones, because the processor cannot predict them.
    private func advanceByScatteredRows(into chosen: UnsafeMutablePointer<Int>) -> Bool {
        let count = batchSize
        let rowsAhead = max(8, count)
        let rowsNeeded = count &+ 2 &* rowsAhead
        guard assignedRows == nil, rowsLeft > rowsNeeded,
            block &+ rowsNeeded < schedule.blockCount
        else { return false }
        let next = unsafe schedule.starts + (block &+ 1)
        for i in 0..<count { unsafe chosen[i] = Int(next[i]) }
        block &+= count
        rowsLeft &-= count
        // Of a large minibatch, the first rows would leave the cache before their turn.
        guard count <= 128, let rows = unsafe prefetched else { return true }
        for i in 0..<count {
            let soon = unsafe Int(next[i &+ rowsAhead])
            unsafe rows.prefetch(soon..<soon &+ 1)
            unsafe prefetchForReading(rows.rowOffsets + Int(next[i &+ 2 &* rowsAhead]))
        }
        return true
    }

    /// Chooses the next `rows` rows.
    func advance(rows: Int) {
        minibatch.step += 1
        chosen.removeAll(keepingCapacity: true)
        if dropsLast && rowsLeft < rows { rowsLeft = 0 }
        for _ in 0..<rows { chosen.append(nextRow()) }
    }

    /// The next row of the sequence. Does not change `chosen`.
    @inline(__always) func nextRow() -> Int {
        if _slowPath(rowsLeft == 0 || restOfBlock.isEmpty) { beginBlock() }
        rowsLeft &-= 1
        let position = restOfBlock.removeFirst()
        guard let assignedRows else { return position }
        return Int(assignedRows[assignedRows.startIndex + position])
    }

    /// The row that `nextRow` will return; nil at the end of a block.
    @inline(__always) var upcomingRow: Int? {
        guard let position = restOfBlock.first else { return nil }
        guard let assignedRows else { return position }
        return Int(assignedRows[assignedRows.startIndex + position])
    }

    /// Writes the next rows, as far as they are known without a new pass. Returns their number.
    func peek(into upcoming: UnsafeMutableBufferPointer<Int>) -> Int {
        guard assignedRows == nil else { return 0 }
        var (block, restOfBlock) = (block, restOfBlock)
        for k in 0..<min(rowsLeft, upcoming.count) {
            if restOfBlock.isEmpty {
                block = block + 1 == schedule.blockCount ? 0 : block + 1
                restOfBlock = rows(ofBlock: block)
            }
            unsafe upcoming[k] = restOfBlock.removeFirst()
        }
        return min(rowsLeft, upcoming.count)
    }

    /// Moves to the next block, or to a new pass if the current one is used up.
    @inline(never) private func beginBlock() {
        if rowsLeft > 0 {
            block = block + 1 == schedule.blockCount ? 0 : block + 1
            restOfBlock = rows(ofBlock: block)
            return prefetchNextBlock()
        }
        if passesBegun > 0 || !isFirstPassPrepared { prepareNextPass() }
        passesBegun += 1
        rowsLeft = schedule.partition.rowCount
        let beginning = beginsAnywhere ? schedule.beginning : (block: 0, row: 0)
        block = beginning.block
        restOfBlock = rows(ofBlock: block).dropFirst(beginning.row)
    }

    /// Prefetches the start of the next block, and the offsets and labels of the one after it.
    private func prefetchNextBlock() {
        guard let stored = unsafe prefetched, assignedRows == nil, block &+ 2 < schedule.blockCount else { return }
        unsafe stored.prefetch(rows(ofBlock: block &+ 1))
        let later = rows(ofBlock: block &+ 2)
        // A cache line holds eight offsets. The block's last row also needs the offset that follows it.
        for row in stride(from: later.lowerBound, to: later.upperBound, by: 8) { unsafe stored.prefetchHeader(of: row) }
        unsafe stored.prefetchHeader(of: later.upperBound)
    }

    private func prepareNextPass() {
        guard let slowdown else { return schedule.prepare(epoch: passesBegun) }
        slowdown.excuse { schedule.prepare(epoch: passesBegun) }
    }

    private func rows(ofBlock block: Int) -> Range<Int> {
        let start = unsafe Int(schedule.starts[block])
        return start..<min(start + schedule.blockLength, schedule.rowCount)
    }
}
