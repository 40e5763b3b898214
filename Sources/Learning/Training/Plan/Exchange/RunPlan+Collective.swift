// Reads the collective and the codec from a run's options. The coordinator's thread uses this code.

public import Collectives
internal import Compression
internal import Messaging
public import Platform
internal import SwitchModel

extension RunPlan {
    /// Whether messages may leave out the zeros of sparse gradients.
    var omitsZeros: Bool {
        options.algorithm.facts.options.contains(.denseMessages) && !options.exchange.sendsZeros
            && (problem.hasSparseGradients || penaltyAfterSum > 0)
    }

    /// The L2 penalty, if it acts after the workers' gradients are summed, so that they can travel as lists; else 0.
    ///
    /// It stays in each gradient if something changes or drops single gradients, or if their lists would be no shorter.
    /// Processes with different files could disagree about that.
    var penaltyAfterSum: Double {
        guard options.algorithm.facts.stepsAlongSum, workers > 1,
            let penalty = capabilities.listedRows?.listShape.penalty,
            penalty > 0, options.stepRule.clipNorm == nil, options.faults.isNone, reducerSettings.isEmpty,
            options.attached.files == nil, nonzeroSample?.hasShorterLists == true
        else { return 0 }
        return penalty
    }

    /// The given settings that select a reducer other than the plain sum.
    var reducerSettings: [Setting] {
        let exchange = options.exchange
        return [exchange.codec.map { _ in .codec }, exchange.layerwise?.setting, exchange.robustSetting]
            .compactMap(\.self).filter(options.algorithm.facts.canUse)
    }

    /// The codec in the options. Default: the codec named `standard`.
    func codec(default standard: String) throws(InputError) -> CodecConfiguration {
        if let codec = options.exchange.codec { codec } else { try CodecConfiguration(parsing: standard) }
    }

    /// `codec`, configured with the shapes of the model's tensors; nil if it does not use shapes.
    func layered(_ codec: CodecConfiguration) throws(InputError) -> CodecConfiguration? {
        try codec.layered(problem.parameterShapes)
    }

    /// The groups of `hierarchical`; nil for other collectives. Unless its settings or a network file give them, they
    /// follow the workers' cores.
    func hierarchy() throws(InputError) -> Hierarchy? {
        let text = options.exchange.collective ?? ""
        let links = options.clock.kind.cost?.links
        let place = "\(Setting.collective)"
        let networkHasGroups = links?.groups.isEmpty == false
        let followsCores = text == Hierarchy.name && !networkHasGroups
        guard followsCores else {
            return try Hierarchy(parsing: text, workers: workers, links: links, at: place)
        }
        let places = options.attached.places ?? Placement.unpinned(workers: workers).workers
        return try Hierarchy(following: places, at: place)
    }

    /// The value of `--collective`, if it is given. Throws unless it is one of `names`. `hint` ends the error message,
    /// which also lists the `others` that the caller has ruled out.
    func collectiveName(among names: [String], besides others: [String] = [], or hint: String = "") throws(InputError)
        -> String?
    {
        guard let name = options.exchange.collective else { return nil }
        if names.contains(name) { return name }
        // An AllReduce has another name if it sums the output of a codec. Suggest that name if it is supported.
        let sumName = AllReduceAlgorithm(rawValue: name).map { ExchangeRoute.summed($0).name }
        if let sumName, names.contains(sumName) {
            throw InputError(at: .collective, found: "\(name) for \(options.algorithm.name)", expected: sumName + hint)
        }
        let error = InputError(at: "\(Setting.collective)", unknown: name, expected: names + others)
        throw InputError(
            at: error.place, found: "\(error.found) for \(options.algorithm.name)", expected: error.expected + hint)
    }

    /// The choice that `--collective` names. Default: `standard`. Throws if it names anything else.
    public func collective(
        of choices: [AllReduceAlgorithm], default standard: AllReduceAlgorithm
    ) throws(InputError) -> AllReduceAlgorithm {
        try collectiveName(among: choices.map(\.rawValue)).flatMap(AllReduceAlgorithm.init) ?? standard
    }

    /// The AllReduce algorithm that `--collective` names.
    ///
    /// Default: `direct` in shared memory, the fastest one on a modelled clock, and the ring across processes. Throws
    /// if the name is unknown, or if `direct` is requested on a modelled clock.
    public func allReduce() throws(InputError) -> AllReduceAlgorithm {
        if let cost = networkOfChoice, case .flat(let fastest) = try fastestSum(over: cost, isFlat: true) {
            return fastest
        }
        let isModelled = options.clock.kind.isModel
        let sharesMemory = !isModelled && options.clock.processes == nil
        let algorithm = try collective(of: AllReduceAlgorithm.allCases, default: sharesMemory ? .direct : .ring)
        if algorithm == .direct && isModelled {
            throw InputError(
                at: .collective, found: "direct, which sends no messages, on a modelled clock",
                expected: "another collective, such as ring-allreduce")
        }
        return algorithm
    }
}
