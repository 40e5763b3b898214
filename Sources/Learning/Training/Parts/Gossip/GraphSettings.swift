// Reads the graph and its weights from an algorithm's settings.

package import Graphs
internal import Messaging
package import Platform
package import SwitchModel

/// The settings `topology`, `weights` and `anyway` of an algorithm on a graph, and the mixing matrix that follows from
/// them.
package struct GraphSettings: Sendable {
    /// The setting `topology`. An algorithm that defines its own weights takes only this setting of the graph.
    static let graphFacts = SettingFacts(
        "topology", default: "ring", "graph of the workers, such as `torus:rows=4`; `relaxed topology` lists the graphs"
    )

    static let facts = [
        graphFacts,
        SettingFacts(
            "weights", default: "standard",
            "`uniform`, `metropolis`, `lazy`, `fastest` or `standard` "
                + "(the graph's own, or uniform if regular, metropolis if not)"
        ),
        SettingFacts(
            "anyway", default: "no", "with `yes`, the run accepts a graph on which the models never agree (rho = 1)"),
    ]

    package let mixing: Mixing
    /// The number of steps until information from any rank has reached all ranks.
    let diameter: Int

    private enum Answer: String, CaseIterable { case no, yes }

    /// Reads the settings. `rule` is the default of `weights`. Throws if some rank never reaches another. Also throws
    /// if the mixing matrix does not connect all workers, unless `anyway` is `yes`.
    init(
        _ settings: inout NamedSettings, for run: RunPlan, weights rule: MixingRule = .standard
    ) throws(InputError) {
        try self.init(&settings, workers: run.workers, seed: run.options.seed, weights: rule)
        try Self.checkCutLinks(run.options.faults, on: graph)
    }

    /// Reads the settings for N `workers`, outside a run.
    package init(
        _ settings: inout NamedSettings, workers: Int, seed: UInt64, weights rule: MixingRule = .standard
    ) throws(InputError) {
        let place = settings.place
        let choice = try Self.choice(&settings)
        let graph = try choice.make(workers: workers, seed: seed, at: place)
        let weights = try settings.choice("weights", MixingRule.self, default: rule)
        mixing = try Mixing(graph, weights, at: place)
        let allowsDisconnected = try settings.choice("anyway", Answer.self) == .yes
        guard let diameter = graph.diameter, mixing.isConnected || allowsDisconnected else {
            throw InputError(
                at: place, found: "\(choice.description) of \(workers) workers, which are not all connected",
                expected: "a graph whose rho is below 1, so that models can agree"
                    + (graph.diameter == nil ? "" : " (anyway=yes allows this one)"))
        }
        self.diameter = max(1, diameter)
    }

    private init(_ mixing: Mixing, diameter: Int) {
        self.mixing = mixing
        self.diameter = diameter
    }

    /// The graph that the setting `topology` names, for N workers.
    static func graph(
        _ settings: inout NamedSettings, for run: RunPlan
    ) throws(InputError) -> (graph: any Graph, choice: GraphChoice) {
        let choice = try choice(&settings)
        let graph = try choice.make(workers: run.workers, seed: run.options.seed, at: settings.place)
        try checkCutLinks(run.options.faults, on: graph)
        return (graph, choice)
    }

    private static func choice(_ settings: inout NamedSettings) throws(InputError) -> GraphChoice {
        try GraphChoice(settings.value("topology") ?? .text("ring"), at: settings.place)
    }

    private static func checkCutLinks(_ faults: Faults, on graph: any Graph) throws(InputError) {
        for (a, b) in faults.cutLinks where !graph.links(a, b) && !graph.links(b, a) {
            throw InputError(
                at: .faults, found: "a cut of the link \(a)-\(b)", expected: "a link of the graph \(graph.name)")
        }
    }

    /// Returns the graph that the setting `topology` names, and its diameter. The diameter is raised to 1 if it is 0.
    /// Algorithms that choose their own mixing weights use this instead of `init`. Throws unless all workers are
    /// connected.
    static func connectedGraph(
        _ settings: inout NamedSettings, for run: RunPlan
    ) throws(InputError) -> (graph: any Graph, diameter: Int) {
        let (graph, choice) = try Self.graph(&settings, for: run)
        guard !graph.isDisconnectedOnPurpose, let diameter = graph.diameter else {
            throw InputError(
                at: settings.place,
                found: "\(choice.description) of \(run.workers) workers, which are not all connected",
                expected: "a graph with a path from each worker to all others, so that models can agree")
        }
        return (graph, max(1, diameter))
    }

    /// The same graph with the weights of another rule.
    func with(_ rule: MixingRule, at place: String) throws(InputError) -> GraphSettings {
        GraphSettings(try Mixing(mixing.graph, rule, at: place), diameter: diameter)
    }

    /// Throws unless the mixing matrix is symmetric and the same in every round.
    package func requireSymmetric(for algorithm: String, at place: String) throws(InputError) {
        guard mixing.period == 1, !mixing.graph.isDirected, mixing.isSymmetric else {
            throw InputError(
                at: place, found: "\(algorithm) on \(mixing.graph.name)",
                expected: "a graph that stays the same, with the same weights both ways")
        }
    }

    var graph: any Graph { mixing.graph }

    /// A round in which each rank sends `elements` floats to its targets.
    func shape(elements: Int) -> ExchangeShape { Self.shape(of: graph, elements: elements) }
}

extension Graph {
    /// Whether rank `from` sends to rank `to` in any round.
    fileprivate func links(_ from: Int, _ to: Int) -> Bool {
        (0..<period).contains { targets(of: from, round: $0).contains(to) }
    }
}

extension NeighbourPrograms {
    /// The sends and receives of all ranks in one round of `graph`, with messages of `megabytes` each.
    package init(_ graph: any Graph, round: Int, megabytes: Double) {
        let ranks = 0..<graph.workers
        self.init(
            targets: ranks.map { graph.slots(of: $0, round: round) },
            sources: ranks.map { rank in
                let sources = graph.sources(of: rank, round: round)
                return graph.receivingOrder(of: rank, round: round).map { sources[$0] }
            }, megabytes: megabytes)
    }
}
