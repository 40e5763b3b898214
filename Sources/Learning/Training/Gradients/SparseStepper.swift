// Computes one worker's sparse gradients, and steps along them. The worker's thread uses this code.

internal import DataRows
internal import Kernels
internal import Losses
internal import Messaging
internal import Platform

/// The way of a `SparseGradient` from its rows to a step: `read`, `finish` and `descend`. Algorithms differ in when
/// they make these calls, and under which lock. `descend` may come much later, and for any earlier gradient.
@safe final class SparseStepper {
    private let pass: any MinibatchPass
    private let merger: GradientMerger
    private let clipNorm: Double?
    private let optimizer: CoordinateOptimizer?
    /// Whether `finish` leaves only runs, with a divisor of 1.
    private let makesRuns: Bool
    /// Nil without a penalty, or if the caller applies it. An optimizer gets it as a part of the gradient, and plain
    /// SGD takes an implicit step along it.
    let penalty: RowPenalty?
    /// The random state for rounding the penalty, one word for each chunk of the model.
    private let dithers: PageBuffer<UInt64>
    /// The model of the last `read`.
    private var model: ParameterPointer?
    /// The problem, if its model and the optimizer's state exceed the cache.
    private let prefetched: (any SparseRowProblem)?
    /// The optimizer's state, and its floats per parameter. The address is only used to prefetch.
    private let state: UnsafeRawPointer?
    private let stateFloats: Int
    private let mostRunsPerRow: Int
    /// The parameters of the rows that `prefetch` was given.
    private var expected = ScratchList<ParameterRun>()

    /// For gradients that are applied by `descend`. The model may be split into `chunks`. With `makesRuns`, `finish`
    /// leaves only runs even if no optimizer needs them.
    convenience init(
        _ problem: any SparseRowProblem, for run: RunPlan, rank: Int, access: PassSetup.Access,
        optimizer: CoordinateOptimizer?, makesRuns: Bool = false, chunks: Int = 1
    ) throws(InputError) {
        let setup = PassSetup(batchSize: run.options.rowsPerUpdate, access: access)
        try self.init(problem, setup, stepping: problem, for: run, optimizer, makesRuns, chunks)
        var stream = RandomStream(seed: run.options.seed, for: .rounding, rank: UInt32(rank))
        for chunk in 0..<chunks { unsafe dithers.pointer[chunk] = stream.next() }
    }

    /// For gradients that become lists. `SparseDescent` applies these, with the optimizer and the penalty.
    convenience init(listing problem: any ListsGradients, for run: RunPlan) throws(InputError) {
        let setup = PassSetup(batchSize: run.options.batchSize, cancelsPenalty: true)
        try self.init(problem, setup, stepping: nil, for: run, nil, false, 0)
    }

    private init(
        _ problem: any ListsGradients, _ setup: PassSetup, stepping stepped: (any SparseRowProblem)?, for run: RunPlan,
        _ optimizer: CoordinateOptimizer?, _ makesRuns: Bool, _ chunks: Int
    ) throws(InputError) {
        let d = run.problem.parameterCount
        let shares = try stepped?.rowPenalty()
        let dithers = try PageBuffer<UInt64>(count: chunks, touching: shares == nil ? 0 : chunks)
        pass = try problem.makePass(setup)
        merger = GradientMerger(parameters: d)
        clipNorm = run.options.stepRule.clipNorm
        self.optimizer = optimizer
        self.makesRuns = makesRuns || optimizer != nil
        let dither = unsafe dithers.pointer
        unsafe penalty = shares.map {
            unsafe RowPenalty(shares: $0.weights.pointer, l2: Float(problem.listShape.penalty), dither: dither)
        }
        self.dithers = dithers
        prefetched = CoreCache.isExceeded(byParameters: d + (optimizer?.state.count ?? 0)) ? stepped : nil
        stateFloats = (optimizer?.state.count ?? 0) / max(1, d)
        unsafe state = optimizer.map { unsafe UnsafeRawPointer($0.state.pointer) }
        mostRunsPerRow = stepped?.mostRunsPerRow ?? 0
    }

    /// Whether `finish` reads the model, too.
    var finishesAtModel: Bool { unsafe penalty != nil && optimizer != nil }

