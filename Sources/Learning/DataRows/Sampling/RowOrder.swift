// Determines the order in which a worker visits its rows. Each worker thread prepares its own schedule at the start of
// an epoch.

internal import Kernels
package import Platform

/// The order in which workers visit their training rows. The raw values are the names on the command line.
public enum RowOrder: String, CaseIterable, Codable, Sendable {
    /// A new permutation of the rows in each epoch.
    case shuffled
    /// One random order of the rows, drawn before the first epoch. Each epoch visits its blocks of 64 rows in a new
    /// order. Training converges as with `shuffled`. If the rows are stored in this order, reading is as fast as with
    /// `blocks`.
    case shuffleOnce = "shuffle-once"
    /// Blocks of 64 consecutive rows, in a new order in each epoch. Memory access is much faster, but the order is less
    /// random if neighbouring rows are alike.
    case blocks
    /// Independent uniform draws from all rows, as theory assumes. An epoch has as many draws as the worker has rows.
    case withReplacement = "with-replacement"
    /// The order of the file.
    case sequential

    /// The number of rows in a block of `blocks` and `shuffleOnce`, if each worker has enough rows.
    package static let blockRows = 64

    /// The number of consecutive rows that stay together in this order, if each worker has enough rows.
    package var rowsPerBlock: Int { self == .blocks || self == .shuffleOnce ? Self.blockRows : 1 }

    /// The number of consecutive rows that stay together when `workers` divide `rowCount` rows. It is 1 if whole blocks
    /// would give a worker twice the rows of another, or no rows.
    package func rowsPerBlock(dividing rowCount: Int, among workers: Int) -> Int {
        // The workers' shares differ by less than two blocks, so shares of four or more blocks are close enough.
        if rowsPerBlock == 1 || rowCount / workers >= 4 * rowsPerBlock { return rowsPerBlock }
        // The first worker has the fewest blocks and the last one the most. But its last block may be short, so the
        // worker before it may have more rows.
        let shares = [0, max(0, workers - 2), workers - 1].map {
            Partition(rowCount: rowCount, blockLength: rowsPerBlock, rank: $0, workers: workers).rowCount
        }
        return (shares.max()! < 2 * shares.min()!) ? rowsPerBlock : 1
    }
}

/// Variations of a `RowOrder`. The raw values are their names on the command line.
public enum OrderVariant: String, CaseIterable, Sendable {
    /// A new permutation in epochs 0, 2, 4, …; the next epoch visits it backwards (Rajput et al. 2022).
    case flipFlop = "flip-flop"
    /// Independent draws with probabilities p_i proportional to the norms of the rows. The gradient of row i has the
    /// weight 1 / (M p_i) for M rows, so that its expectation is the full gradient.
    case importance

    /// The `RowOrder` on which this variation is based.
    package var base: RowOrder { self == .flipFlop ? .shuffled : .withReplacement }
}

/// The rows of one worker: up to 64 chunks spread evenly over the data. Each worker thus sees all parts of a sorted
/// file. The chunks are still long enough to be placed on the worker's NUMA node.
///
/// The partitions of all workers are disjoint and together contain all rows. Their sizes differ by at most one block.
package struct Partition: Sendable, Equatable {
    /// The number of chunks for each worker, if there are enough rows.
    private static let chunksPerWorker = 64

    /// Ranges of rows, ascending and disjoint.
    package let chunks: [Range<Int>]

    /// The rows of worker `rank` of `workers`. Cuts are only at multiples of `blockLength` rows.
    package init(rowCount: Int, blockLength: Int, rank: Int, workers: Int) {
        precondition(rank >= 0 && rank < workers, "rank \(rank) of \(workers)")
        let blockCount = (rowCount + blockLength - 1) / blockLength
        // The blocks are dealt out in rounds. In each round, every worker gets one chunk, in the order of the ranks.
        // With several rounds, a chunk has at least four blocks.
        let rounds = max(1, min(Self.chunksPerWorker, blockCount / (4 * workers)))
        // The last workers take one block more, because they also have the last block of the data, which may be short.
        let (share, extraBlocks) = blockCount.quotientAndRemainder(dividingBy: workers)
        let firstLargeRank = workers - extraBlocks
        /// The total number of blocks in the first `round` chunks of the first `ranks` workers.
        func blocks(ofFirst ranks: Int, before round: Int) -> Int {
            let smallRanks = min(ranks, firstLargeRank)
            let largeRanks = max(0, ranks - firstLargeRank)
            return smallRanks * (share * round / rounds) + largeRanks * ((share + 1) * round / rounds)
        }
        chunks = (0..<rounds).map { round in
            func start(of rank: Int) -> Int {
                let inEarlierRounds = blocks(ofFirst: workers, before: round)
                let ofLowerRanks = blocks(ofFirst: rank, before: round + 1) - blocks(ofFirst: rank, before: round)
                return min(rowCount, (inEarlierRounds + ofLowerRanks) * blockLength)
            }
            return start(of: rank)..<start(of: rank + 1)
        }
    }

    /// The number of rows in all chunks.
    package var rowCount: Int { chunks.reduce(0) { $0 + $1.count } }
}

