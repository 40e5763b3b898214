// Plans the exchanges of `relaxed simulate` that consist of several patterns: the hierarchical exchange, the
// implementations in section 2.1.2 of the book, and exchanges layer by layer. The main thread uses this code.

import Collectives
import CommandOptions
import Platform
import Reporting
import SwitchModel

/// An exchange to simulate: the program of each rank, the closed form of its time, and its part of the output.
struct CompoundExchange {
    /// The values of --pattern in addition to the cases of `Pattern`.
    static let names = [Hierarchy.name] + Implementation.allCases.map(\.rawValue)

    let workers: Int
    let messageCount: Int
    /// Makes the ranks' programs. This can be slow, so check the number of messages first.
    let programs: () -> any RankPrograms
    /// The time as a formula; nil if there is none for this network or number of workers.
    let closed: ClosedForm?
    /// The size of the exchanged data as text, for the title.
    let size: String
    /// Returns extra keys for the record, and the lines to print below the closed form. Call it after the number of
    /// messages has been checked.
    let findings: () -> (json: JSONObject, text: String)

    /// The exchange that the options describe; nil for a single `Pattern` and for unknown names.
    static func named(_ name: String, _ given: GivenOptions, over cost: NetworkCost) throws(InputError) -> Self? {
        let tools = Options.tools
        let clock = Options.clock
        let implementation = Implementation(rawValue: name)
        if given.vectorSizes != nil, implementation == nil {
            let names = Implementation.allCases.map(\.rawValue).listed("or")
            throw InputError(at: "\(clock.gradientMegabytes)", "needs \(tools.pattern) \(names)")
        }
        guard given.layers != nil || names.contains(SettingTree(parsing: name).name) else { return nil }
        let inapplicable =
            [tools.updates.facts, tools.servers.facts, tools.pipelined.facts]
            + [given.layers == nil ? clock.compute.facts : tools.compression.facts]
        if let option = inapplicable.first(where: given.has) {
            let other = given.layers == nil ? "\(tools.pattern) \(name)" : "\(clock.layers)"
            throw InputError(at: option.description, "cannot be combined with \(other)")
        }
        guard let workers = try given.workerCount(in: 2...65_536) else {
            throw InputError(at: "\(tools.pattern)", "needs \(Options.run.workers)")
        }
        let hierarchy = try Hierarchy(parsing: name, workers: workers, links: cost.links, at: "\(tools.pattern)")
        if let widths = given.layers {
            let layers = try LayerSizes(parsing: widths, at: "\(clock.layers)")
            return try layered(layers, AllReduce(name, hierarchy, workers: workers, over: cost), given)
        }
        guard let sizes = given.vectorSizes ?? given.megabytes.map({ .init(gradient: $0, model: $0) }) else {
            throw InputError(at: "\(tools.pattern)", "needs \(tools.megabytes)")
        }
        let factor = given.compression ?? 1
        let sent = Implementation.Sizes(gradient: sizes.gradient / factor, model: sizes.model / factor)
        if let implementation { return implemented(implementation, sent, workers: workers, over: cost) }
        guard let hierarchy else { return nil }
        return Self(
            workers: workers, messageCount: workers * hierarchy.rounds,
            programs: { hierarchy.programs(VectorChunks(megabytes: sent.model, count: workers)) },
            closed: hierarchy.closedForm(megabytes: sent.model, over: cost), size: "\(Quantity.plain(sizes.model)) MB",
            findings: {
                let count = hierarchy.groups.count
                let size = hierarchy.groups[0].count
                return (["megabytes": sizes.model, "groups": count], "G = \(count) groups of K = \(size) workers\n")
            })
    }

    /// One exchange of an implementation from section 2.1.2 of the book.
    private static func implemented(
        _ implementation: Implementation, _ sizes: Implementation.Sizes, workers: Int, over cost: NetworkCost
    ) -> Self {
        Self(
            workers: workers, messageCount: 2 * workers * (workers - 1),
            programs: { implementation.programs(workers: workers, sizes) },
            closed: implementation.closedForm(workers: workers, sizes, over: cost), size: "one exchange",
            findings: {
                let costs = ImplementationCosts(sizes, workers: workers, over: cost)
                return (costs.json, "\n" + costs.text)
            })
    }

