// Lists the built-in algorithms, and parses `--algorithm`.

public import Platform

extension Algorithm {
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
    package static var namesThatTimeAnyRows: [String] {
        builtIn.filter { type in
            let facts = type.facts
            let hasModelOnServer = facts.evaluates == .window
            let hasModelInSharedMemory = type is any SharedAlgorithm.Type
            return facts.options.contains(.computeTrace) && !hasModelOnServer && !hasModelInSharedMemory
        }.map { $0.facts.name }
    }

    /// Creates a built-in or custom algorithm; `settings` are written as in `period=10`.
    public init(_ type: any TrainingAlgorithm.Type, settings: String = "") {
        self.init(type, SettingTree(type.facts.name, settings: settings, Self.syntax))
    }

    init(_ type: any TrainingAlgorithm.Type, _ tree: SettingTree, hosted: HostedProgram? = nil) {
        let kind = Kind(
            canSendMessages: type is any MessageAlgorithm.Type, isFederated: type is any FederatedAlgorithm.Type,
            usesRowOrder: (type as? any SharedAlgorithm.Type)?.usesRowOrder ?? true)
        self.init(type, kind, tree, hosted: hosted)
    }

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

    /// Maps names from the book, papers and other programs to the names used here, for hints in error messages. The
    /// keys are in lower case, without hyphens.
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
            // The settings in the text override those that the algorithm already has.
            found.tree.entries = found.tree.entries.filter { tree[$0.key] == nil } + tree.entries
            return found
        }
    }
}

extension TrainingOptions {
    /// Options for `hogwild`, in which every other property has its declared default.
    public init() { self.init(ignoringDefaultsOf: Algorithm(Hogwild.self)) }
}
