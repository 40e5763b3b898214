// Checks the options of `train` or `staleness`, and turns them into typed requests. Runs on the main thread.

import CommandOptions
import Planning
import Platform
import Preparation
import Training

extension OptionGrid {
    /// The typed request of each variant, and the files that all of them write. Throws if an option is invalid, as far as
    /// this can be checked without data. It reads no data and writes nothing.
    func requests(data path: String?, purpose: RunPurpose) throws(InputError) -> (
        requests: [VariantRequest], output: OutputPlan
    ) {
        let count = variants.count
        if count > 1, let option = given.fileOptions.first {
            throw InputError(
                at: option.description,
                swept.isEmpty ? "needs one algorithm, not \(count)" : "cannot be combined with a sweep")
        }
        let hasSparseOptimizer = variants.contains { $0.given.builtInOptimizer?.skipsZeros == true }
        let changed = Set(variants.flatMap { $0.given.settings.subtracting($0.given.settingsGivenAsDefault) })
        let checked = try variants.enumerated().map { index, variant throws(InputError) in
            try variant.request(
                data: path, purpose: purpose, hasOtherVariants: !isSingleVariant, isFirst: index == 0,
                isComparedWithSparseOptimizer: hasSparseOptimizer, changedByAny: changed)
        }
        var requests = checked.map(\.request)
        if given.withTrain != nil {
            if !isSingleVariant { throw InputError(at: "\(Options.run.withTrain)", "cannot be combined with a sweep") }
            requests.append(
                try requests[0].ofDefaultTraining(given: changed, isHosted: console.host?.problem != nil))
        }
        return (requests, checked[0].output)
    }

    /// The options of the request that `loaded` comes from. `--with-train` adds a request with the same options.
    func given(of loaded: VariantData) -> GivenOptions { variants[min(loaded.number, variants.count - 1)].given }
}

extension VariantRequest {
    /// The request of `relaxed train` or `relaxed staleness` without a sweep.
    init(_ given: GivenOptions, data path: String?, purpose: RunPurpose = .training) throws(InputError) {
        self = try OptionGrid.Variant(given: given)
            .request(data: path, purpose: purpose, hasOtherVariants: false, isFirst: true).request
    }
}

extension OptionGrid.Variant {
    /// Checks this variant's options, and makes its request. All variants write the same files, so only the first one
    /// checks that they are writable. `changedByAny` has the settings that differ from their defaults in some variant.
    fileprivate func request(
        data path: String?, purpose: RunPurpose, hasOtherVariants: Bool, isFirst: Bool,
        isComparedWithSparseOptimizer: Bool = false, changedByAny: Set<Setting> = []
    ) throws(InputError) -> (request: VariantRequest, output: OutputPlan) {
        let data = try DataPlan(given, path: path)
        let named = try given.algorithm.map { text throws(InputError) in
            if let listed = algorithms { listed } else { try Algorithm.list(parsing: text) }
        }
        let seeds = try given.seedList()
        // Without --algorithm, the given settings decide which algorithm runs. A setting that only repeats its default
        // is ignored, unless a sweep also gives it other values: all points of a sweep must get the same algorithm.
        var ignored: Set<Setting> = named == nil ? given.settingsGivenAsDefault.subtracting(changedByAny) : []
        // If plain SGD is compared with an optimizer that skips zeros, both get the same default algorithms.
        if isComparedWithSparseOptimizer && named == nil && given.builtInOptimizer == .sgd {
            ignored.insert(.optimizer)
        }
        let choice = try AlgorithmChoice(
            named, focus: focus, given: given.settings.subtracting(ignored),
            clock: given.clockKind, purpose: purpose, isHosted: console.host?.problem != nil,
            optimizer: given.builtInOptimizer ?? .sgd)
        var request = VariantRequest(data, choice, seeds: seeds, purpose: purpose)
        request.hasOtherVariants = hasOtherVariants || given.withTrain != nil
        request.names = (label, swept, own)
        if purpose == .training { try given.checkFiles(named ?? [], seeds) }
        if given.nesterov != nil, given.momentum == 0 {
            throw InputError(at: "\(Options.run.nesterov)", "needs \(Options.run.momentum) above 0")
        }
        if given.replay != nil,
            let drawing = [Options.files.svg.facts, Options.files.trace.facts].first(where: given.has)
        {
            throw InputError(at: "\(drawing)", "cannot be combined with \(Options.files.replay), which has no times")
        }
        // Parse these options now, only to report their errors before any data is read.
        _ = try given.networkCost()
        _ = try given.codingTime()
        let output = try OutputPlan(
            given, inputs: data.inputs + (named ?? []).flatMap(\.tree.paths) + given.tracePaths,
            skipsWriteCheck: !isFirst)
        if given.modelIn == "-" && (path == "-" || given.test == "-") {
            throw InputError(
                at: "\(Options.files.modelIn) -", "needs data from a file, because standard input has the model")
        }
        try request.fill(from: given, output)
        try request.check()
        return (request, output)
    }
}

