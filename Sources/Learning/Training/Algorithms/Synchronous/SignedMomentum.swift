// signed-momentum: steps along the sign of the momentum (Signum, Bernstein et al. 2018). The thread of each rank runs
// it, or one worker's thread on the shared model.

internal import DataRows
internal import Kernels
package import Measurement
package import Messaging
package import Platform

/// SGD along the sign of the momentum: m = beta m + (1 - beta) g, then x -= gamma sign(m), with sign(0) = 0.
///
/// g is the mean of the workers' minibatch gradients, penalty included. A single worker on sparse rows updates the
/// shared model in place, unless the clock or an option requires messages. Both forms use the same rows and the same
/// update, which visits all d parameters.
package struct SignedMomentum: SharedAlgorithm, StatefulAlgorithm {
    package static let facts = AlgorithmFacts(
        name: "signed-momentum", summary: "data-parallel SGD along the sign of the momentum",
        section: "Bernstein et al. 2018",
        settings: [SettingFacts("beta", default: "0.9", "how much of the momentum a step keeps, from 0 to below 1")],
        options: [.batchSize, .partition, .clipGradient, .warmUp, .collective, .clock],
        // The step size `auto` would be far too large here, because every parameter moves by gamma, however small its
        // gradient is.
        stepSize: StepSize(0.003, power: .inverse, growth: 0.01)
    ).averaging(.gradients).with(rule: "m = beta m + (1 - beta) (1/N) sum_n g_n(x); x -= gamma sign(m)")
        .with(safeguards: Safeguard.feedbackIfBiased, Safeguard.shrunkVectors)

    private let beta: Float
    private let reducer: any Reducer
    /// The number of terms in the reducer's result: N for a sum, 1 for a mean.
    private let terms: Int
    private let plan: RunPlan

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        beta = try settings.share("beta") ?? 0.9
        reducer = try run.reducer()
        terms = reducer.terms
        plan = run
    }

    /// Updates the momentum and x with the sum of the workers' gradients. x has as many floats as the vectors.
    fileprivate func update(_ x: UnsafeMutablePointer<Float>, momentum: Vector, sum: Vector, stepSize: Float) {
        let m = unsafe momentum.floats
        let g = unsafe sum.floats
        let beta = self.beta
        let gradientFactor = (1 - self.beta) / Float(terms)
        for j in 0..<momentum.count {
            let next: Float = unsafe beta * m[j] + gradientFactor * g[j]
            // Flush a subnormal momentum to 0. Rounding would stop its decay, and its parameter would then move
            // indefinitely.
            let flushed: Float = abs(next) < Float.leastNormalMagnitude ? 0 : next
            let sign: Float = flushed > 0 ? 1 : (flushed < 0 ? -1 : 0)
            // Taking the sign would hide an overflow. Write NaN instead, so that the run ends as diverged.
            let change: Float = flushed.isFinite ? stepSize * sign : Float.nan
            unsafe m[j] = flushed
            unsafe x[j] -= change
        }
    }

    /// The share of the parameters whose momentum is not 0.
    fileprivate static func movingShare(_ momentum: Vector) -> Double {
        var moving = 0
        for j in 0..<momentum.count where momentum[j] != 0 { moving += 1 }
        return Double(moving) / Double(momentum.count)
    }

    package func figures(from shares: [Double]) -> [AlgorithmFigure] {
        shares.prefix(1).map {
            AlgorithmFigure("movingShare", $0, text: "the last step changed \(.share($0)) of the parameters")
        }
    }

    // MARK: By messages

    package func ranks(workers: Int) -> Int { reducer.ranks(workers: workers) }
    package var exchange: ExchangeShape { IterationStages.addTimes(of: plan, to: reducer.exchange) }

    package struct State {
        let mean: any Reduction
        let momentum: Vector
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        try State(mean: reducer.makeReduction(for: worker), momentum: worker.makeVector())
    }

    package func report(of state: State) -> Double? { Self.movingShare(state.momentum) }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let x = unsafe worker.x.floats.baseAddress!
        let stages = IterationStages(plan, worker, communicator)
        while let step = try worker.nextStep() {
            try state.mean.computeAndReduce(worker, step, stages, over: communicator)
            try stages.update { unsafe update(x, momentum: state.momentum, sum: worker.gradient, stepSize: step.size) }
        }
    }

    // MARK: In shared memory

    func makeTrainer(for run: InPlaceSetup) throws(InputError) -> any SharedTrainer { try SignedTrainer(self, run) }
}

/// The single worker on the shared model. It cannot use `RowStep`, which applies gradients without returning them.
private final class SignedTrainer: SharedTrainer, @unchecked Sendable {
    // Sendable: during a segment, only the worker's thread uses the state. The coordinator then reads only `counters`.

    private let algorithm: SignedMomentum
    private let run: InPlaceSetup
    private let sampler: RowSampler
    private let source: any MinibatchGradients
    private let gradient: Vector
    private let momentum: Vector
    private let stepsPerEpoch: Int
    private let counters = WorkerCounters(workers: 1)
    private var isFinite = true

    init(_ algorithm: SignedMomentum, _ run: InPlaceSetup) throws(InputError) {
        let options = run.plan.options
        self.algorithm = algorithm
        self.run = run
        sampler = try RowSampler(
            options.order, rowCount: run.problem.rowCount, rank: 0, workers: 1, seed: options.seed,
            batchSize: options.batchSize, name: run.problem.summary.train.name
        ).following(run.plan)
        source = try run.plan.makeGradients(batchSize: options.batchSize)
        gradient = try Vector(count: run.model.count)
        momentum = try Vector(count: run.model.count)
        stepsPerEpoch = run.plan.steps(of: algorithm).perEpoch
    }

    var mostSegments: Int { stepsPerEpoch }
    var updates: UInt64 { counters.total() }
    var rowsDone: UInt64 { updates * UInt64(run.plan.options.batchSize) }

    func train(
        _ segment: Segment, whileWaiting: () -> Void
    ) throws(InputError) -> (seconds: Double, isFinite: Bool) {
        let seconds = run.team.run(
            { rank in if rank == 0 { self.work(segment) } }, whileWaiting: whileWaiting, every: 0.1)
        return (seconds, isFinite)
    }

    private func work(_ segment: Segment) {
        // No other thread accesses the model during a segment, so plain floats suffice.
        let x = unsafe UnsafeMutableRawPointer(run.model.pointer).assumingMemoryBound(to: Float.self)
        // A segment is the training between two possible evaluations. The epoch's steps are divided evenly.
        let first = stepsPerEpoch * segment.index / segment.count
        let end = stepsPerEpoch * (segment.index + 1) / segment.count
        for _ in first..<end {
            isFinite = computeGradient()
            if !isFinite { return }
            let t = updates
            unsafe algorithm.update(x, momentum: momentum, sum: gradient, stepSize: segment.stepSize.value(t))
            counters.publish(t + 1, rank: 0)
            if segment.isOver { return }
        }
    }

    /// Computes the gradient of the next minibatch. Returns whether it is finite.
    private func computeGradient() -> Bool {
        sampler.advance()
        let chosen = sampler.chosen
        return run.model.withSpan { x in
            gradient.withMutableSpan { source.gradient(at: x, chosen: chosen.span, into: &$0) }
        }
    }

    func complete(_ result: inout RunnerResult, seconds: Double, status: RunStatus) {
        result.workers = 1
        result.placement.cpus = Array(result.placement.cpus.prefix(1))
        result.batchSize = run.plan.options.batchSize
        result.figures += algorithm.figures(from: [SignedMomentum.movingShare(momentum)])
    }
}
