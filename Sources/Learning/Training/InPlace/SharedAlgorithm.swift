// Defines the interfaces of algorithms whose workers share one vector in memory, and specialises their loops for each
// problem's steps.

internal import Measurement
internal import Platform

/// An algorithm on one model in shared memory.
///
/// Its loop depends on internal kernels and on this library's memory model. For your own algorithms, use
/// `MessageAlgorithm`.
protocol SharedAlgorithm: TrainingAlgorithm {
    /// Whether the result depends on the order of the rows that the run's options request. Default: true.
    static var usesRowOrder: Bool { get }
    /// The algorithm to run instead if the problem has no `RowStep`. Default: none.
    static var withoutRowSteps: (any SharedAlgorithm.Type)? { get }
    /// For an algorithm that can also exchange messages: whether this run shares memory. Nil (the default) leaves the
    /// choice to `RunPlan.executionMode`.
    var sharesMemory: Bool? { get }
    /// Whether a trial may choose the number of workers, because more of them can be slower. Default: false.
    var triesWorkerCounts: Bool { get }
    /// Whether the speed trial also chooses the algorithm's layout, from the candidates of `LayoutEstimate`. Default:
    /// false.
    var choosesLayout: Bool { get }
    /// Whether the step size may fall linearly to 0. The loop must then ask for it at each update. Default: false.
    var annealsLinearly: Bool { get }
    /// Creates the trainer for the model of `run`.
    func makeTrainer(for run: InPlaceSetup) throws(InputError) -> any SharedTrainer
}

extension SharedAlgorithm {
    static var usesRowOrder: Bool { true }
    static var withoutRowSteps: (any SharedAlgorithm.Type)? { nil }
    var sharesMemory: Bool? { nil }
    var triesWorkerCounts: Bool { false }
    var choosesLayout: Bool { false }
    var annealsLinearly: Bool { false }
}

/// Trains the model of one run, from one evaluation to the next. The coordinator's thread uses it.
protocol SharedTrainer: AnyObject {
    /// Initialises the buffers, once the run is known to fit into memory. The initialiser only reserves them. Default:
    /// does nothing.
    func fill() throws(InputError)
    /// Makes the trainer write its updates to `file`. Default: does nothing, because the algorithm refuses a log.
    func logUpdates(to file: UpdateLogFile)
    /// The largest number of segments per epoch.
    var mostSegments: Int { get }
    /// Updates so far; while workers run, this may lag slightly behind.
    var updates: UInt64 { get }
    /// The number of rows whose gradients were computed. Like `updates`, it may lag while workers run.
    var rowsDone: UInt64 { get }
    /// The step size that replaces the plan's, once the first epoch is prepared. Default: none.
    var stepSizeOverride: ResolvedStepSize? { get }
    /// The time that the latest segment spent on merging the workers' copies into the model after its last row.
    /// Default: 0.
    var settlingSeconds: Double { get }

    /// Prepares an epoch that begins with steps of size `stepSize`. Returns the seconds that count as training.
    /// Default: does nothing.
    func prepare(epoch: Int, stepSize: EpochStepSize) throws(InputError) -> Double
    /// Runs a segment of the prepared epoch. Returns its seconds, and whether all derivatives were finite. Calls
    /// `whileWaiting` from time to time.
    func train(
        _ segment: Segment, whileWaiting: () -> Void
    ) throws(InputError) -> (seconds: Double, isFinite: Bool)
    /// Completes the result of a run that trained for `seconds` and ended with `status`. May overwrite the model.
    func complete(_ result: inout RunnerResult, seconds: Double, status: RunStatus) throws(InputError)
}

extension SharedTrainer {
    func logUpdates(to file: UpdateLogFile) {}
    var stepSizeOverride: ResolvedStepSize? { nil }
    var settlingSeconds: Double { 0 }
    func fill() {}
    func prepare(epoch: Int, stepSize: EpochStepSize) -> Double { 0 }
}

/// An algorithm whose workers update the model in place, row by row or batch by batch.
protocol InPlaceAlgorithm: SharedAlgorithm {
    /// Whether the step on each row includes a share of the penalty. Otherwise `run` applies the whole penalty.
    /// Default: true.
    var spreadsPenalty: Bool { get }
    /// Whether each coordinate is changed with one atomic operation. Default: false.
    var isAtomic: Bool { get }
    /// Trains on some blocks of the worker's order, on the worker's thread.
    func run(_ worker: SharedWorker, blocks: Range<Int>, stepSize: EpochStepSize, with step: some RowStep)
    /// Calls the method above with the concrete type of `step`. The default implementation suits most algorithms.
    func run(_ worker: SharedWorker, blocks: Range<Int>, stepSize: EpochStepSize, on step: ProblemStep)
}

extension InPlaceAlgorithm {
    var spreadsPenalty: Bool { true }
    var isAtomic: Bool { false }

    func makeTrainer(for run: InPlaceSetup) throws(InputError) -> any SharedTrainer { try RowStepTrainer(self, run) }

    @inline(__always)
    func run(_ worker: SharedWorker, blocks: Range<Int>, stepSize: EpochStepSize, on step: ProblemStep) {
        runSpecialised(worker, blocks: blocks, stepSize: stepSize, on: step)
    }

    // Dispatches on the type of the step. The compiler specialises a loop only where it knows the types of both the
    // algorithm and the step. This function is inlined into each algorithm, so both are known here. An unspecialised
    // loop takes 20 to 40 times as long.
    @inline(__always)
    func runSpecialised(_ worker: SharedWorker, blocks: Range<Int>, stepSize: EpochStepSize, on step: ProblemStep) {
        switch step {
        case .linear(let step): unsafe run(worker, blocks: blocks, stepSize: stepSize, with: step)
        case .softmax(let step): run(worker, blocks: blocks, stepSize: stepSize, with: step)
        case .dense(let step): run(worker, blocks: blocks, stepSize: stepSize, with: step)
        case .network(let step): run(worker, blocks: blocks, stepSize: stepSize, with: step)
        case .rating(let step):
            if let usual = UsualRatingStep(step) { return run(worker, blocks: blocks, stepSize: stepSize, with: usual) }
            run(worker, blocks: blocks, stepSize: stepSize, with: step)
        case .weighted(let step): run(worker, blocks: blocks, stepSize: stepSize, with: step)
        case .adagrad(let step): run(worker, blocks: blocks, stepSize: stepSize, with: step)
        }
    }
}
