// dc-asgd: asynchronous SGD that corrects gradients for their delay (Zheng et al. 2017). Every worker runs this code.

internal import Kernels
package import Messaging
package import Platform
internal import SwitchModel

/// ASGD that corrects each gradient for its delay: it steps along g + lambda g g (x_now - x_read), element by element.
/// This estimates the gradient at the current model, with g g in place of the second derivative.
///
/// With `adaptive=yes`, lambda is divided in each element by sqrt(m + 1e-7), where m is a moving mean of g g (decay
/// 0.95) that the server keeps. Workers send only g: the server remembers which model each worker has read. All of m
/// decays in each step, so this form cannot take sparse steps.
///
/// The correction undoes a share gamma lambda g g of the changes that other workers made since the read. With a large
/// gradient, this share could exceed 1, and a single row could make the run diverge. So the share is limited to
/// 1 / (1 + tau), unless `limit=no` selects the paper's rule.
package struct DelayCompensatedASGD: GradientServerAlgorithm, StatefulAlgorithm {
    package static let facts = AlgorithmFacts.server(
        name: "dc-asgd", summary: "asgd that corrects each gradient for its delay",
        section: "4; Zheng et al. 2017", theorem: .asynchrony,
        settings: [
            SettingFacts("lambda", default: "2", "strength of the correction"),
            SettingFacts(
                "limit", default: "yes", "with `no`, the factor is lambda g g without the min, as in the paper"),
            SettingFacts("adaptive", default: "no", "with `yes`, lambda is divided by the root mean square of g"),
            DelayedStep.setting,
        ], options: Set<AlgorithmOption>.optimizer.union([.recordOrder])
    ).with(
        rule: "g = g(x_read); x -= gamma (g + min(lambda g g, 1 / (gamma (1 + tau))) (x - x_read)), element by element"
    )
    .with(safeguards: "With `adaptive=yes`, 1e-7 is added to the mean square of g.")

    // The first case is the default.
    private enum Adaptive: String, CaseIterable { case no, yes }
    private enum Limit: String, CaseIterable { case yes, no }

    private let lambda: Float
    private let limitsCorrection: Bool
    private let isAdaptive: Bool
    /// The factor on the step size that depends on tau.
    let delayed: DelayedStep
    let optimizer: ServerOptimizer
    /// Scratch vectors for a run with an optimizer: the corrected gradient, and x_read - x_now. Only the thread that
    /// holds the lock uses them.
    private let corrected, lag: Vector
    package let plan: RunPlan

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        lambda = try settings.positiveFloat("lambda") ?? 2
        limitsCorrection = try settings.choice("limit", Limit.self) == .yes
        isAdaptive = try settings.choice("adaptive", Adaptive.self) == .yes
        delayed = try DelayedStep(&settings, workers: run.workers)
        optimizer = try ServerOptimizer(for: run)
        let count = optimizer.hasNoOptimizer ? 0 : run.problem.parameterCount
        corrected = try Vector(count: count)
        lag = try Vector(count: count)
        plan = run
    }

    package var exchange: ExchangeShape { shape(.asgd) }
    /// The size of the server's extra state: the moving mean of g g, if the correction is adaptive.
    package var serverStateCount: Int { isAdaptive ? plan.problem.parameterCount : 0 }
    /// Gradients are stored sparsely where the run allows it. The adaptive form always needs dense vectors.
    var sparseRows: (any SparseRowProblem)? { isAdaptive ? nil : plan.steppedRows(spreadsPenalty: false) }
    var needsReadModel: Bool { true }
    var needsRuns: Bool { true }

    package func makeState(for worker: RankWorker) throws(InputError) -> OutgoingGradients {
        try makeGradients(for: worker)
    }

    package func run(_ worker: RankWorker, _ gradients: inout OutgoingGradients, over communicator: Communicator) throws
    {
        let server = try connect(worker, gradients, over: communicator)
        while try worker.nextStep() != nil {
            try server.pull()
            try server.computeGradient()
            try server.push()
        }
    }

    /// Applies the dense gradient `g`, which a worker computed at the model `read`, to the current model `x`.
    func apply(_ g: Vector, of read: Vector, to x: Vector, serverState: Vector, _ update: ServerUpdate) {
        let size = delayed.size(update.stepSize, tau: update.tau)
        let limit = largestFactor(size, tau: update.tau)
        if optimizer.hasNoOptimizer {
            return descend(x, along: g, from: read, meanSquare: serverState, size, limit: limit)
        }
        // An optimizer needs the corrected gradient itself, but the kernel only makes whole steps:
        //     x -= size (g + factor (x - read)).
        // With x = 0, read = x_read - x_now and size = -1, it leaves g + factor (x_now - x_read) in `corrected`.
        lag.copy(from: read)
        lag.add(-1, times: x)
        corrected.fill(with: 0)
        descend(corrected, along: g, from: lag, meanSquare: serverState, -1, limit: limit)
        optimizer.descend(x, along: corrected, size)
    }

    /// Corrects a sparse gradient in place, and then takes the usual step.
    func apply(
        _ g: SparseGradient, of step: SparseServerStep, to x: Vector, serverState: Vector, _ update: ServerUpdate
    ) {
        let size = delayed.size(update.stepSize, tau: update.tau)
        let limit = largestFactor(size, tau: update.tau)
        let now = unsafe x.floats.baseAddress!
        let read = unsafe step.copy!.floats
        unsafe g.forEachRun { run, g in
            for k in 0..<run.count {
                let factor = unsafe min(lambda * g[k] * g[k], limit)
                unsafe g[k].addProduct(factor, now[run.first &+ k] - read[run.first &+ k])
            }
        }
        step.stepper.descend(x, along: g, size)
    }

    /// The limit of lambda g g, the factor on x_now - x_read.
    private func largestFactor(_ stepSize: Float, tau: UInt64) -> Float {
        limitsCorrection ? 1 / (stepSize * Float(1 + tau)) : .infinity
    }

    /// x -= size (g + factor (x - read)), where factor = min(lambda g g, limit). The adaptive form rescales lambda.
    private func descend(
        _ x: Vector, along g: Vector, from read: Vector, meanSquare: Vector, _ size: Float, limit: Float
    ) {
        if isAdaptive {
            x.descend(size, along: g, from: read, lambda: lambda, meanSquare: meanSquare, decay: 0.95, limit: limit)
        } else {
            x.descend(size, along: g, from: read, lambda: lambda, limit: limit)
        }
    }
}

extension DelayCompensatedASGD: TwinnedByRanks {}
