// Reads and changes only those parameters of a server's model that a worker's rows touch. The worker's thread uses this
// code, but on the wall clock another rank's thread may run `apply`.

internal import Kernels
internal import Messaging
internal import Platform

/// A worker's `SparseGradient`s: those in flight, and the next one.
@safe final class SparseServerStep: ServerStep {
    let stepper: SparseStepper
    /// The model as it was read. Nil if the first stage of the pass reads the server's own vector, which needs no copy.
    let copy: PartialCopy?
    private let algorithm: any GradientServerAlgorithm
    private let shape: GradientListShape
    private let chunks: [Range<Int>]
    private let sampler: RowSampler
    private let divisor: Float
    /// A ring, in which gradient n has the place n modulo its length, a power of two.
    private let gradients: [SparseGradient]
    private var computed = 0
    /// The gradient with the number `computed`, and whether its rows are chosen.
    private unowned(unsafe) var next: SparseGradient
    private var hasRows = false
    /// Whether the next rows are chosen early, because a push reads the model for them.
    private let readsAhead: Bool
    /// Whether a message has only the floats of its rows. A modelled clock charges for whole vectors.
    private let sendsRows: Bool
    /// The server's vector, if the model has one chunk. The address is only used to prefetch.
    private var model: UnsafeRawPointer?

    init(_ algorithm: any GradientServerAlgorithm, _ problem: any SparseRowProblem, _ worker: RankWorker)
        throws(InputError)
    {
        let plan = algorithm.plan
        self.algorithm = algorithm
        shape = problem.listShape
        sampler = worker.sampler
        divisor = SparseGradient.divisor(rows: sampler.batchSize, weight: sampler.weight)
        chunks = worker.chunks.map(\.range)
        let needsCopy =
            chunks.count > 1 || algorithm.needsReadModel || plan.options.attached.gradientProbe != nil
            // A trace times the whole pass, and an optimizer's share of the penalty needs the model after the read.
            || plan.options.keepsComputeTrace || (!problem.hasSparseGradients && !algorithm.optimizer.hasNoOptimizer)
        copy = needsCopy ? try PartialCopy(problem) : nil
        stepper = try SparseStepper(
            problem, for: plan, rank: worker.rank, access: needsCopy ? .own : .locked,
            optimizer: algorithm.optimizer.sparse, makesRuns: algorithm.needsRuns, chunks: chunks.count)
        let ringBits = Int.bitWidth - algorithm.layout.pipelined.leadingZeroBitCount
        gradients = (0..<1 << ringBits).map { _ in problem.makeGradient() }
        unsafe next = gradients[0]
        readsAhead = plan.readsWhilePushing
        sendsRows = plan.hasLockedWindows
        try MemoryCount.add(plan.usualGradientBytes(of: problem), times: gradients.count)
    }

    @inline(__always) private func gradient(_ number: Int) -> SparseGradient {
        gradients[number & (gradients.count &- 1)]
    }

    func prepareRead() {
        if hasRows { return }
        hasRows = true
        unsafe sampler.advance(into: next.begin(rows: sampler.batchSize, divisor: divisor))
        unsafe copy?.choose(next.rows.elements)
        if let model = unsafe model { unsafe stepper.prefetch(next.rows.elements, in: model) }
    }

    func floatsToRead(in range: Range<Int>) -> Int? {
        guard sendsRows else { return nil }
        guard chunks.count > 1 else { return unsafe next.parameterCount(shape) }
        return copy?.count(in: chunks[range.lowerBound].lowerBound..<chunks[range.upperBound - 1].upperBound)
    }

    func read(_ x: Vector, chunk: Int) {
        // An empty chunk has no address.
        guard let floats = unsafe x.floats.baseAddress else { return }
        if readsAhead && chunks.count == 1 { unsafe model = UnsafeRawPointer(floats) }
        if let copy { return unsafe copy.copy(from: atomics(floats - chunks[chunk].lowerBound), in: chunks[chunk]) }
        // A gradient is read again if an update has come between.
        unsafe next.clear()
        unsafe stepper.read(next, at: atomics(floats))
    }

    func computeGradient(_ worker: RankWorker) throws {
        let current = unsafe next
        computed &+= 1
        unsafe next = gradient(computed)
        hasRows = false
        // The parameters of the next rows arrive from memory while this gradient is computed.
        if readsAhead { prepareRead() }
        // In shared memory, nothing is charged, and a run that keeps a trace has a copy.
        if sendsRows && copy == nil { return worker.note(finite: stepper.finish(current)) }
        try worker.computeTimed {
            if let copy { unsafe stepper.read(current, at: atomics(copy.floats)) }
            return stepper.finish(current)
        }
    }

    func apply(_ number: Int, to x: Vector, serverState: Vector, _ update: ServerUpdate) {
        algorithm.apply(gradient(number), of: self, to: x, serverState: serverState, update)
    }

    /// Makes the run's usual step on one chunk of the model.
    @inline(__always) func descend(_ x: Vector, chunk: Int, along gradient: SparseGradient, _ stepSize: Float) {
        if chunks.count == 1 { return stepper.descend(x, along: gradient, stepSize) }
        stepper.descend(x, chunk: chunk, in: chunks[chunk], along: gradient, stepSize)
    }

    func compareGradients(of worker: RankWorker, at x: Vector, _ probe: GradientProbe) {
        unsafe probe.compare(gradient(computed - 1).rows.elements, read: copy!.floats, write: x.floats.baseAddress!)
    }
}
