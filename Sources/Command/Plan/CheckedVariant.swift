// Plans the runs of `train` and `staleness`: their algorithms, seeds, options and files. It runs on the main thread.

import Collectives
import CommandOptions
import Compression
import Datasets
import Messaging
import Objectives
import Platform
import Preparation
import Training

/// The options of one variant, checked as far as possible without data. `init` reads no data and writes nothing.
struct CheckedVariant {
    /// The only algorithm of --algorithm that the plan runs. The others still affect its defaults, as in any comparison.
    struct Focus {
        let index: Int
        /// The options that were swept, or typed for this algorithm. They apply to it whatever it is compared with.
        let own: Set<Setting>
    }

    let given: GivenOptions
    let data: DataPlan
    let output: OutputPlan
    let seeds: [UInt64]
    /// The algorithms of --algorithm; nil without it.
    private let named: [Algorithm]?
    /// The default algorithms that can use the given options. `staleness` runs all of them. `train` runs the one that
    /// suits the format of the data.
    private let standard: [Algorithm]
    /// Notes on the default algorithms that `staleness` leaves out.
    let leftOut: [String]
    /// Whether the plan is for `staleness`, which runs each algorithm with several worker counts.
    let variesWorkers: Bool
    /// Whether the plan is one variant of an experiment with a sweep or with options for one algorithm.
    let isPart: Bool
    private let focus: Focus?
    /// The variant's place in the grid; nil if the options come from elsewhere.
    private(set) var variant: OptionGrid.Variant?

    /// The plans of all variants.
    static func all(of grid: OptionGrid, data path: String?, variesWorkers: Bool) throws(InputError) -> [CheckedVariant]
    {
        let count = grid.variants.count
        if count > 1, let option = fileOptions(grid.given).first {
            throw InputError(
                at: option.description,
                grid.swept.isEmpty ? "needs one algorithm, not \(count)" : "cannot be combined with a sweep")
        }
        return try grid.variants.enumerated().map { index, variant throws(InputError) in
            var plan = try CheckedVariant(
                variant.given, algorithms: variant.algorithms, data: path, variesWorkers: variesWorkers,
                isPart: !grid.isPlain, focus: variant.focus,
                isFirst: index == 0)
            plan.variant = variant
            return plan
        }
    }

    /// Throws if an option is invalid, as far as this can be checked without data. All variants write the same
    /// files, so only the first one checks that they are writable.
    init(
        _ given: GivenOptions, algorithms listed: [Algorithm]? = nil, data path: String?, variesWorkers: Bool = false,
        isPart: Bool = false,
        focus: Focus? = nil, isFirst: Bool = true
    ) throws(InputError) {
        self.given = given
        (self.variesWorkers, self.isPart, self.focus) = (variesWorkers, isPart, focus)
        let inPlace = console.host?.problem == nil ? [Algorithm(Hogwild.self)] : []
        let all = variesWorkers ? [Algorithm(ASGD.self)] + inPlace : inPlace + [Algorithm(GradientAggregation.self)]
        standard = all.filter { SettingUse.missing([$0], given) == nil }
        leftOut = (variesWorkers && given.algorithm == nil ? all : []).compactMap { algorithm in
            SettingUse.missing([algorithm], given).map {
                "\(algorithm.name) is left out, because it cannot use \($0.setting)"
            }
        }
        data = try DataPlan(given, path: path, mayChoose: !variesWorkers)
        named = try given.algorithm.map { text throws(InputError) in
            if let listed { listed } else { try Algorithm.list(parsing: text) }
        }
        seeds = try Self.seeds(given)
        if let named {
            let own = focus?.own ?? []
            try SettingUse.check(named, given, among: SettingUse.all.filter { !own.contains($0.setting) })
            if let focus {
                try SettingUse.check(
                    [named[focus.index]], given, among: SettingUse.all.filter { own.contains($0.setting) })
            }
            try Self.checkOrder(named, given)
        } else if standard.isEmpty, let use = SettingUse.missing(all.suffix(1), given) {
            throw InputError(at: use.setting, "needs \(Options.run.algorithm) \(use.algorithmNames)")
        }
        if !variesWorkers { try Self.checkFiles(named ?? Array(standard.prefix(1)), given, seeds) }
        if given.nesterov != nil, given.momentum == 0 {
            throw InputError(at: "\(Options.run.nesterov)", "needs \(Options.run.momentum) above 0")
        }
        if given.replay != nil,
            let drawing = [Options.files.svg.facts, Options.files.trace.facts].first(where: given.has)
        {
            throw InputError(at: "\(drawing)", "cannot be combined with \(Options.files.replay), which has no times")
        }
        _ = try given.networkCost()
        _ = try given.codingTime()
        output = try OutputPlan(
            given, inputs: data.inputs + (named ?? []).flatMap(\.tree.paths) + given.tracePaths, areWritable: !isFirst)
        if given.modelIn == "-" && (path == "-" || given.test == "-") {
            throw InputError(
                at: "\(Options.files.modelIn) -", "needs data from a file, because standard input has the model")
        }
        // Checks the options before any data are read. These checks are the same for every format.
        for algorithm in named == nil ? Array(standard.prefix(1)) : algorithms(for: .libsvm) {
            _ = try options(of: algorithm, on: .libsvm)
        }
    }

