// Defines what an algorithm knows about its run.

internal import Collectives
internal import DataRows
internal import Platform

/// The problem, the worker count and the options of a run. An algorithm receives this when it is created.
public struct RunPlan: Sendable {
    /// The fields are boxed to keep the binary small. The fields hold dozens of references, and many types store a
    /// plan. Without the box, the code that copies and destroys plans would make up a quarter of this module.
    private final class Contents: Sendable {
        let problem: any MinibatchProblem
        let capabilities: ProblemCapabilities
        let workers: Int
        let options: TrainingOptions
        let order: RowOrder
        /// Nil if `problem` still has the original rows.
        let original: OriginalRows?

        init(
            _ problem: any MinibatchProblem, _ workers: Int, _ options: TrainingOptions, _ order: RowOrder,
            _ original: OriginalRows?
        ) {
            self.problem = problem
            capabilities = problem.capabilities
            self.workers = workers
            self.options = options
            self.order = order
            self.original = original
        }
    }

    /// What the run needs to know about its rows from before they were moved.
    private struct OriginalRows: Sendable {
        let checksum: UInt64?
        let nonzeros: ListSample?
    }

    private let contents: Contents

    /// The objective and the rows on which the run trains.
    public var problem: any MinibatchProblem { contents.problem }
    var capabilities: ProblemCapabilities { _read { yield contents.capabilities } }
    /// N, the number of workers.
    public var workers: Int { contents.workers }
    /// All options of the run except its data and its placement.
    public var options: TrainingOptions { _read { yield contents.options } }
    /// The requested row order. After `movingRows`, `options.order` differs from it, because the rows are already in a
    /// random order.
    var order: RowOrder { contents.order }

    /// Creates the plan of a run with N = `workers`. It does not check that the options suit the problem.
    public init(problem: any MinibatchProblem, workers: Int, options: TrainingOptions) {
        self.init(problem, workers, options, order: options.order, original: nil)
    }

    private init(
        _ problem: any MinibatchProblem, _ workers: Int, _ options: TrainingOptions, order: RowOrder,
        original: OriginalRows?
    ) {
        contents = Contents(problem, workers, options, order, original)
    }

    /// The same run on the same rows, with other options.
    func with(_ options: TrainingOptions) -> RunPlan {
        RunPlan(problem, workers, options, order: order, original: contents.original)
    }

    /// A checksum of the training rows, which a replay compares with the recorded one.
    var dataChecksum: UInt64 {
        (contents.original?.checksum ?? problem.dataChecksum) &+ (options.attached.rowGroups?.checksum ?? 0)
    }

    /// See `makeNonzeroSample`. The sample is of the original rows, so that it is the same for all seeds.
    var nonzeroSample: ListSample? { contents.original?.nonzeros ?? makeNonzeroSample(batchSize: options.batchSize) }

    /// The size in bytes of the copy of the rows that `movingRows` makes; 0 if the rows stay in place.
    ///
    /// Rows stay in place if each worker has its own (`--partition`), or if memory is short. Workers then visit the
    /// rows in the same shuffled order, but more slowly.
    var movedBytes: Int {
        let hasOwnRows = options.partitioning != nil && options.algorithm.facts.options.contains(.partition)
        let usesOrder = options.algorithm.kind.usesRowOrder
        let keepsOrder = options.order == .shuffleOnce && !options.attached.reshufflesRows
        guard keepsOrder, !hasOwnRows, usesOrder, let bytes = problem.shuffledBytes else { return 0 }
        // Querying the free memory takes longer than moving less than 64 MiB.
        if bytes < 1 << 26 { return bytes }
        guard let available = availableMemoryBytes() else { return bytes }
        return bytes < available / 2 ? bytes : 0
    }

    /// If the order is `shuffleOnce`, returns the run with its rows physically shuffled. Workers then visit the same
    /// rows as before, but read them sequentially, which is faster.
    func movingRows(team: WorkerTeam) throws(InputError) -> RunPlan {
        guard movedBytes > 0 else { return self }
        var options = options
        // The copy is already shuffled, so workers read it in blocks of consecutive rows.
        options.order = .blocks
        let needsChecksum = options.recordsOrder || options.replay != nil
        return RunPlan(
            try problem.shuffled(seed: options.seed, team: team), workers, options, order: order,
            original: OriginalRows(checksum: needsChecksum ? problem.dataChecksum : nil, nonzeros: nonzeroSample))
    }

    /// x_0: `startParameters` of the options if given, otherwise the problem's initial parameters.
    func startParameters() throws(InputError) -> [Float] {
        guard let start = options.startParameters else { return problem.initialParameters(seed: options.seed) }
        guard start.count == problem.parameterCount else {
            throw InputError(
                at: .modelIn, found: "\(start.count) parameters",
                expected: "\(problem.parameterCount), to match the data")
        }
        return start
    }
}