    /// Prefetches the parameters of rows that will be read soon. A prefetch is no read, so it needs no lock. Their
    /// state follows during the next `convert`, because a core can wait for only a dozen cache lines at a time.
    @inline(__always) func prefetch(_ rows: UnsafeBufferPointer<Int>, in model: UnsafeRawPointer) {
        if let prefetched { unsafe prefetch(rows, of: prefetched, in: model) }
    }

    private func prefetch(
        _ rows: UnsafeBufferPointer<Int>, of problem: any SparseRowProblem, in model: UnsafeRawPointer
    ) {
        for i in 0..<rows.count {
            let runs = unsafe expected.reset(to: mostRunsPerRow)
            expected.count = unsafe problem.findParameters(of: rows[i], runs)
            for k in 0..<expected.count { unsafe runs[k].prefetch(in: model) }
        }
        // A minibatch is long enough to prefetch its own state.
        if rows.count != 1 { expected.count = 0 }
    }

    /// Reads the model `scale` times `x` for a gradient that has begun.
    @inline(__always) func read(_ gradient: SparseGradient, at x: ParameterPointer, times scale: Float = 1) {
        unsafe model = x
        unsafe pass.read(gradient, at: x, times: scale)
    }

    /// Completes and clips the gradient that was read last. If it is not finite, makes it 0 and returns false.
    func finish(_ gradient: SparseGradient) -> Bool {
        guard pass.finish(gradient) else {
            gradient.clear()
            return false
        }
        let rows = gradient.rows.count
        // Clipping needs the norm, and so each parameter once. The implicit step of a penalty needs the rows.
        if unsafe makesRuns || (clipNorm != nil && rows > 1) || (rows > RunPlan.mostUnmergedRows && penalty == nil) {
            merge(gradient)
        }
        if let clipNorm { gradient.clip(to: clipNorm) }
        if makesRuns { gradient.applyDivisor() }
        return true
    }

    /// Leaves only runs, in which each parameter occurs once.
    func merge(_ gradient: SparseGradient) {
        unsafe merger.merge(gradient, penalty: finishesAtModel ? (penalty!, model!) : nil)
    }

    /// Lets the optimizer, if there is one, replace the gradient by the direction of its step.
    @inline(__always) func convert(_ gradient: SparseGradient) {
        guard let optimizer else { return }
        var runs = unsafe gradient.optimizerRuns
        if expected.count > 0 {
            unsafe runs.later = expected.elements
        } else if prefetched != nil {
            for i in unsafe 0..<min(runs.runs.count, GradientRuns.prefetchDistance) {
                unsafe runs.runs[i].prefetch(in: state!, floatsEach: stateFloats)
            }
            unsafe runs.lookAhead()
        }
        unsafe optimizer.convert(runs)
    }

    /// Makes a step on x along a finished gradient.
    func descend(_ x: Vector, along gradient: SparseGradient, _ stepSize: Float) {
        convert(gradient)
        unsafe gradient.descend(atomics(x.floats.baseAddress!), stepSize, penalty: penalty)
    }

    /// Makes a plain step on one of several chunks of the model. x has the parameters in `range`.
    func descend(_ x: Vector, chunk: Int, in range: Range<Int>, along gradient: SparseGradient, _ stepSize: Float) {
        guard let floats = unsafe x.floats.baseAddress else { return }
        // Two threads may change two chunks at the same time.
        var ofChunk = unsafe penalty
        unsafe ofChunk?.dither += chunk
        unsafe gradient.descend(atomics(floats - range.lowerBound), stepSize, in: range, penalty: ofChunk)
    }

    /// Computes the gradient of the next rows of `sampler` at x, and returns whether it is finite.
    func compute(_ gradient: SparseGradient, of sampler: RowSampler, at x: Vector) -> Bool {
        gradient.begin(withNextRowsOf: sampler)
        unsafe read(gradient, at: atomics(x.floats.baseAddress!))
        return finish(gradient)
    }
}

extension SparseGradient {
    @inline(__always) func begin(withNextRowsOf sampler: RowSampler) {
        let count = sampler.batchSize
        unsafe sampler.advance(into: begin(rows: count, divisor: Self.divisor(rows: count, weight: sampler.weight)))
    }

    /// The number of parameters that the rows touch. A feature counts once for each row that has it.
    func parameterCount(_ shape: GradientListShape) -> Int {
        let entries = unsafe data == nil ? rows.count &* Int(shape.entriesPerRow) : nonzeroCount
        return entries &* width &+ shape.denseCount
    }
}
