// Chooses how the workers' vectors are combined. The coordinator's thread uses this code.

public import Collectives
internal import Compression
internal import Messaging
public import Platform
internal import SwitchModel

extension RunPlan {
    /// The reducer that the options select. Options that the algorithm does not support are ignored.
    ///
    /// With `needsServers`, the collective is a single or sharded parameter server, so that `reduceToServers` can be
    /// used. The algorithm exchanges its vector in this many `parts`.
    func reducer(needsServers: Bool = false, parts: Int = 1) throws(InputError) -> any Reducer {
        let exchange = options.exchange
        let asked = reducerSettings
        if asked.count > 1 { throw InputError(at: asked[0], "cannot be combined with \(asked[1])") }
        switch asked.first {
        case .codec?: return try chosen(exchange.codec!)
        case .byzantine?, .aggregate?:
            if let other = exchange.collective, other != AllReduceAlgorithm.parameterServer.rawValue {
                throw InputError(
                    at: .collective, found: "\(other) with \(asked[0])",
                    expected: "parameter-server, where one rank sees each worker's vector")
            }
            return try RobustMean(exchange.aggregate ?? .mean, against: exchange.attack, for: self)
        case .overlap?, .layerwise?:
            let whole = try plainSum(parts: max(1, capabilities.layers?.parameters.count ?? 1))
            guard let layers = capabilities.layers, layers.parameters.count > 1 else {
                throw InputError(at: asked[0], "needs a model with several layers: \(Setting.hidden)")
            }
            return LayerwiseSum(whole, layers: layers, overlaps: exchange.layerwise == .overlapping)
        case _ where exchange.collective == Pattern.allGather.rawValue && !needsServers:
            return try compressedMean(CodecConfiguration(parsing: "identity"), hasFeedback: false)
        default:
            let plain =
                needsServers
                ? PlainSum(
                    .flat(try collective(of: [.multiServer, .parameterServer], default: .multiServer)), for: self)
                : try plainSum(parts: parts)
            guard omitsZeros, let collective = CompressedCollective(rawValue: plain.name) else { return plain }
            // Between threads, encoding takes longer than sending the zeros. The ring gives the same bits either way.
            // Servers would round differently, so that the clock would change the model.
            if collective == .ring && !options.clock.sendsMessages { return plain }
            // This codec is lossless.
            return try CompressedMean(
                CodecConfiguration(parsing: "nonzeros"), by: .coded(collective), hasFeedback: false,
                isChosen: plain.isChosen, for: self)
        }
    }

    /// Whether messages may leave out the zeros of sparse gradients.
    var omitsZeros: Bool {
        options.algorithm.facts.options.contains(.denseMessages) && problem.hasSparseGradients
            && !options.exchange.sendsZeros
    }

    /// The mean or robust rule for a round in which `clients` clients each send a vector.
    func clientMean(of clients: Int) throws(InputError) -> any ClientMean {
        if options.exchange.robustSetting != nil { return try InspectedMean(for: self, clients: clients) }
        return try WeightedMean(count: problem.parameterCount)
    }

    /// The given settings that select a reducer other than the plain sum.
    var reducerSettings: [Setting] {
        let exchange = options.exchange
        return [exchange.codec.map { _ in .codec }, exchange.layerwise?.setting, exchange.robustSetting]
            .compactMap(\.self).filter(options.algorithm.facts.canUse)
    }

    /// The reducer for averaging models after local steps. It ignores the codec unless the algorithm declares what it
    /// averages, because an algorithm from another package may apply the codec itself.
    func reducerOfRounds(parts: Int) throws(InputError) -> any Reducer {
        options.algorithm.facts.averaged == nil ? try plainSum(parts: parts) : try reducer(parts: parts)
    }

    /// An uncompressed sum through the collective that the options name. See `allReduce` for the default and the
    /// errors.
    func plainSum(parts: Int = 1) throws(InputError) -> PlainSum {
        if let cost = networkOfChoice {
            return PlainSum(fastestSum(over: cost, parts: parts), isChosen: true, for: self)
        }
        if let hierarchy = try hierarchy() { return PlainSum(.hierarchical(hierarchy), for: self) }
        return PlainSum(.flat(try allReduce()), for: self)
    }

    /// The groups of `hierarchical`; nil for other collectives. Unless its settings or a network file give them, they
    /// follow the workers' cores.
    private func hierarchy() throws(InputError) -> Hierarchy? {
        let text = options.exchange.collective ?? ""
        let links = options.clock.kind.cost?.links
        let place = "\(Setting.collective)"
        guard text == Hierarchy.name, links?.groups.isEmpty ?? true else {
            return try Hierarchy(parsing: text, workers: workers, links: links, at: place)
        }
        let places = options.attached.places ?? Placement.unpinned(workers: workers).workers
        return try Hierarchy(following: places, at: place)
    }

