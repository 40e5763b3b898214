// Sums sparse gradients between threads that share one model. The thread of each rank uses this code.

internal import Collectives
internal import Kernels
internal import Messaging
internal import Platform

/// The collective `direct` for sparse gradients and many workers. There is one x, and each worker updates the cache
/// lines that it owns.
///
/// Each parameter gets the same terms in the same order as with `ListSum`, so both give the same bits.
struct OwnedSum: Reducer {
    /// With fewer workers, a second barrier and the model's cache misses take longer than applying all lists.
    static let fewestWorkers = 4

    private let rows: any ListsGradients
    private let lists: ListSum
    private let board: OwnerBoard

    /// `lists` is the same sum for workers with their own models.
    init(_ rows: any ListsGradients, like lists: ListSum) throws(InputError) {
        self.rows = rows
        self.lists = lists
        board = try OwnerBoard(ranks: lists.terms, width: rows.listShape.width)
    }

    var listedRows: (any ListsGradients)? { rows }
    var terms: Int { lists.terms }
    var isExact: Bool { true }

    func ranks(workers: Int) -> Int { workers }

    var exchange: ExchangeShape {
        var shape = lists.exchange
        shape.sharesModel = true
        // No mailbox is used.
        shape.pairs = 0
        shape.mostUnderWay = 0
        return shape
    }

    func makeReduction(for worker: RankWorker) throws(InputError) -> any Reduction {
        guard let steps = worker.sparse else { preconditionFailure("lists need an algorithm that steps sparsely") }
        // The entries of all workers' gradients that fall into this rank's part of x.
        let owned = SparseVector(width: steps.own.width)
        steps.share = (board.owners, worker.rank)
        // The entries of several floats are merged before they travel, as in `SparseSum`.
        if owned.width > 1 { steps.mergeEntries() }
        steps.allocateSum = { [board, rank = worker.rank] entries in
            board.allocate(entries: entries, of: rank)
            // An owner of frequent features gets more than the mean, so leave room for three times as much.
            owned.allocate(entries: 3 * entries)
        }
        // Count five times the usual entries: the rank's own list, its copy on the board, and three for `owned`.
        let bytesPerEntry = 4 * (owned.width + 1)
        try MemoryCount.add(5 * bytesPerEntry, times: steps.usualEntries)
        return Member(steps: steps, board: board, owned: owned)
    }

    /// A class, because each copy of a struct would retain the board, and all ranks would contend for its count.
    private final class Member: SteppingReduction {
        private let steps: SparseDescent
        private let board: OwnerBoard
        private let owned: SparseVector

        init(steps: SparseDescent, board: OwnerBoard, owned: SparseVector) {
            self.steps = steps
            self.board = board
            self.owned = owned
        }

        func computeAndReduce(
            _ worker: RankWorker, _ step: RankWorker.Step, _ stages: IterationStages, over communicator: Communicator
        ) throws {
            // All owners must have finished the last step before a gradient reads x.
            try communicator.barrier()
            try stages.computeGradient(of: worker)
            try stages.communicate("sum gradients") { try board.scatter(steps.own, into: owned, over: communicator) }
            steps.gradient = owned
        }
    }
}
