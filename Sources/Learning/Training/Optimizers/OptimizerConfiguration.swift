// Parses an optimizer as written on the command line, such as `adamw:beta2=0.95`.

public import Platform

/// An optimizer with its settings, from which every worker or server makes its own instance.
public struct OptimizerConfiguration: Sendable, Equatable, CustomStringConvertible {
    /// Plain SGD.
    public static let sgd = OptimizerConfiguration(MomentumSGD.plain)

    /// The setting that replaces the run's weight decay. An optimizer that lists it gets its value in `OptimizerSetup`.
    static let weightDecaySetting = SettingFacts(
        "weight-decay", default: nil, "by default `\(Setting.weightDecay)`, and 0 in an outer step")

    private let kind: OptimizerKind
    /// The option at which errors are reported.
    private var place = "\(Setting.optimizer)"
    private var values: [String: SettingValue] = [:]

    /// An optimizer with its default settings.
    public init(_ kind: OptimizerKind) { self.kind = kind }

    /// Parses `NAME` or `NAME:key=value,key=value`. Throws `InputError` for an unknown optimizer or setting.
    ///
    /// `kinds` are the known optimizers. To add your own, pass `OptimizerKind.builtIn + [yours]`.
    public init(
        parsing text: String, option: String = "\(Setting.optimizer)", of kinds: [OptimizerKind] = OptimizerKind.builtIn
    ) throws(InputError) {
        try self.init(SettingTree(parsing: text), option: option, of: kinds)
    }

    init(_ tree: SettingTree, option: String, of kinds: [OptimizerKind]) throws(InputError) {
        var settings = try NamedSettings(tree, at: option)
        guard let kind = kinds.first(where: { $0.facts.name == settings.name }) else {
            throw InputError(at: option, unknown: settings.name, expected: kinds.map(\.facts.name))
        }
        self.kind = kind
        place = option
        for setting in kind.facts.settings { values[setting.key] = settings.value(setting.key) }
        try settings.finish()
        try check()
    }

    /// The name, settings and defaults of this kind of optimizer.
    public var facts: OptimizerFacts { kind.facts }

    /// The optimizer as on the command line, with the given settings in the order of its facts.
    public var description: String { tree.description }

    public static func == (a: Self, b: Self) -> Bool { a.facts.name == b.facts.name && a.values == b.values }

    var tree: SettingTree {
        let given = facts.settings.compactMap { setting in values[setting.key].map { (setting.key, $0) } }
        return SettingTree(facts.name, given.map { key, value in SettingTree.Entry(key, value) })
    }

    /// The value of a setting: as given, otherwise its default.
    func value(of key: String) -> String? { values[key]?.text ?? facts.settings.first { $0.key == key }?.standard }

    /// Whether a coordinate that no row touches stays as it is, although the optimizer has a state.
    package var skipsZeros: Bool { facts.sumsSquares || isLazy }

    /// `sgd` for all its spellings, such as `sgd:momentum=0`; otherwise this optimizer.
    package var normalised: Self {
        facts.isPlainStep && value(of: "momentum").flatMap { Double($0) } == 0 ? .sgd : self
    }

    package var isLazy: Bool { facts.canBeLazy && value(of: OptimizerSetup.lazySetting.key) == "yes" }

    /// The weight decay of the settings; nil if they have none.
    var weightDecay: Double? { values[Self.weightDecaySetting.key]?.number }

    /// A copy with one more setting. Throws if the setting is already given, or if its value is invalid.
    func adding(_ key: String, _ value: String) throws(InputError) -> Self {
        guard values[key] == nil else {
            throw InputError(at: place, found: "\(key) of \(facts.name) twice", expected: "each setting once")
        }
        let copy = withDefault(key, value)
        try copy.check()
        return copy
    }

    /// A copy in which `key` defaults to `value`. Nothing changes if the setting is already given, or if the optimizer
    /// lacks it.
    func withDefault(_ key: String, _ value: String) -> Self {
        var copy = self
        if values[key] == nil && facts.hasSetting(key) { copy.values[key] = SettingValue(parsing: value) }
        return copy
    }

    /// Checks the settings by making an optimizer for zero parameters.
    private func check() throws(InputError) { _ = try makeOptimizer(OptimizerSetup(parameters: 0..<0)) }

    func makeOptimizer(_ setup: OptimizerSetup) throws(InputError) -> any Optimizer {
        var settings = try NamedSettings(tree, at: place)
        var setup = setup
        let key = Self.weightDecaySetting.key
        if let text = settings.take(key) {
            guard let decay = weightDecay, decay >= 0, Float(decay).isFinite else {
                throw InputError(at: place, found: "\(key)=\(text)", expected: "\(key) to be a number of at least 0")
            }
            setup.weightDecay = Float(decay)
        }
        let optimizer = try kind.makeOptimizer(&settings, setup)
        try settings.finish()
        return optimizer
    }
}
