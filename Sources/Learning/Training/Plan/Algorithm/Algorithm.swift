// Lists the built-in algorithms, and parses `--algorithm`.

internal import Compression
internal import Graphs
public import Platform

/// An algorithm: its description, and an initialiser that rejects unsupported runs. `SharedAlgorithm` and
/// `MessageAlgorithm` add the training loop.
public protocol TrainingAlgorithm: Sendable {
    static var facts: AlgorithmFacts { get }

    /// Creates the algorithm with its settings for one run.
    ///
    /// Throws if the algorithm does not support a setting, an option, a codec or the kind of data.
    init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError)
}

/// An algorithm with its settings, written as in `local-sgd:period=10`.
public struct Algorithm: Sendable, CustomStringConvertible {
    let type: any TrainingAlgorithm.Type
    /// The name and the settings.
    package var tree: SettingTree { didSet { description = tree.description } }
    /// The algorithm as written on the command line.
    public private(set) var description: String
    /// The definition of the algorithm, if it comes from a host program.
    private(set) var hosted: HostedAlgorithm.Program?

    /// The algorithms that come with the library, in the order of the book.
    public static let builtIn: [any TrainingAlgorithm.Type] = [
        GradientDescent.self,
        StochasticGradientDescent.self,
        MinibatchSGD.self,
        SerialReference.self,
        GradientAggregation.self,
        ModelAggregation.self,
        GlobalReplica.self,
        BackupWorkers.self,
        GradientCoding.self,
        SignedMomentum.self,
        CSGD.self,
        ECSGD.self,
        ASGD.self,
        SSP.self,
        RingmasterASGD.self,
        RennalaSGD.self,
        DelayCompensatedASGD.self,
        DelayedSGD.self,
        Hogwild.self,
        Buckwild.self,
        Cyclades.self,
        DSGD.self,
        ADPSGD.self,
        PushSum.self,
        RelaySum.self,
        D2.self,
        GradientTracking.self,
        ExactDiffusion.self,
        QuasiGlobalMomentum.self,
        ChocoSGD.self,
        DCDPSGD.self,
        ECDPSGD.self,
        DeepSqueeze.self,
        Moniqua.self,
        LocalSGD.self,
        EASGD.self,
        SlowMomentum.self,
        DiLoCo.self,
        FedAvg.self,
        Scaffold.self,
        FedBuff.self,
        CoordinateDescent.self,
        SVRG.self,
        SAGA.self,
        EF21.self,
        Adam.self,
        OneBitAdam.self,
        LARS.self,
    ]

    /// The algorithms that support `--compute-trace` on any data. The other algorithms refuse the option on sparse
    /// rows, where their steps are too short to be timed individually.
    public static var namesThatTimeAnyRows: [String] {
        builtIn.filter { type in
            let facts = type.facts
            return facts.options.contains(.computeTrace) && facts.evaluates != .window
                && !(type is any SharedAlgorithm.Type)
        }.map { $0.facts.name }
    }

    /// Creates a built-in or custom algorithm; `settings` are written as in `period=10`.
    public init(_ type: any TrainingAlgorithm.Type, settings: String = "") {
        self.init(type, SettingTree(type.facts.name, settings: settings, Self.syntax))
    }

    private init(_ type: any TrainingAlgorithm.Type, _ tree: SettingTree) {
        self.type = type
        self.tree = tree
        description = tree.description
    }

    init(_ hosted: HostedAlgorithm.Program, given: [SettingTree.Entry]) {
        self.init(HostedAlgorithm.self, SettingTree(hosted.facts.name, given, syntax: Self.syntax))
        self.hosted = hosted
    }

    /// The syntax of nested settings, such as a topology. The command also accepts a codec and an optimizer inside an
    /// algorithm.
    package static let syntax: SettingSyntax = {
        let optimizers = SettingSyntax(
            keys: OptimizerKind.builtIn.reduce(into: [:]) { $0[$1.facts.name] = $1.facts.settings.map(\.key) })
        var parts = ["topology": GraphChoice.syntax]
        for key in [Setting.codec.name, "\(Setting.codec)"] { parts[key] = CodecConfiguration.syntax }
        for key in [Setting.optimizer.name, "\(Setting.optimizer)"] + OuterStep.optimizerKeys {
            parts[key] = optimizers
        }
        return SettingSyntax(parts: parts)
    }()

    /// Reads `NAME` or `NAME:key=value,key=value`. `place` is the option or file that error messages name.
    ///
    /// Throws if no algorithm in `known` has this name.
    public init(
        parsing text: some StringProtocol, at place: String = "\(Setting.algorithm)",
        among known: [any TrainingAlgorithm.Type] = builtIn
    ) throws(InputError) {
        try self.init(SettingTree(parsing: text, Self.syntax), at: place, among: known)
    }

