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
        /// The default outer step size eta, for the optimizers `momentum` and `nesterov`. The property `momentum` below
        /// overrides their default mu.
        var size: Float = 1
        var momentum: String?
        /// Overrides for the defaults of Adam's settings.
        var adam: [String: String] = [:]
        /// The algorithm's aliases for the settings `outer` and `outer-step`, and for the optimizer's `momentum` or
        /// `beta1`.
        var names: (optimizer: String?, size: String?, momentum: String?) = (nil, nil, nil)
        /// Settings of the optimizer that can also be given directly as settings of the algorithm.
        var forwarded: [String] = []
    }

    /// The outer step size eta.
    let size: Float
    private let optimizer: OptimizerConfiguration
    /// The name of the setting by which the user raised eta above its default; nil if eta was not raised.
    private let enlargedBy: String?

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
        enlargedBy = size > defaultSize ? key : nil
    }

    /// Reads the outer optimizer, and moves the algorithm's aliases and defaults into its settings.
    private static func optimizer(_ settings: inout NamedSettings, _ defaults: Defaults, of kinds: [OptimizerKind])
        throws(InputError) -> OptimizerConfiguration
    {
        let key = try settings.name(of: "outer", or: defaults.names.optimizer)
        let tree = settings.value(key)?.tree ?? SettingTree(defaults.optimizer)
        var optimizer = try OptimizerConfiguration(tree, option: settings.place, of: kinds)
        let facts = optimizer.facts
        var names: [(alias: String, optimizerKey: String)] = []
        if let name = defaults.names.momentum { names.append((name, facts.hasSetting("beta1") ? "beta1" : "momentum")) }
        names += defaults.forwarded.map { ($0, $0) }
        for (alias, optimizerKey) in names {
            if alias != optimizerKey {
                // Check the value under its alias first, so that an error shows the name that the user typed.
                var copy = settings
                _ = optimizerKey == "momentum" ? try copy.momentum(alias) : try copy.share(alias)
            }
            guard let value = settings.take(alias) else { continue }
            // A bare `sgd` means the plain step, so it accepts no further settings.
            guard facts.hasSetting(optimizerKey), !(facts.isPlainStep && tree.entries.isEmpty) else {
                let others = kinds.map(\.facts).filter {
                    !$0.isPlainStep
                        && ($0.hasSetting(optimizerKey) || (optimizerKey == "momentum" && $0.hasSetting("beta1")))
                }
                throw InputError(
                    at: settings.place, found: "\(alias) with \(key)=\(facts.name)",
                    expected: others.map { "\(key)=\($0.name)" }.joined(separator: " or "))
            }
            optimizer = try optimizer.adding(optimizerKey, value)
        }
        if facts.hasSetting(AdamMoments.biasCorrection.key) {
            for (key, value) in defaults.adam { optimizer = optimizer.withDefault(key, value) }
        }
        if let mu = defaults.momentum, !facts.isPlainStep { optimizer = optimizer.withDefault("momentum", mu) }
        return optimizer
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
        return [AlgorithmFigure("serverStep", value, text: text, advice: enlargedBy.map { "try a smaller \($0)" })]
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
