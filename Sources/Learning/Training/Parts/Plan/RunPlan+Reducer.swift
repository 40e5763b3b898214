// Chooses how the workers' vectors are combined. The coordinator's thread uses this code.

package import Collectives
internal import Compression
internal import Messaging
internal import Platform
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
        case .codec?: return try meanThroughOptionalCodec(exchange.codec!)
        case .byzantine?, .aggregate?: return try robustMean(askedFor: asked[0])
        case .overlap?, .layerwise?: return try layerwiseSum(askedFor: asked[0])
        case _ where namesAllGather && !needsServers:
            // The all-gather sends encoded messages, so it gets the codec that changes nothing.
            return try compressedMean(CodecConfiguration(parsing: "identity"), hasFeedback: false)
        default: return try losslessReducer(needsServers: needsServers, parts: parts)
        }
    }

    private var namesAllGather: Bool { ExchangeRoute.gathering.contains { $0.name == options.exchange.collective } }

    private func robustMean(askedFor setting: Setting) throws(InputError) -> RobustMean {
        if let other = options.exchange.collective, other != AllReduceAlgorithm.parameterServer.rawValue {
            throw InputError(
                at: .collective, found: "\(other) with \(setting)",
                expected: "parameter-server, where one rank sees each worker's vector")
        }
        return try RobustMean(options.exchange.aggregate ?? .mean, against: options.exchange.attack, for: self)
    }

    private func layerwiseSum(askedFor setting: Setting) throws(InputError) -> LayerwiseSum {
        let whole = try plainSum(parts: max(1, capabilities.layers?.parameters.count ?? 1))
        guard let layers = capabilities.layers, layers.parameters.count > 1 else {
            throw InputError(at: setting, "needs a model with several layers: \(Setting.hidden)")
        }
        return LayerwiseSum(whole, layers: layers, overlaps: options.exchange.layerwise == .overlapping)
    }

    /// The plain sum, or the same collective without the zeros of sparse gradients.
    private func losslessReducer(needsServers: Bool, parts: Int) throws(InputError) -> any Reducer {
        var plain =
            needsServers
            ? PlainSum(.flat(try collective(of: [.multiServer, .parameterServer], default: .multiServer)), for: self)
            : try plainSum(parts: parts)
        guard omitsZeros else { return plain }
        guard let coded = CompressedCollective(rawValue: plain.name) else {
            // The other collectives run no codec.
            plain.pricesLists = hasPorts && nonzeroSample?.hasShorterLists != false
            return plain
        }
        // Between threads, encoding takes longer than sending the zeros, and the ring gives the same bits either way.
        // Servers always encode: otherwise they would round differently, and the clock would change the model.
        if coded == .ring && !options.clock.sendsMessages { return plain }
        return try CompressedMean(
            CodecConfiguration(parsing: "nonzeros"), by: .coded(coded), hasFeedback: false, isChosen: plain.isChosen,
            for: self)
    }

    /// The mean or robust rule for a round in which `clients` clients each send a vector.
    func clientMean(of clients: Int) throws(InputError) -> any ClientMean {
        if options.exchange.robustSetting != nil { return try InspectedMean(for: self, clients: clients) }
        return try WeightedMean(count: problem.parameterCount)
    }

    /// The reducer for averaging models after local steps. It ignores the codec unless the algorithm declares what it
    /// averages, because an algorithm from another package may apply the codec itself.
    func reducerOfRounds(parts: Int) throws(InputError) -> any Reducer {
        options.algorithm.facts.averaged == nil ? try plainSum(parts: parts) : try reducer(parts: parts)
    }

    /// An uncompressed sum through the collective that the options name. See `allReduce` for the default and the
    /// errors.
    func plainSum(parts: Int = 1) throws(InputError) -> PlainSum {
        // If the options name no collective, a modelled network gets the one that is fastest on it.
        if let cost = networkOfChoice {
            return PlainSum(try fastestSum(over: cost, parts: parts), isChosen: true, for: self)
        }
        if let hierarchy = try hierarchy() { return PlainSum(.hierarchical(hierarchy), for: self) }
        _ = try collectiveName(
            among: AllReduceAlgorithm.allCases.map(\.rawValue),
            besides: [Hierarchy.name] + ExchangeRoute.gathering.map(\.name))
        return PlainSum(.flat(try allReduce()), for: self)
    }

    /// The compressed mean for an algorithm whose codec is optional. A biased codec gets error feedback, unless the
    /// algorithm compresses whole models, whose errors do not accumulate.
    private func meanThroughOptionalCodec(_ codec: CodecConfiguration) throws(InputError) -> CompressedMean {
        let isBiased = try codec.needsFeedback(count: problem.parameterCount)
        return try compressedMean(codec, hasFeedback: isBiased && options.algorithm.facts.averaged != nil)
    }

    /// Creates a mean that compresses vectors with `codec`, and uses the collective that the options name.
    ///
    /// The default collective is the first of `collectives`. If these include `natural`, a given codec takes its
    /// `usualRoute` or the fastest like it, and all plain AllReduces are supported, too. If the options name an unsupported collective,
    /// `insteadOfOthers` is appended to the error.
    func compressedMean(
        _ codec: CodecConfiguration, by collectives: [CompressedCollective] = CompressedCollective.allCases,
        insteadOfOthers: String = "", hasFeedback: Bool
    ) throws(InputError) -> CompressedMean {
        var routes = collectives.map(ExchangeRoute.coded)
        var fallback = routes[0]
        if collectives.contains(.natural) {
            if let hierarchy = try hierarchy() {
                return try CompressedMean(
                    codec, by: .hierarchical(name: Hierarchy.name), in: hierarchy, hasFeedback: hasFeedback, for: self)
            }
            routes += ExchangeRoute.gathering
            if codec.isSummable {
                // `direct` needs shared memory, which a modelled clock does not have.
                let plain = AllReduceAlgorithm.allCases.filter { $0 != .direct || !options.clock.kind.isModel }
                routes += plain.map(ExchangeRoute.summed)
            }
            if options.exchange.codec != nil {
                let usual = try codec.usualRoute(shapes: problem.parameterShapes)
                fallback = usual.route
                if let cost = networkOfChoice, codec.isSummable || usual.route == .allGather {
                    return try fastestMean(with: usual.codec, hasFeedback: hasFeedback, over: cost)
                }
            }
        }
        let others = collectives.contains(.natural) ? [Hierarchy.name] : []
        let name = try collectiveName(among: routes.map(\.name), besides: others, or: insteadOfOthers)
        return try CompressedMean(
            codec, by: routes.first { $0.name == name } ?? fallback, hasFeedback: hasFeedback, for: self)
    }

    /// The fastest exchange of a codec whose messages are added or gathered. All these give one mean, up to rounding.
    private func fastestMean(with codec: CodecConfiguration, hasFeedback: Bool, over cost: NetworkCost)
        throws(InputError) -> CompressedMean
    {
        let count = problem.parameterCount
        let all = try Exchange.all(with: codec, count: count, hasFeedback: false, workers: workers, over: cost)
        let best = try cluster(over: cost).fastest(among: all.filter(mayChoose), for: Workload(count: count)).exchange
        let groups: Hierarchy? = if case .hierarchical(let groups)? = best.sum { groups } else { nil }
        return try CompressedMean(
            codec, by: best.compressed!.route, in: groups, hasFeedback: hasFeedback, isChosen: true, for: self)
    }

    /// The problem, if ranks take sparse steps whose gradients go through `mean`.
    func listedRows(through mean: CompressedMean) throws(InputError) -> (any ListsGradients)? {
        // The codec compresses a penalty, too. A lazy optimizer would step the zeros that a message has.
        guard mean.codec.readsLists, let shape = capabilities.listedRows?.listShape, shape.penalty == 0,
            !options.stepRule.optimizer.isLazy, mean.scheme.codedGroups == nil
        else { return nil }
        let chunks = mean.collective.pattern?.chunks(workers: workers) ?? 1
        let codec = try mean.codec.makeCodec(count: max(1, problem.parameterCount / chunks))
        let keptFloats = Double(chunks) * Double(ListCodec(codec)?.keptCount ?? 0)
        let floatsPerMinibatch = Double(options.batchSize) * Double(shape.width) * (shape.entriesPerRow + 1)
        // A rank handles the result, which has the nonzeros of all workers unless the codec keeps a fixed number. It
        // also sorts and encodes about as many as one more list has, and error feedback doubles that work.
        let lists = max(Double(workers), keptFloats / floatsPerMinibatch) + 1
        return listedRows(listing: Int(lists) * (mean.hasFeedback ? 2 : 1))
    }

    /// Describes the exchange of a vector of d floats, such as the model or a gradient, through `collective`.
    package func shape(of collective: AllReduceAlgorithm) -> ExchangeShape {
        // A run never chooses a collective with a dedicated server.
        let isChosen = networkOfChoice != nil && collective.ranks(workers: workers) == workers
        return PlainSum(.flat(collective), isChosen: isChosen, for: self).exchange
    }

    /// Like `reducer()`, but the result sums lists of nonzeros if that is faster. The algorithm must then take sparse
    /// steps. With `steps`, the lists hold the changes of that many local steps. Otherwise they hold gradients.
    func reducerOfSparseSteps(changesOf steps: Int? = nil) throws(InputError) -> any Reducer {
        let dense = try reducer()
        let isModelled = options.clock.kind.isModel
        let mayList = !options.exchange.sendsZeros && (!timesNonzeros || dense.isExact)
        guard mayList, reducerSettings.isEmpty, !namesAllGather else {
            return dense
        }
        let plain = try plainSum()
        // Many threads that sum gradients directly share one model, of which each owns a part: see `OwnedSum`.
        let hasOwners =
            steps == nil && hasLockedWindows && workers >= OwnedSum.fewestWorkers
            && plain.name == AllReduceAlgorithm.direct.rawValue
        // An owner handles its own list and about as many entries of others. Otherwise a worker handles all lists.
        let listsPerWorker = hasOwners ? 2 : workers.multiplied(by: steps ?? 1)
        guard let rows = listedRows(listing: listsPerWorker) else { return dense }
        func listSum(of rows: any ListsGradients) -> ListSum {
            ListSum(rows, by: plain, pricedAs: isModelled ? dense : nil, changedSteps: steps, for: self)
        }
        if hasOwners { return try OwnedSum(rows, like: listSum(of: rows)) }
        guard hasLockedWindows else { return listSum(of: rows) }
        // The lists of local steps never leave their worker. Its changes travel as nonzeros.
        if steps != nil { return listSum(of: rowFactors ?? rows) }
        let width = rows.listShape.width
        // A single worker does not merge its list, whereas a collective would merge wide entries.
        guard options.stepRule.optimizer == .sgd, workers > 1 || width == 1,
            SparseSum.passesWholeLists(by: plain.collective, width: width, isBetweenThreads: true)
        else { return listSum(of: rows) }
        return InPlaceListSum(like: listSum(of: rows), sending: workersShareNode ? rowFactors : nil)
    }

    /// Whether all workers are known to run on one memory node, so that each can read the others' rows cheaply.
    private var workersShareNode: Bool {
        guard let nodes = options.attached.places?.map(\.node) else { return false }
        return nodes[0] != nil && Set(nodes).count == 1
    }
}
