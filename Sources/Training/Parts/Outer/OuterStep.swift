// Reads the settings of the step that follows a round of local steps. Any thread may use these plain values.

internal import Measurement
public import Platform

/// The optimizer and the step size eta with which a model follows the mean change of its workers (Reddi et al. 2021).
@_documentation(visibility: internal)
public struct OuterStep: Sendable {
    /// The settings of every outer step.
    public static let settings = [
        SettingFacts("outer", default: nil, "the optimizer of the outer step, such as `nesterov:momentum=0.8`"),
        SettingFacts("outer-step", default: nil, "eta, its step size. Default: 0.01 with `adam`, 1 with `sgd`"),
    ]

    /// An algorithm's default outer step, and its own names for the settings.
    struct Defaults {
        var optimizer = "sgd"
        /// eta of the optimizers with momentum, and their mu if it is not their own default.
        var size: Float = 1
        var momentum: String?
        /// The defaults of Adam's settings, if they are not its own.
        var adam: [String: String] = [:]
        /// The other names of `outer`, of `outer-step`, and of the optimizer's `momentum` or `beta1`.
        var names: (optimizer: String?, size: String?, momentum: String?) = (nil, nil, nil)
        /// Settings of the optimizer that the algorithm takes without the colon.
        var forwarded: [String] = []
    }

    /// The names that algorithms have for each of `settings`. Their defaults do not hold if that setting is given.
    static let otherNames = ["outer": ["server", "momentum", "beta", "step"], "outer-step": ["step", "alpha"]]

    /// The settings that name the optimizer.
    static let optimizerKeys = ["outer", "server"]

    /// eta.
    let size: Float
    private let optimizer: OptimizerConfiguration
    /// The name of the setting that has made eta larger than its default; nil if none has.
    private let enlargedBy: String?

    /// Reads `settings`. Default: the plain average, which is `sgd` with eta = 1.
    public init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        try self.init(&settings, Defaults(), for: run)
    }

    /// If changes are stale, the default eta is `damping` times the usual one, and momentum does not enlarge it.
    init(_ settings: inout NamedSettings, _ defaults: Defaults, damping: Float? = nil, for run: RunPlan)
        throws(InputError)
    {
        optimizer = try Self.optimizer(&settings, defaults, of: run.options.optimizerKinds)
        let momentum = optimizer.value(of: "momentum").flatMap { Float($0) } ?? 0
        var usual: Float = optimizer.facts.isAdaptive ? 0.01 : optimizer.facts.name == "sgd" ? 1 : defaults.size
        if let damping { usual = usual * (1 - momentum) * damping }
        if let own = optimizer.facts.ownStepSize { usual = Float(own) }
        let key = try settings.name(of: "outer-step", or: defaults.names.size)
        size = try settings.positiveFloat(key) ?? usual
        enlargedBy = size > usual ? key : nil
    }

    private static func optimizer(_ settings: inout NamedSettings, _ defaults: Defaults, of kinds: [OptimizerKind])
        throws(InputError) -> OptimizerConfiguration
    {
        let key = try settings.name(of: "outer", or: defaults.names.optimizer)
        let tree = settings.value(key)?.tree ?? SettingTree(defaults.optimizer)
        var optimizer = try OptimizerConfiguration(tree, option: settings.place, of: kinds)
        let facts = optimizer.facts
        var names: [(given: String, own: String)] = []
        if let name = defaults.names.momentum { names.append((name, facts.hasSetting("beta1") ? "beta1" : "momentum")) }
        names += defaults.forwarded.map { ($0, $0) }
        for (given, own) in names {
            if given != own {
                // An error names the setting as it was given.
                var copy = settings
                _ = own == "momentum" ? try copy.momentum(given) : try copy.share(given)
            }
            guard let value = settings.take(given) else { continue }
            // Without settings of its own, sgd means the plain step.
            guard facts.hasSetting(own), tree != SettingTree("sgd") else {
                let others = kinds.map(\.facts).filter {
                    $0.name != "sgd" && ($0.hasSetting(own) || own == "momentum" && $0.hasSetting("beta1"))
                }
                throw InputError(
                    at: settings.place, found: "\(given) with \(key)=\(facts.name)",
                    expected: others.map { "\(key)=\($0.name)" }.joined(separator: " or "))
            }
            optimizer = try optimizer.adding(own, value)
        }
        if facts.hasSetting(AdamMoments.biasCorrection.key) {
            for (key, value) in defaults.adam { optimizer = optimizer.withDefault(key, value) }
        }
        if let mu = defaults.momentum, facts.name != "sgd" { optimizer = optimizer.withDefault("momentum", mu) }
        return optimizer
    }

    /// Whether the steps do not grow with the change.
    var isAdaptive: Bool { optimizer.facts.isAdaptive }

    /// The state for these parameters of the model.
    func makeOptimizer(for parameters: Range<Int>) throws(InputError) -> any OuterOptimizer {
        try optimizer.makeOuterOptimizer(OptimizerSetup(parameters: parameters))
    }

    /// eta as the step size of a server in the record, with `text` for tables.
    func figures(text: FigureText? = nil) -> [AlgorithmFigure] {
        // By way of its decimal digits, 0.01 stays 0.01.
        let value = Double("\(size)") ?? Double(size)
        return [AlgorithmFigure("serverStep", value, text: text, advice: enlargedBy.map { "try a smaller \($0)" })]
    }
}

extension NamedSettings {
    /// The name under which a setting is given; `key` if it is absent. Throws if both names are given.
    fileprivate mutating func name(of key: String, or other: String?) throws(InputError) -> String {
        var copy = self
        guard let other, copy.take(other) != nil else { return key }
        guard take(key) == nil else {
            throw InputError(at: place, found: "\(key) and \(other)", expected: "only one of them")
        }
        return other
    }
}