    /// The compressed mean for an algorithm whose codec is optional. A biased codec gets error feedback, unless the
    /// algorithm compresses whole models, whose errors do not accumulate.
    private func chosen(_ codec: CodecConfiguration) throws(InputError) -> CompressedMean {
        let isBiased = try codec.needsFeedback(count: problem.parameterCount)
        return try compressedMean(codec, hasFeedback: isBiased && options.algorithm.facts.averaged != nil)
    }

    /// The codec in the options. Default: the codec named `standard`.
    func codec(default standard: String) throws(InputError) -> CodecConfiguration {
        if let codec = options.exchange.codec { codec } else { try CodecConfiguration(parsing: standard) }
    }

    /// `codec`, configured with the shapes of the model's tensors; nil if it does not use shapes.
    func layered(_ codec: CodecConfiguration) throws(InputError) -> CodecConfiguration? {
        try codec.layered(problem.parameterShapes)
    }

    /// Creates a mean that compresses vectors with `codec`, and uses the collective that the options name.
    ///
    /// The default collective is the first of `collectives`. For a codec that uses tensor shapes, the default is
    /// `natural` if its messages can be summed, and an all-gather otherwise. If the options name an unsupported
    /// collective, `insteadOfOthers` is appended to the error. With `natural`, all plain AllReduces are supported, too.
    func compressedMean(
        _ codec: CodecConfiguration, by collectives: [CompressedCollective] = CompressedCollective.allCases,
        insteadOfOthers: String = "", hasFeedback: Bool
    ) throws(InputError) -> CompressedMean {
        var routes = collectives.map(ExchangeRoute.coded)
        var standard = routes[0]
        if collectives.contains(.natural) {
            if let hierarchy = try hierarchy() {
                return try CompressedMean(
                    codec, by: .hierarchical(name: Hierarchy.name), in: hierarchy, hasFeedback: hasFeedback, for: self)
            }
            routes.append(.allGather)
            if codec.isSummable {
                let plain = AllReduceAlgorithm.allCases.filter { $0 != .direct || !options.clock.kind.isModel }
                routes += plain.map(ExchangeRoute.summed)
            }
            standard = .usual(forLayered: try layered(codec)?.makeCodec(count: problem.parameterCount)) ?? standard
        }
        let name = try collectiveName(among: routes.map(\.name), or: insteadOfOthers)
        return try CompressedMean(
            codec, by: routes.first { $0.name == name } ?? standard, hasFeedback: hasFeedback, for: self)
    }

    /// The value of `--collective`, if it is given. Throws unless it is one of `names`.
    private func collectiveName(among names: [String], or: String = "") throws(InputError) -> String? {
        guard let name = options.exchange.collective, !names.contains(name) else { return options.exchange.collective }
        if let sum = AllReduceAlgorithm(rawValue: name).map({ ExchangeRoute.summed($0).name }), names.contains(sum) {
            throw InputError(at: .collective, found: "\(name) for \(options.algorithm.name)", expected: sum + or)
        }
        let error = InputError(at: "\(Setting.collective)", unknown: name, expected: names)
        throw InputError(
            at: error.place, found: "\(error.found) for \(options.algorithm.name)", expected: error.expected + or)
    }

    /// The choice that `--collective` names. Default: `standard`. Throws if it names anything else.
    public func collective(
        of choices: [AllReduceAlgorithm], default standard: AllReduceAlgorithm
    ) throws(InputError) -> AllReduceAlgorithm {
        try collectiveName(among: choices.map(\.rawValue)).flatMap(AllReduceAlgorithm.init) ?? standard
    }

    /// The AllReduce algorithm that `--collective` names.
    ///
    /// Default: `direct` in shared memory, the fastest one on a modelled clock, and the ring across processes. Throws if
    /// the name is unknown, or if `direct` is requested on a modelled clock.
    public func allReduce() throws(InputError) -> AllReduceAlgorithm {
        if let cost = networkOfChoice, case .flat(let fastest) = fastestSum(over: cost, isFlat: true) { return fastest }
        let isModel = options.clock.kind.isModel
        let sharesMemory = !isModel && options.clock.processes == nil
        let found = try collective(of: AllReduceAlgorithm.allCases, default: sharesMemory ? .direct : .ring)
        if found == .direct && isModel {
            throw InputError(
                at: .collective, found: "direct, which sends no messages, on a modelled clock",
                expected: "another collective, such as ring-allreduce")
        }
        return found
    }

    /// Describes the exchange of a vector of d floats, such as the model or a gradient, through `collective`.
    public func shape(of collective: AllReduceAlgorithm) -> ExchangeShape {
        // A run never chooses a collective with a dedicated server.
        let isChosen = networkOfChoice != nil && collective.ranks(workers: workers) == workers
        return PlainSum(.flat(collective), isChosen: isChosen, for: self).exchange
    }
}
