// Reads the settings of the step that follows a round of local steps.

internal import Measurement
public import Platform

/// The outer step after a round of local steps: an optimizer and its step size eta, which move the model along the
/// workers' mean change.
///
/// See Reddi et al. 2021.
public struct OuterStep: Sendable {
    /// The settings of every outer step.
    public static let settings = [
        SettingFacts("outer", default: nil, "the optimizer of the outer step, such as `nesterov:momentum=0.8`"),
        SettingFacts("outer-step", default: nil, "eta, its step size. Default: 0.01 with `adam`, 1 with `sgd`"),
    ]

    /// An algorithm's default outer step, and its own names for the settings.
    struct Defaults {
        var optimizer = "sgd"
        /// The default outer step size eta, for the optimizers `momentum` and `nesterov`.
        var size: Float = 1
        /// The default mu of those optimizers; nil keeps their own default.
        var momentum: String?
        /// Overrides for the defaults of Adam's settings.
        var adam: [String: String] = [:]
        /// The algorithm's aliases for the settings `outer` and `outer-step`, and for the optimizer's `momentum` or
        /// `beta1`.
        var names: (optimizer: String?, size: String?, momentum: String?) = (nil, nil, nil)
        /// Settings of the optimizer that can also be given directly as settings of the algorithm.
        var forwarded: [String] = []

        /// The algorithm's settings that stand for settings of this optimizer.
        fileprivate func aliases(for facts: OptimizerFacts) -> [(alias: String, optimizerKey: String)] {
            let ownNames = forwarded.map { (alias: $0, optimizerKey: $0) }
            guard let alias = names.momentum else { return ownNames }
            return [(alias: alias, optimizerKey: facts.hasSetting("beta1") ? "beta1" : "momentum")] + ownNames
        }
    }

    /// The outer step size eta.
    let size: Float
    private let optimizer: OptimizerConfiguration
    /// The name of the setting by which the user raised eta above its default; nil if eta was not raised.
    private let raisedBy: String?

    /// Reads `settings`. Default: the plain average, which is `sgd` with eta = 1.
    public init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        try self.init(&settings, Defaults(), for: run)
    }

    /// Reads the settings, with an algorithm's own defaults. Asynchronous algorithms pass `damping`. The default eta is
    /// then multiplied by `damping` and by 1 - momentum.
    init(_ settings: inout NamedSettings, _ defaults: Defaults, damping: Float? = nil, for run: RunPlan)
        throws(InputError)
    {
        optimizer = try Self.optimizer(&settings, defaults, of: run.options.optimizerKinds)
        let momentum = optimizer.value(of: "momentum").flatMap { Float($0) } ?? 0
        var defaultSize: Float =
            if optimizer.facts.isAdaptive { 0.01 } else if optimizer.facts.isPlainStep { 1 } else { defaults.size }
        if let damping { defaultSize = defaultSize * (1 - momentum) * damping }
        if let own = optimizer.facts.ownStepSize { defaultSize = Float(own) }
        let key = try settings.name(of: "outer-step", or: defaults.names.size)
        size = try settings.positiveFloat(key) ?? defaultSize
        raisedBy = size > defaultSize ? key : nil
    }

    /// Reads the outer optimizer, and moves the algorithm's aliases and defaults into its settings.
    private static func optimizer(_ settings: inout NamedSettings, _ defaults: Defaults, of kinds: [OptimizerKind])
        throws(InputError) -> OptimizerConfiguration
    {
        let key = try settings.name(of: "outer", or: defaults.names.optimizer)
        let tree = settings.value(key)?.tree ?? SettingTree(defaults.optimizer)
        var optimizer = try OptimizerConfiguration(tree, option: settings.place, of: kinds)
        let facts = optimizer.facts
        // A bare `sgd` means the plain step, so it accepts no further settings.
        let isBareSGD = facts.isPlainStep && tree.entries.isEmpty
        for (alias, optimizerKey) in defaults.aliases(for: facts) {
            if alias != optimizerKey {
                // Check the value under its alias first, so that an error shows the name that the user typed.
                var copy = settings
                _ = optimizerKey == "momentum" ? try copy.momentum(alias) : try copy.share(alias)
            }
            guard let value = settings.take(alias) else { continue }
            guard facts.hasSetting(optimizerKey), !isBareSGD else {
                let suitable = optimizers(among: kinds, accepting: optimizerKey)
                throw InputError(
                    at: settings.place, found: "\(alias) with \(key)=\(facts.name)",
                    expected: suitable.map { "\(key)=\($0.name)" }.joined(separator: " or "))
            }
            optimizer = try optimizer.adding(optimizerKey, value)
        }
        let isAdam = facts.hasSetting(AdamMoments.biasCorrection.key)
        for (adamKey, value) in defaults.adam where isAdam { optimizer = optimizer.withDefault(adamKey, value) }
        if let mu = defaults.momentum, !facts.isPlainStep { optimizer = optimizer.withDefault("momentum", mu) }
        return optimizer
    }

    /// The optimizers other than `sgd` that have the setting `key`. `beta1` counts as `momentum`.
    private static func optimizers(among kinds: [OptimizerKind], accepting key: String) -> [OptimizerFacts] {
        kinds.map(\.facts).filter { facts in
            let hasKey = facts.hasSetting(key) || (key == "momentum" && facts.hasSetting("beta1"))
            return hasKey && !facts.isPlainStep
        }
    }

    /// Whether the optimizer is adaptive like Adam, so that its steps do not grow with the change.
    var isAdaptive: Bool { optimizer.facts.isAdaptive }

    /// Whether the step adds eta times the mean change, and nothing else.
    var isPlain: Bool { optimizer == .sgd }

    /// Creates the optimizer for a range of the model's parameters.
    func makeOptimizer(for parameters: Range<Int>) throws(InputError) -> any OuterOptimizer {
        try optimizer.makeOuterOptimizer(OptimizerSetup(parameters: parameters))
    }

    /// The record's entry for the server's step size eta. Tables print `text` for it.
    func figures(text: FigureText? = nil) -> [AlgorithmFigure] {
        // Convert through the decimal text, so that the Float 0.01 becomes the Double 0.01.
        let value = Double("\(size)") ?? Double(size)
        return [AlgorithmFigure("serverStep", value, text: text, advice: raisedBy.map { "try a smaller \($0)" })]
    }
}

extension NamedSettings {
    /// Returns the name under which the user gave a setting: `key` or its alias `other`. Returns `key` if the setting
    /// is absent. Throws if both names are given.
    fileprivate mutating func name(of key: String, or other: String?) throws(InputError) -> String {
        var copy = self
        guard let other, copy.take(other) != nil else { return key }
        guard take(key) == nil else {
            throw InputError(at: place, found: "\(key) and \(other)", expected: "only one of them")
        }
        return other
    }
}
