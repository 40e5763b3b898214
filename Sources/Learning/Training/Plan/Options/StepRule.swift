// Defines how workers and servers step along gradients.

internal import Measurement
package import Platform

/// How a worker, or the server of an asynchronous algorithm, steps along a gradient.
public struct StepRule: Sendable {
    /// The rule that turns gradients into steps. Default: plain SGD.
    public var optimizer = OptimizerConfiguration.sgd
    /// The momentum coefficient mu, between -1 and 1, for heavy-ball or Nesterov momentum. A value other than 0
    /// requires an optimizer that has the setting `momentum`.
    public var momentum = 0.0
    /// Whether `momentum` is Nesterov's instead of the heavy ball's. Default: false.
    public var isNesterov = false
    /// The weight decay, which must be at least 0. This multiple of x is added to the gradient, for intercepts and
    /// biases, too. `adamw` differs: it subtracts gamma * weightDecay * x directly from x.
    public var weightDecay = 0.0
    /// The largest norm of a worker's minibatch gradient; longer gradients are scaled down to it. Nil for no clipping.
    public var clipNorm: Double?
    /// For a network on sparse rows: the factor on the gradient of its dense part, which is all but the first layer's
    /// weights. With plain SGD, that is its step size over the first layer's. Nil for 1.
    public var denseShare: Double?
    /// The length of the warm-up in epochs, at least 0. During the warm-up, the step size grows linearly from 0 to its
    /// scheduled value.
    public var warmUpEpochs = 0.0
    /// The length of the warm-up in the unit of `TrainingOptions.steps`. If it is set, `warmUpEpochs` must be 0.
    public var warmUpSteps = 0

    /// Creates the rule of plain SGD, without momentum, weight decay or clipping.
    public init() {}

    /// Whether a step is plain SGD: x -= gamma g.
    public var isPlain: Bool { !needsOptimizer && clipNorm == nil && warmUpEpochs == 0 && warmUpSteps == 0 }

    /// Whether a step differs from x -= gamma g.
    var needsOptimizer: Bool { optimizer != .sgd || momentum != 0 || weightDecay != 0 }

    /// Whether there is an optimizer, and its steps cost only the nonzeros of their gradients.
    var hasSparseOptimizer: Bool { optimizer.skipsZeros && appliedWeightDecay == 0 }

    /// The variant of this optimizer that would make sparse steps, as `--optimizer` names it; nil if there is none.
    var lazyOptimizer: String? {
        guard !optimizer.skipsZeros, appliedWeightDecay == 0 else { return nil }
        if optimizer.facts.canBeLazy { return "\(optimizer.facts.name):lazy=yes" }
        return optimizer.facts.isPlainStep && appliedMomentum.mu != 0 ? "momentum:lazy=yes" : nil
    }

    /// The weight decay that the optimizer applies: its own, otherwise `weightDecay`.
    var appliedWeightDecay: Double { optimizer.weightDecay ?? weightDecay }

    /// The momentum that the optimizer applies, or 0.
    var appliedMomentum: (mu: Double, isNesterov: Bool) {
        let configured = momentum != 0 ? optimizer.withDefault("momentum", "\(momentum)") : optimizer
        let mu = configured.value(of: "momentum").flatMap { Double($0) } ?? 0
        return (mu, isNesterov || optimizer.facts.isNesterov)
    }

    /// Sets the optimizer and the momentum that a user has asked for. Nil stands for the default.
    package mutating func set(
        optimizer text: String?, of kinds: [OptimizerKind] = OptimizerKind.builtIn, momentum given: Double?
    ) throws(InputError) {
        optimizer = if let text { try OptimizerConfiguration(parsing: text, of: kinds) } else { .sgd }
        momentum = given ?? 0
        if momentum == 0 { optimizer = optimizer.normalised }
        // Set an explicit 0 in the optimizer, because `momentum == 0` means that the optimizer's default applies.
        if given == 0 && optimizer != .sgd { optimizer = optimizer.withDefault("momentum", "0") }
    }