    /// One iteration, in which the workers compute a gradient and sum it, either as a whole or layer by layer.
    private static func layered(_ layers: LayerSizes, _ allReduce: AllReduce, _ given: GivenOptions) throws(InputError)
        -> Self
    {
        guard let compute = given.compute else {
            throw InputError(at: "\(Options.clock.layers)", "needs \(Options.clock.compute), the time for a gradient")
        }
        let overlaps = given.overlap != nil
        let isOneExchange = !overlaps && given.layerwise == nil
        let floatsPerExchange = isOneExchange ? [layers.parameterCount] : layers.ranges.map(\.count)
        let megabytes = Double(MemoryLayout<Float>.size * layers.parameterCount) / 1e6
        let withOneExchange = allReduce.seconds(megabytes).map {
            ClosedForm(seconds: compute + $0, formula: "t_compute + t_exchange")
        }
        // `seconds` is nil for all sizes or for none, so the NaN is never used.
        let closed = withOneExchange.map {
            isOneExchange
                ? $0 : layers.closedForm(computeSeconds: compute, overlaps: overlaps) { allReduce.seconds($0) ?? .nan }
        }
        var saved = Double?.none
        var text = ""
        if let withOneExchange, let closed, !isOneExchange {
            let seconds = withOneExchange.seconds - closed.seconds
            saved = seconds
            text =
                "\(seconds < 0 ? "loses" : "saves") \(Quantity.seconds(abs(seconds))) against "
                + "\(Quantity.seconds(withOneExchange.seconds)) with one exchange after the computation\n"
        }
        let json: JSONObject = [
            "megabytes": megabytes, "computeSeconds": compute, "layers": layers.parameters, "overlap": overlaps,
            "savedSeconds": saved,
        ]
        return Self(
            workers: allReduce.workers, messageCount: floatsPerExchange.count * allReduce.messageCount,
            programs: {
                // A share is the part of the computation that precedes an exchange.
                IterationPrograms(
                    floatsPerExchange.map(allReduce.programs), workers: allReduce.workers,
                    shares: isOneExchange ? [1] : layers.shares(overlaps: overlaps)
                ) { _, _ in compute }
            }, closed: closed,
            size: "\(Quantity.plain(megabytes)) MB in \(Quantity.plural(floatsPerExchange.count, "exchange"))",
            findings: { (json, text) })
    }

    /// The collective that sums each layer.
    private struct AllReduce {
        let workers: Int
        let messageCount: Int
        /// Returns the ranks' programs for summing the given number of floats. They split the vector into the same
        /// chunks as a training run would.
        let programs: (Int) -> any RankPrograms
        /// Returns the closed-form time for summing the given number of megabytes. The result is nil if the workers do
        /// not all finish at the same time.
        let seconds: (Double) -> Double?

        init(_ name: String, _ hierarchy: Hierarchy?, workers: Int, over cost: NetworkCost) throws(InputError) {
            self.workers = workers
            if let hierarchy {
                messageCount = workers * hierarchy.rounds
                programs = { hierarchy.programs(VectorChunks(elements: $0, count: workers)) }
                seconds = { hierarchy.closedForm(megabytes: $0, over: cost)?.seconds }
                return
            }
            guard let pattern = AllReduceAlgorithm(rawValue: name)?.pattern else {
                throw InputError(
                    at: "\(Options.tools.pattern)", unknown: name,
                    expected: AllReduceAlgorithm.allCases.compactMap(\.pattern?.rawValue) + [Hierarchy.name])
            }
            messageCount = pattern.messageCount(workers: workers, updates: 1)
            let count = pattern.chunks(workers: workers)
            programs = { PatternPrograms(pattern, workers: workers, chunks: VectorChunks(elements: $0, count: count)) }
            seconds = {
                guard cost.links == nil, pattern.isEven(workers: workers) else { return nil }
                return pattern.closedForm(workers: workers, megabytes: $0, over: cost).seconds
            }
        }
    }
}