/// The order in which one worker visits its rows in each epoch: blocks of consecutive rows, given by their first rows.
///
/// The order of an epoch depends only on (seed, rank, epoch).
@usableFromInline @safe package final class RowSchedule: @unchecked Sendable {
    // Sendable: one thread prepares and reads the schedule. Code that passes it to another thread orders the accesses.

    /// The rows to visit. With replacement, only their number matters.
    package let partition: Partition
    /// The weight of this worker's mean gradient. With these weights, the mean over the workers is the mean over all
    /// rows. It is the worker's share of the rows times the number of workers, or 1 if all workers draw from all rows.
    package let weight: Double
    package let order: RowOrder
    /// The number of consecutive rows in a block; the last block may be shorter. It is 1 for `shuffleOnce`, because the
    /// rows that it visits in turn are not adjacent in memory.
    package let blockLength: Int
    /// The number of rows in the data, below 2^32.
    package let rowCount: Int
    /// The number of blocks in an epoch.
    package let blockCount: Int
    /// The block, and the row in it, at which the epoch begins.
    ///
    /// It is chosen at random, so that every row is equally likely to come k-th in the epoch, even if it is in a short
    /// block. If `blockLength` is 1, no random start is needed, except with `shuffleOnce`.
    package private(set) var beginning = (block: 0, row: 0)
    /// With `shuffled`: whether odd epochs reverse the epoch before them. Set it before the first epoch.
    package var reversesOddEpochs = false
    /// With `shuffleOnce`: whether that order only decides which rows a worker owns. Each epoch then shuffles these, as
    /// `shuffled` does. Set it before the first epoch.
    package var reshufflesRows = false
    /// With `withReplacement`: the distribution of the draws, or nil for the uniform one. Set it before the first
    /// epoch.
    package var distribution: AliasTable?
    private let buffer: PageBuffer<UInt32>
    /// A fixed random order of the rows, and the schedule by which each epoch visits blocks of that order.
    private typealias FixedShuffle = (rows: RowPermutation, blocks: RowSchedule)
    /// Nil unless the order is `shuffleOnce`.
    private let fixedShuffle: FixedShuffle?
    private let seed: UInt64
    private let rank: Int

    /// The schedule of worker `rank` of `workers` for data with `rowCount` rows.
    package convenience init(
        _ order: RowOrder, rowCount: Int, rank: Int, workers: Int, seed: UInt64
    ) throws(InputError) {
        try self.init(
            order, rowCount: rowCount, rank: rank, workers: workers, seed: seed,
            rowsPerBlock: order.rowsPerBlock(dividing: rowCount, among: workers))
    }

    /// The same with a given number of rows that stay together.
    package convenience init(
        _ order: RowOrder, rowCount: Int, rank: Int, workers: Int, seed: UInt64, rowsPerBlock: Int
    ) throws(InputError) {
        let partition = Partition(rowCount: rowCount, blockLength: rowsPerBlock, rank: rank, workers: workers)
        let share = Double(partition.rowCount) * Double(workers) / Double(max(1, rowCount))
        var fixedShuffle: FixedShuffle?
        if order == .shuffleOnce {
            let rows = RowPermutation(count: rowCount, seed: seed)
            let blocks = try RowSchedule(
                .blocks, rowCount: rowCount, rank: rank, workers: workers, seed: seed, rowsPerBlock: rowsPerBlock)
            fixedShuffle = (rows, blocks)
        }
        try self.init(
            order, rowCount: rowCount, partition, weight: order == .withReplacement ? 1 : share, rank: rank, seed: seed,
            rowsPerBlock: rowsPerBlock, fixedShuffle: fixedShuffle)
    }

    /// The schedule of worker `rank` for `rowCount` rows that no other worker shares.
    package convenience init(
        _ order: RowOrder, ownRows rowCount: Int, weight: Double, rank: Int, seed: UInt64
    ) throws(InputError) {
        let all = Partition(rowCount: rowCount, blockLength: order.rowsPerBlock, rank: 0, workers: 1)
        var fixedShuffle: FixedShuffle?
        if order == .shuffleOnce {
            let rows = RowPermutation(count: rowCount, seed: seed, rank: rank)
            let blocks = try RowSchedule(.blocks, ownRows: rowCount, weight: weight, rank: rank, seed: seed)
            fixedShuffle = (rows, blocks)
        }
        try self.init(
            order, rowCount: rowCount, all, weight: weight, rank: rank, seed: seed, rowsPerBlock: order.rowsPerBlock,
            fixedShuffle: fixedShuffle)
    }

    private init(
        _ order: RowOrder, rowCount: Int, _ partition: Partition, weight: Double, rank: Int, seed: UInt64,
        rowsPerBlock: Int, fixedShuffle: FixedShuffle?
    ) throws(InputError) {
        precondition(rowCount <= Int(UInt32.max), "row \(rowCount) does not fit 32 bits")
        self.order = order
        self.rowCount = rowCount
        self.partition = partition
        self.weight = weight
        self.seed = seed
        self.rank = rank
        let blockLength = order == .shuffleOnce ? 1 : rowsPerBlock
        self.blockLength = blockLength
        self.fixedShuffle = fixedShuffle
        blockCount = partition.chunks.reduce(0) { $0 + ($1.count + blockLength - 1) / blockLength }
        buffer = try PageBuffer(count: blockCount)
        unsafe startPointer = buffer.pointer
    }

    /// The first row of each block, in the order of the epoch that was prepared last.
    @inlinable package var starts: UnsafePointer<UInt32> { unsafe UnsafePointer(startPointer) }

    @usableFromInline let startPointer: UnsafeMutablePointer<UInt32>

    /// Determines the order of an epoch.
    package func prepare(epoch: Int) {
        var stream = RandomStream(seed: seed, for: .rowOrder, rank: UInt32(rank), step: UInt64(epoch))
        if let (rows, blocks) = fixedShuffle {
            prepareShuffleOnce(epoch: epoch, rows, by: blocks)
            if reshufflesRows { shuffleBlocks(&stream) }
            return
        }
        let starts = unsafe startPointer
        if reversesOddEpochs && !epoch.isMultiple(of: 2) {
            prepare(epoch: epoch - 1)
            var visited = unsafe UnsafeMutableBufferPointer(start: starts, count: blockCount)
            return unsafe visited.reverse()
        }
        if let distribution {
            for i in 0..<blockCount { unsafe starts[i] = UInt32(distribution.draw(&stream)) }
            return
        }
        if order == .withReplacement {
            for i in 0..<blockCount { unsafe starts[i] = UInt32(stream.next(upperBound: UInt64(rowCount))) }
            return
        }
        var block = 0
        for chunk in partition.chunks {
            for row in stride(from: chunk.lowerBound, to: chunk.upperBound, by: blockLength) {
                unsafe starts[block] = UInt32(row)
                block += 1
            }
        }
        guard order != .sequential, blockCount > 0 else { return }
        shuffleBlocks(&stream)
        guard blockLength > 1 else { return }
        // Draw the position of the first row, and then walk to the block that contains it.
        beginning = (0, Int(stream.next(upperBound: UInt64(partition.rowCount))))
        while case let rows = rowCount(inBlocks: beginning.block..<beginning.block + 1), beginning.row >= rows {
            beginning = (beginning.block + 1, beginning.row - rows)
        }
    }

    @inline(__always) private func shuffleBlocks(_ stream: inout RandomStream) {
        let starts = unsafe startPointer
        for i in stride(from: blockCount - 1, to: 0, by: -1) {
            let j = Int(stream.next(upperBound: UInt64(i + 1)))
            unsafe (starts[i], starts[j]) = (starts[j], starts[i])
        }
    }

    /// Prepares a `shuffleOnce` epoch. `blocks` gives the positions to visit, and the permutation `rows` maps each
    /// position to a row.
    private func prepareShuffleOnce(epoch: Int, _ rows: RowPermutation, by blocks: RowSchedule) {
        blocks.prepare(epoch: epoch)
        var next = 0
        for block in 0..<blocks.blockCount {
            let first = unsafe Int(blocks.starts[block])
            if block == blocks.beginning.block { beginning = (next + blocks.beginning.row, 0) }
            var row = 0
            for place in first..<min(first + blocks.blockLength, rowCount) {
                // The permutation keeps groups of adjacent rows together, so only a group's first row is computed.
                let continuesGroup = place > first && place & (rows.groupLength - 1) != 0
                row = continuesGroup ? row + 1 : rows[place]
                unsafe startPointer[next] = UInt32(row)
                next += 1
            }
        }
    }

    /// The rows of the partition, which each epoch visits unless rows are drawn with replacement.
    package var ownRows: [Int] { partition.chunks.joined().map { fixedShuffle?.rows[$0] ?? $0 } }

    /// The number of rows in some blocks of the prepared order.
    package func rowCount(inBlocks blocks: Range<Int>) -> Int {
        var count = 0
        for i in blocks { unsafe count += min(blockLength, rowCount - Int(starts[i])) }
        return count
    }
}