    private init(_ tree: SettingTree, at place: String, among known: [any TrainingAlgorithm.Type]) throws(InputError) {
        guard let type = known.first(where: { $0.facts.name == tree.name }) else {
            throw InputError(
                at: place, unknown: tree.name, expected: known.map { $0.facts.name }, elsewhere: Self.namesElsewhere)
        }
        self.init(type, tree)
    }

    /// Maps names from the book, papers and other programs to the names used here. The keys are in lower case, without hyphens.
    private static let namesElsewhere = [
        "allreduce": "gradient-aggregation", "ddp": "gradient-aggregation", "syncsgd": "gradient-aggregation",
        "async": "asgd", "downpour": "asgd", "parameterserver": "asgd", "gossip": "dsgd", "dpsgd": "dsgd",
        "federated": "fedavg", "fedprox": "fedavg:prox=0.01", "fedadam": "fedavg:outer=adam",
        "fedavgm": "fedavg:outer=momentum", "streamingdiloco": "diloco:fragments=4,delay=1",
        "mbsgd": "minibatch-sgd", "postlocalsgd": "local-sgd",
        "stochasticgradientpush": "push-sum",
        "powersgd": "ec-sgd with the codec low-rank", "signsgd": "ec-sgd with the codec sign",
        "topk": "ec-sgd with the codec top-k", "qsgd": "csgd with the codec qsgd",
        "terngrad": "csgd with the codec ternary",
    ]

    /// Reads a comma-separated list. In `a:k=1,j=2,b`, the setting `j=2` belongs to `a`.
    public static func list(
        parsing text: String, at place: String = "\(Setting.algorithm)",
        among known: [any TrainingAlgorithm.Type] = builtIn
    ) throws(InputError) -> [Algorithm] {
        try SettingTree.items(of: text).map { name throws(InputError) in
            try Algorithm(parsing: name, at: place, among: known)
        }
    }

    /// Parses a list of algorithms. Names are looked up in `own` first, and then among the built-in algorithms.
    package static func list(parsing text: String, adding own: [String: Algorithm]) throws(InputError) -> [Algorithm] {
        try SettingTree.items(of: text).map { text throws(InputError) in
            let tree = SettingTree(parsing: text, syntax)
            guard var found = own[tree.name] else {
                return try Algorithm(tree, at: "\(Setting.algorithm)", among: builtIn)
            }
            found.tree.entries = found.tree.entries.filter { tree[$0.key] == nil } + tree.entries
            return found
        }
    }

    public var facts: AlgorithmFacts { hosted?.facts ?? type.facts }

    /// Whether a host program, such as Python, runs the algorithm's loop.
    package var isHosted: Bool { hosted != nil }
    public var name: String { facts.name }

    /// Whether the user gave `layout=auto`. This selects the fastest layout, even one in which tau cannot be measured.
    package var asksForFastestLayout: Bool { tree["layout"]?.text == HogwildLayout.auto.rawValue }

    /// Whether the workers always change one model in shared memory.
    package var worksOnlyInPlace: Bool { !(type is any MessageAlgorithm.Type) }

    /// The value of each setting: as given, otherwise its default. Settings without either are left out.
    var values: [String: String] {
        let replaced = OuterStep.otherNames.filter { hosted == nil && tree[$0.key] != nil }.flatMap(\.value)
        return facts.settings.reduce(into: [:]) { values, setting in
            values[setting.key] = tree[setting.key]?.text ?? (replaced.contains(setting.key) ? nil : setting.standard)
        }
    }

    /// The settings, with those that belong to the outer optimizer moved into it. For example, `beta1` moves into
    /// `adam` in `diloco:outer=adam:beta2=0.9,period=4,beta1=0.8`.
    func settled(among kinds: [OptimizerKind]) -> SettingTree {
        var tree = tree
        for key in OuterStep.optimizerKeys where hosted == nil {
            guard case .part(var outer) = tree[key], let kind = kinds.first(where: { $0.facts.name == outer.name })
            else { continue }
            let own = facts.settings.map(\.key)
            let stray = tree.entries.filter { kind.facts.hasSetting($0.key) && !own.contains($0.key) }
            outer.entries += stray
            tree = tree.filter { !stray.contains($0) }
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
        let made = try tree.files.serve { () throws(InputError) in try (other ?? type).init(&settings, for: plan) }
        try settings.finish()
        return made
    }
}

extension Algorithm: Equatable {
    public static func == (a: Algorithm, b: Algorithm) -> Bool { a.type == b.type && a.description == b.description }
}
