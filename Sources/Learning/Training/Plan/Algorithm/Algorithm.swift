// Defines an algorithm with its settings, before it is created for a run.

internal import Compression
internal import Graphs
package import Platform

/// An algorithm with its settings, written as in `local-sgd:period=10`.
public struct Algorithm: Sendable, CustomStringConvertible {
    /// What the protocols that `type` adopts say about it.
    struct Kind {
        /// Whether it is a `MessageAlgorithm`.
        let canSendMessages: Bool
        /// Whether it is a `FederatedAlgorithm`.
        let isFederated: Bool
        /// See `SharedAlgorithm.usesRowOrder`.
        let usesRowOrder: Bool
    }

    let type: any TrainingAlgorithm.Type
    let kind: Kind
    /// The name and the settings.
    package var tree: SettingTree { didSet { description = tree.description } }
    /// The algorithm as written on the command line.
    public private(set) var description: String
    /// The definition of the algorithm, if it comes from a host program.
    let hosted: HostedProgram?

    init(_ type: any TrainingAlgorithm.Type, _ kind: Kind, _ tree: SettingTree, hosted: HostedProgram?) {
        self.type = type
        self.kind = kind
        self.tree = tree
        description = tree.description
        self.hosted = hosted
    }

    /// The settings that name the optimizer of an `OuterStep`.
    static let outerOptimizerKeys = ["outer", "server"]

    /// For each of `OuterStep.settings`, the settings of individual algorithms that it replaces. If the user gives the
    /// general setting, the defaults of the replaced ones do not apply.
    private static let replacedByOuterSettings = [
        "outer": ["server", "momentum", "beta", "step"], "outer-step": ["step", "alpha"],
    ]

    /// The syntax of nested settings, such as a topology. The command also accepts a codec and an optimizer inside an
    /// algorithm.
    package static let syntax: SettingSyntax = {
        let optimizers = SettingSyntax(
            keys: OptimizerKind.builtIn.reduce(into: [:]) { $0[$1.facts.name] = $1.facts.settings.map(\.key) })
        var parts = ["topology": GraphChoice.syntax]
        for key in [Setting.codec.name, "\(Setting.codec)"] { parts[key] = CodecConfiguration.syntax }
        for key in [Setting.optimizer.name, "\(Setting.optimizer)"] + Self.outerOptimizerKeys {
            parts[key] = optimizers
        }
        return SettingSyntax(parts: parts)
    }()

    /// The algorithm's description, settings and supported options.
    public var facts: AlgorithmFacts { hosted?.facts ?? type.facts }

    /// Whether a host program, such as Python, runs the algorithm's loop.
    package var isHosted: Bool { hosted != nil }
    /// The name without settings, such as `local-sgd`.
    public var name: String { facts.name }

    /// Whether the user gave `layout=auto`. This selects the fastest layout, even one in which tau cannot be measured.
    package var asksForFastestLayout: Bool { tree["layout"]?.text == HogwildLayout.auto.rawValue }

    /// Whether the workers always change one model in shared memory.
    package var worksOnlyInPlace: Bool { !kind.canSendMessages }

    /// The value of each setting: as given, otherwise its default. Settings without either are left out.
    var values: [String: String] {
        let replaced = Self.replacedByOuterSettings.filter { hosted == nil && tree[$0.key] != nil }.flatMap(\.value)
        return facts.settings.reduce(into: [:]) { values, setting in
            let defaultValue = replaced.contains(setting.key) ? nil : setting.standard
            values[setting.key] = tree[setting.key]?.text ?? defaultValue
        }
    }

    /// The settings, with those that belong to the outer optimizer moved into it. For example, `beta1` moves into
    /// `adam` in `diloco:outer=adam:beta2=0.9,period=4,beta1=0.8`.
    func settled(among kinds: [OptimizerKind]) -> SettingTree {
        var tree = tree
        for key in Self.outerOptimizerKeys where hosted == nil {
            guard case .part(var outer) = tree[key], let kind = kinds.first(where: { $0.facts.name == outer.name })
            else { continue }
            let algorithmKeys = facts.settings.map(\.key)
            let moved = tree.entries.filter { kind.facts.hasSetting($0.key) && !algorithmKeys.contains($0.key) }
            outer.entries += moved
            tree = tree.filter { !moved.contains($0) }
            tree[key] = .part(outer)
        }
        return tree
    }

    /// Creates the algorithm for one run; throws if it does not support the run. If `other` is given, that type is
    /// created instead.
    func make(as other: (any TrainingAlgorithm.Type)? = nil, for plan: RunPlan) throws(InputError)
        -> any TrainingAlgorithm
    {
        var settings = try NamedSettings(settled(among: plan.options.optimizerKinds), at: "\(Setting.algorithm)")
        // Files that the settings name are read through the tree's cache.
        let made = try tree.files.serve { () throws(InputError) in try (other ?? type).init(&settings, for: plan) }
        try settings.finish()
        return made
    }
}

extension Algorithm: Equatable {
    public static func == (a: Algorithm, b: Algorithm) -> Bool { a.type == b.type && a.description == b.description }
}