    // MARK: Algorithms

    /// The algorithms to run on data of this format.
    func algorithms(for format: DataFormat) -> [Algorithm] {
        let all = compared(on: format)
        return focus.map { [all[$0.index]] } ?? all
    }

    private func compared(on format: DataFormat) -> [Algorithm] {
        named ?? (variesWorkers ? standard : [format.isDense ? standard[standard.count - 1] : standard[0]])
    }

    /// The given options that name a file of a single run.
    static func fileOptions(_ given: GivenOptions) -> [OptionFacts] {
        Options.files.options.map(\.facts).filter { given.has($0) && $0.setting != .modelIn }
    }

    /// Throws if there are several runs and an option names a file that can hold only one.
    private static func checkFiles(_ algorithms: [Algorithm], _ given: GivenOptions, _ seeds: [UInt64])
        throws(InputError)
    {
        for option in fileOptions(given) {
            if algorithms.count > 1 {
                throw InputError(at: option.description, "needs one algorithm, not \(algorithms.count)")
            }
            if seeds.count > 1 { throw InputError(at: option.description, "needs one seed, not \(seeds.count)") }
        }
    }

    /// Throws if --order is given but no algorithm uses it: `gd` uses all rows in every step.
    private static func checkOrder(_ algorithms: [Algorithm], _ given: GivenOptions) throws(InputError) {
        guard given.order != nil, algorithms.allSatisfy({ $0.facts.name == GradientDescent.facts.name }) else { return }
        throw InputError(
            at: "\(Options.run.order)",
            "cannot be combined with \(Options.run.algorithm) gd, which uses all rows in every step")
    }

    // MARK: Seeds

    static func seeds(_ given: GivenOptions) throws(InputError) -> [UInt64] {
        let first = given.seed ?? 1
        guard let text = given.seeds else { return [first] }
        let place = "\(Options.run.seeds)"
        func refusal(_ found: String) -> InputError {
            InputError(at: place, found: found, expected: "a count from 1 to 10000, or a list of seeds such as 1,2,7")
        }
        if !text.contains(",") {
            guard let count = UInt64(text), (1...10_000).contains(count) else { throw refusal("\"\(text)\"") }
            let (last, isTooLarge) = first.addingReportingOverflow(count)
            if isTooLarge { throw refusal("\"\(text)\"") }
            return Array(first..<last)
        }
        if given.seed != nil {
            throw InputError(at: "\(Options.run.seed)", "cannot be combined with a list of \(place)")
        }
        var list: [UInt64] = []
        for part in text.split(separator: ",", omittingEmptySubsequences: false) {
            guard let seed = UInt64(part) else { throw refusal("\"\(text)\"") }
            if list.contains(seed) { throw refusal("\(seed) twice") }
            list.append(seed)
        }
        return list
    }

    // MARK: Runs