    /// The optimizer for these parameters of the model.
    func makeOptimizer(for parameters: Range<Int>, keepsRoundingErrors: Bool = false, isInPlace: Bool = false)
        throws(InputError)
        -> any Optimizer
    {
        // Rounding to a float must not make the momentum 1 or -1.
        let mu = min(max(Float(momentum), Float(-1).nextUp), Float(1).nextDown)
        let configured = momentum != 0 ? optimizer.withDefault("momentum", "\(mu)") : optimizer
        return try configured.makeOptimizer(
            OptimizerSetup(
                parameters: parameters, weightDecay: Float(weightDecay), isNesterov: isNesterov,
                keepsRoundingErrors: keepsRoundingErrors, isInPlace: isInPlace))
    }

    /// The optimizer for the sparse steps on a whole model; nil unless `hasSparseOptimizer`.
    func makeSparseOptimizer(parameters: Int) throws(InputError) -> CoordinateOptimizer? {
        hasSparseOptimizer ? try makeOptimizer(for: 0..<parameters) as? CoordinateOptimizer : nil
    }

    /// The record's entries for an optimizer other than `sgd`, a dense share, and a warm-up in steps.
    func figures(of algorithm: AlgorithmFacts) -> [AlgorithmFigure] {
        var figures: [AlgorithmFigure] = []
        if optimizer != .sgd && algorithm.canUse(.optimizer) {
            let remark = appliedWeightDecay > 0 ? optimizer.facts.remarkOnWeightDecay : nil
            figures.append(AlgorithmFigure("optimizer", optimizer.description, text: remark, isRemark: true))
        }
        if let denseShare { figures.append(AlgorithmFigure("denseShare", denseShare)) }
        if warmUpSteps > 0 { figures.append(AlgorithmFigure("warmUpSteps", warmUpSteps)) }
        return figures
    }
}

extension TrainingOptions {
    /// The optimizer whose state the steps depend on, as `--optimizer` names it; nil for plain SGD.
    package var optimizerWithState: String? {
        // An algorithm that has all of Adam's settings runs Adam itself.
        let hasOwnAdam = AdamMoments.Settings.facts.allSatisfy { algorithm.facts.hasSetting($0.key) }
        if hasOwnAdam { return AdamMoments.adam.facts.name }
        if stepRule.optimizer != .sgd { return stepRule.optimizer.description }
        guard stepRule.momentum != 0 else { return nil }
        let kind = stepRule.isNesterov ? MomentumSGD.nesterov : MomentumSGD.heavyBall
        return OptimizerConfiguration(kind).withDefault("momentum", "\(stepRule.momentum)").description
    }
}

extension OptimizerFacts {
    /// A remark for adaptive optimizers that treat weight decay as an L2 term, which they then rescale; nil for all
    /// others.
    var remarkOnWeightDecay: FigureText? {
        isAdaptive && !decouplesWeightDecay
            ? "weight decay with \(name) is an L2 term of the gradient; the optimizer adamw decouples it" : nil
    }
}

// MARK: Declared settings

extension StepRule {
    static let declared: [DeclaredSetting] = [
        // An algorithm that supports Nesterov momentum uses the run's optimizer, so it supports any optimizer.
        DeclaredSetting(.optimizer, .updates, text: \.stepRule.canonicalOptimizer)
            .limited(to: [.nesterov], isForAll: true),
        DeclaredSetting(.momentum, .updates, off: 0, number: \.stepRule.momentum),
        DeclaredSetting(.nesterov, .updates, flag: \.stepRule.isNesterov),
        DeclaredSetting(.weightDecay, .updates, off: 0, number: \.stepRule.weightDecay),
        DeclaredSetting(.clipGradient, .updates, number: \.stepRule.clipNorm),
        DeclaredSetting(.denseShare, .updates, off: 1, number: \.stepRule.denseShare),
        DeclaredSetting(.warmUp, .course, off: 0, number: \.stepRule.warmUpEpochs),
        DeclaredSetting(.warmUpSteps, .course, off: 0, count: \.stepRule.warmUpSteps)
            .limited(to: [.warmUp], isForAll: true),
    ]

    /// Nil for plain SGD.
    private var canonicalOptimizer: String? {
        // `--momentum` overrides a default of the optimizer. If it is given, the identity therefore keeps even those
        // optimizer settings that equal their defaults.
        let text = optimizer.tree.identity { _ in momentum == 0 ? optimizer.facts.settings : [] }.description
        return text == OptimizerConfiguration.sgd.description ? nil : text
    }
}