extension GivenOptions {
    /// The given options that name a file of a single run.
    var fileOptions: [OptionFacts] {
        Options.files.options.map(\.facts).filter { has($0) && $0.setting != .modelIn }
    }

    /// Throws if there are several runs and an option names a file that can hold only one.
    fileprivate func checkFiles(_ algorithms: [Algorithm], _ seeds: [UInt64])
        throws(InputError)
    {
        for option in fileOptions {
            if algorithms.count > 1 {
                throw InputError(at: option.description, "needs one algorithm, not \(algorithms.count)")
            }
            if seeds.count > 1 { throw InputError(at: option.description, "needs one seed, not \(seeds.count)") }
        }
    }

    /// The seeds of the runs. `--seeds` is a list, or a count of consecutive seeds from `--seed` on.
    func seedList() throws(InputError) -> [UInt64] {
        let first = self.seed ?? 1
        guard let text = self.seeds else { return [first] }
        let place = "\(Options.run.seeds)"
        func invalid(_ found: String) -> InputError {
            InputError(at: place, found: found, expected: "a count from 1 to 10000, or a list of seeds such as 1,2,7")
        }
        if !text.contains(",") {
            guard let count = UInt64(text), (1...10_000).contains(count) else { throw invalid("\"\(text)\"") }
            let (end, isTooLarge) = first.addingReportingOverflow(count)
            if isTooLarge { throw invalid("\"\(text)\"") }
            return Array(first..<end)
        }
        if self.seed != nil {
            throw InputError(at: "\(Options.run.seed)", "cannot be combined with a list of \(place)")
        }
        var list: [UInt64] = []
        for part in text.split(separator: ",", omittingEmptySubsequences: false) {
            guard let seed = UInt64(part) else { throw invalid("\"\(text)\"") }
            if list.contains(seed) { throw invalid("\(seed) twice") }
            list.append(seed)
        }
        return list
    }

    /// The files of --straggler and --faults.
    var tracePaths: [String] {
        SettingValue(parsing: self.straggler ?? "").paths
            + SettingValue.list(parsing: self.faults ?? "", separator: "+").flatMap(\.paths)
    }

    /// The given settings, without a clock that is the default.
    var settings: Set<Setting> {
        Set(texts(without: clockKind == .native ? [Options.clock.clock.facts] : []).keys.map { Setting($0) })
    }

    /// The settings that only some algorithms can use, and whose given value is the default.
    fileprivate var settingsGivenAsDefault: Set<Setting> {
        let isDefaultCollective = self.collective == "direct" && clockKind == .native && self.codec == nil
        let isDefault: [Setting: Bool] = [
            .optimizer: builtInOptimizer == .sgd, .momentum: self.momentum == 0, .weightDecay: self.weightDecay == 0,
            .warmUp: self.warmUp == 0, Options.run.warmUpSteps.facts.setting: self.warmUpSteps == 0,
            .collective: isDefaultCollective, .aggregate: self.aggregate == "mean", .start: self.start == "equal",
            .straggler: self.straggler == "none", .codecTime: self.codecTime == "none",
            .fetchTime: self.fetchTime == 0, .updateTime: self.updateTime == 0,
        ]
        return Set(isDefault.filter(\.value).keys)
    }

    /// The optimizer of `--optimizer`. Nil without that option, for an invalid name, and for a host's optimizer.
    fileprivate var builtInOptimizer: OptimizerConfiguration? {
        self.optimizer.flatMap { try? OptimizerConfiguration(parsing: $0).normalised }
    }

    func placementPolicy() throws(InputError) -> PlacementRule {
        if self.placement == ComparedDistances.name { throw ComparedDistances.refusal }
        // By default, the launcher places the processes.
        let name = self.placement ?? (clockKind == .mpi ? "none" : "physical-first")
        let rule = try PlacementRule(parsing: name, otherNames: [ComparedDistances.name])
        // Refuse a distance on the virtual clock. It would only make N depend on the machine.
        if case .distance = rule, clockKind == .virtual {
            throw InputError(
                at: "\(Options.run.placement) \(rule)", "cannot be combined with \(Options.clock.clock) virtual")
        }
        return rule
    }

    /// Chooses the cores for `workers` workers, by default one worker on each usable core. Without `machine`, it reads
    /// the topology of this machine.
    func place(workers: Int?, on machine: Topology? = nil) throws(InputError)
        -> (placement: Placement, notices: [String])
    {
        let policy = try placementPolicy()
        let topology = if let machine { machine } else { try Topology.ofThisMachine() }
        let placement = try Placement(policy, workers: workers, on: topology)
        return (placement, topology.notices + placement.notices)
    }
}