    /// The options of each algorithm's first seed with N `workers`. `epochs` can replace the usual number of
    /// epochs, depending on the batch size. The default batch size is at most `rowsPerWorker`.
    func runOptions(
        on format: DataFormat, workers: Int, rowsPerWorker: Int = .max,
        epochs: (_ usual: Int, _ batchSize: Int) -> Int = { usual, _ in usual }
    ) throws(InputError) -> [TrainingOptions] {
        let replay = try given.replay.map { path throws(InputError) in try RecordedOrder(reading: path) }
        var all: [TrainingOptions] = []
        for algorithm in algorithms(for: format) {
            var options = try options(of: algorithm, on: format)
            defaults(on: format).fit(&options, rowsPerWorker: rowsPerWorker, epochs: epochs)
            if variesWorkers { defaults(on: format).lengthenForStaleness(&options, workers: workers) }
            options.replay = replay
            if given.order == nil, let order = replay?.rowOrder { options.order = order }
            if given.stepSize == nil, let stepSize = replay?.stepSize { options.stepSize = stepSize }
            options.seed = seeds[0]
            options.faults =
                try given.faults.map { text throws(InputError) in
                    try Faults(parsing: text, ranks: workers, seed: seeds[0], option: "\(Options.run.faults)")
                } ?? .none
            options.clock = try given.clockOptions(
                workers: workers, computing: algorithm.facts.isSerial ? 1 : nil, seed: seeds[0])
            try options.check()
            all.append(options)
        }
        return all
    }

    /// What the given options leave open.
    func defaults(on format: DataFormat) -> RunDefaults {
        var defaults = RunDefaults(on: format, comparing: compared(on: format))
        (defaults.batchSize, defaults.epochs) = (given.batchSize, given.epochs)
        (defaults.order, defaults.keepsStepSize) = (given.order.flatMap(RowOrder.init), given.stepSize != nil)
        return defaults
    }

    /// Whether algorithms in shared memory may use fewer workers than cores. They may not if an option depends on the
    /// number of workers, or asks for their staleness.
    func choosesWorkers() throws(InputError) -> Bool {
        if case .explicit = try given.placementPolicy() { return false }
        let measures =
            given.staleness ?? "off" != "off" || given.stalenessEvery != nil || given.stalenessOut != nil
            || given.measureCost != nil
        return given.workers == nil && data.partition?.groupColumn == nil && given.clockKind == .native && !measures
            && !stepsByTheory
    }

    /// Whether the step sizes come from the theorems.
    var stepsByTheory: Bool { given.stepSize == "theory" }

    /// The options of a run of `algorithm`, without those that depend on the seed or the number of workers.
    private func options(of algorithm: Algorithm, on format: DataFormat) throws(InputError) -> TrainingOptions {
        if given.earlyStop != nil && !(console.host?.problem.map { $0.summary.test != nil } ?? data.hasTestRows) {
            throw InputError(
                at: "\(Options.run.earlyStop)", "needs test rows: \(Options.data.test) or \(Options.data.holdOut)")
        }
        var options = TrainingOptions(algorithm)
        let isRatings = format == .ratings
        if isRatings && stepsByTheory {
            throw InputError(
                at: "\(Options.run.stepSize) theory", "cannot be used for ratings: the book has no theorem for them")
        }
        options.searchesLine = given.lineSearch != nil
        options.startSpread = try given.start.flatMap(TrainingOptions.startSpread(parsing:))
        options.rounds = given.rounds
        (options.steps, options.stepsPerEvaluation) = (given.steps, given.evaluateEvery)
        options.orderVariant = given.order.flatMap(OrderVariant.init)
        if given.tune != nil && given.clockKind == .mpi {
            throw InputError(
                at: "\(Options.run.tune)",
                "cannot be combined with \(Options.clock.clock) mpi; tune on the virtual clock, and give its step size here"
            )
        }
        if given.tune != nil, let text = given.stepSize, !text.hasPrefix("auto") {
            throw InputError(
                at: "\(Options.run.tune)",
                "cannot be combined with \(Options.run.stepSize) \(text); it can tune a schedule such as auto*cosine")
        }
        if let text = given.stepSize, !stepsByTheory {
            options.stepSize = if let own = console.parts.stepSizes[text] { own } else { try StepSize(parsing: text) }
        }
        options.partition = data.partition
        options.evaluationsPerEpoch = given.evaluationsPerEpoch ?? 1
        options.trainLoss = given.trainLoss.flatMap(EvaluationTimes.init) ?? options.trainLoss
        options.gradientNorm = given.gradientNorm.flatMap(EvaluationTimes.init) ?? .never
        options.targetLoss = given.targetLoss
        options.targetAccuracy = given.targetAccuracy
        options.maxSeconds = given.maxSeconds
        options.patience = given.earlyStop
        options.limitsEvaluation =
            given.evaluationsPerEpoch == nil && given.trainLoss == nil && given.targetLoss == nil
            && given.targetAccuracy == nil && given.earlyStop == nil && options.gradientNorm == .never
            && given.evaluateEvery == nil
        options.staleness =
            switch given.staleness {
            case "off": .off
            case "exact": .exact
            default: .sampled(every: given.stalenessEvery)
            }
        options.needsStaleness = variesWorkers && !algorithm.asksForFastestLayout
        options.countsStalenessTogether = variesWorkers && given.epochs == nil
        // With `--quiet` and without `--json`, nobody would see the measured cost of recording.
        options.recordingCost =
            output.isQuiet && given.json == nil ? .never : given.measureCost == nil ? .whereCheap : .always
        options.keepsUpdateLog = given.updateLog != nil
        options.recordsOrder = given.recordOrder != nil
        options.keepsComputeTrace = given.computeTrace != nil
        options.keptEvents = output.keptEvents
        options.optimizerKinds += console.parts.optimizers
        try options.stepRule.set(optimizer: given.optimizer, of: options.optimizerKinds, momentum: given.momentum)
        options.stepRule.isNesterov = given.nesterov != nil
        options.stepRule.weightDecay = given.weightDecay ?? 0
        options.stepRule.clipNorm = given.clipGradient
        options.stepRule.warmUpEpochs = given.warmUp ?? 0
        options.stepRule.warmUpSteps = given.warmUpSteps ?? 0
        options.exchange = try given.exchangeOptions(of: algorithm, among: named ?? [], own: focus?.own ?? [])
        defaults(on: format).fit(&options)
        try options.check()
        return options
    }
}

extension GivenOptions {
    /// The files of --straggler and --faults.
    var tracePaths: [String] {
        SettingValue(parsing: self.straggler ?? "").paths
            + SettingValue.list(parsing: self.faults ?? "", separator: "+").flatMap(\.paths)
    }

    /// The options about messages between the workers of one of the `compared` algorithms.
    ///
    /// Some algorithms are the baselines of the others: see `AlgorithmFacts.takes`. Liars and the rule against them
    /// apply to all, and so do the options in `own`.
    func exchangeOptions(of algorithm: Algorithm, among compared: [Algorithm], own: Set<Setting> = [])
        throws(InputError) -> ExchangeOptions
    {
        func takes(_ settings: Setting...) -> Bool {
            !own.isDisjoint(with: settings) || algorithm.facts.takes(settings[0], among: compared)
        }
        var options = ExchangeOptions()
        options.collective = self.collective
        options.codec = try self.codec.map { text throws(InputError) in
            if let own = console.parts.codecs[text] { own } else { try CodecConfiguration(parsing: text) }
        }
        if !takes(.codec) { options.codec = nil }
        options.hasErrorFeedback = self.errorFeedback != nil
        options.allowsBias = self.allowBias != nil
        options.sendsZeros = self.denseMessages != nil
        options.attack = try self.byzantine.map(ByzantineAttack.init(parsing:))
        options.aggregate = try self.aggregate.map(AggregationRule.init(parsing:))
        options.layerwise = self.overlap != nil ? .overlapping : self.layerwise.map { _ in .afterGradient }
        if options.attack == nil && !takes(.aggregate) { options.aggregate = nil }
        if !takes(.layerwise, .overlap) { options.layerwise = nil }
        return options
    }

    func placementPolicy() throws(InputError) -> PlacementPolicy {
        // By default, the launcher places the processes.
        try PlacementPolicy(parsing: self.placement ?? (clockKind == .mpi ? "none" : "physical-first"))
    }

    /// Where `workers` workers are pinned, by default one on each usable core. Without `machine`, it reads this one.
    func place(workers: Int?, on machine: Topology? = nil) throws(InputError)
        -> (placement: Placement, notices: [String])
    {
        let policy = try placementPolicy()
        let topology = if let machine { machine } else { try Topology.ofThisMachine() }
        let placement = try Placement(policy, workers: workers, on: topology)
        return (placement, topology.notices + placement.notices)
    }
}
