// Defines the neighbours of each worker and their weights, for all algorithms on a graph. Any thread may use these
// plain values.

public import Collectives
public import Compression
public import Graphs
public import Messaging
public import Platform
public import SwitchModel

/// The settings `topology`, `weights` and `anyway` of an algorithm on a graph, and the mixing matrix that follows from them.
@_documentation(visibility: internal)
public struct GraphSettings: Sendable {
    /// The setting `topology`. Algorithms with weights of their own have no other setting of the graph.
    public static let graphFacts = SettingFacts(
        "topology", default: "ring", "graph of the workers, one of `relaxed topology`, such as `torus:rows=4`")

    public static let facts = [
        graphFacts,
        SettingFacts(
            "weights", default: "standard",
            "`uniform`, `metropolis`, `lazy`, `fastest` or `standard` "
                + "(the graph's own, or uniform if regular, metropolis if not)"
        ),
        SettingFacts("anyway", default: "no", "`yes` allows graphs with rho = 1, on which models never agree"),
    ]

    public let mixing: Mixing
    /// The number of steps until information from any rank has reached all ranks.
    public let diameter: Int

    private enum Answer: String, CaseIterable { case no, yes }

    /// Reads the settings. `rule` is the default of `weights`. Throws if some rank never reaches another. Also throws
    /// if the mixing matrix does not connect all workers, unless `anyway` is `yes`.
    public init(
        _ settings: inout NamedSettings, for run: RunPlan, weights rule: MixingRule = .standard
    ) throws(InputError) {
        let place = settings.place
        let (graph, choice) = try Self.graph(&settings, for: run)
        let weights = try settings.choice("weights", MixingRule.self, default: rule)
        mixing = try Mixing(graph, weights, at: place)
        let isAsked = try settings.choice("anyway", Answer.self) == .yes
        guard let diameter = graph.diameter, mixing.isConnected || isAsked else {
            throw InputError(
                at: place, found: "\(choice.description) of \(run.workers) workers, which are not all connected",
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
        let choice = try GraphChoice(settings.value("topology") ?? .text("ring"), at: settings.place)
        let graph = try choice.make(workers: run.workers, seed: run.options.seed, at: settings.place)
        for (a, b) in run.options.faults.cutLinks where !graph.links(a, b) && !graph.links(b, a) {
            throw InputError(
                at: .faults, found: "a cut of the link \(a)-\(b)",
                expected: "a link of the graph \(choice.description)")
        }
        return (graph, choice)
    }

    /// The graph that `topology` names and its diameter, at least 1, for algorithms with weights of their own. Throws
    /// if not all workers are connected.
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

    /// Throws unless W is symmetric and the same in every round.
    func requireSymmetric(for algorithm: String, at place: String) throws(InputError) {
        guard mixing.period == 1, !mixing.graph.isDirected, mixing.isSymmetric else {
            throw InputError(
                at: place, found: "\(algorithm) on \(mixing.graph.name)",
                expected: "a graph that stays the same, with the same weights both ways")
        }
    }

    public var graph: any Graph { mixing.graph }

    /// A round in which each rank sends `elements` floats to its targets.
    public func shape(elements: Int) -> ExchangeShape { Self.shape(of: graph, elements: elements) }
}

extension Graph {
    /// Whether one rank ever sends to another.
    fileprivate func links(_ from: Int, _ to: Int) -> Bool {
        (0..<period).contains { targets(of: from, round: $0).contains(to) }
    }
}

extension NeighbourPrograms {
    /// One round of a graph.
    public init(_ graph: any Graph, round: Int, megabytes: Double) {
        let ranks = 0..<graph.workers
        self.init(
            targets: ranks.map { graph.slots(of: $0, round: round) },
            sources: ranks.map { rank in
                let sources = graph.sources(of: rank, round: round)
                return graph.receivingOrder(of: rank, round: round).map { sources[$0] }
            }, megabytes: megabytes)
    }
}

/// One worker's neighbours and their weights, round by round.
@_documentation(visibility: internal)
public struct Neighbourhood: Sendable {
    private struct Round: Sendable {
        let peers: NeighbourRound
        let own: Float
        let weights: [Float]
        /// The sum of `weights`.
        let others: Float

        /// See `Neighbourhood.mix`. This is a method of the round, because copying the round would retain and release
        /// each of its arrays.
        func mix(
            _ x: Vector, into mixed: Vector, from first: Int, step t: UInt64, under faults: Faults,
            over communicator: Communicator
        ) throws(FabricError) {
            // Defer scaling x until the first neighbours' vectors arrive, so that one pass can scale and add.
            var isEmpty = true
            func begin() {
                if !isEmpty { return }
                mixed.copy(from: x)
                mixed.scale(by: own)
                isEmpty = false
            }
            try communicator.exchange(
                x, in: peers, at: t, under: faults,
                missing: {
                    begin()
                    mixed.add(weights[$0], times: x)
                },
                combineBoth: { place, theirs, other, others in
                    let (a, b) = (weights[place], weights[other])
                    if isEmpty {
                        mixed.mix(own, times: x, a, times: theirs, b, times: others, from: first)
                        isEmpty = false
                    } else {
                        mixed.add(a, times: theirs, b, times: others)
                    }
                },
                { place, theirs in
                    if isEmpty {
                        mixed.mix(own, times: x, weights[place], times: theirs, from: first)
                        isEmpty = false
                    } else {
                        mixed.add(weights[place], times: theirs)
                    }
                })
            begin()
        }
    }

    private let rounds: [Round]
    private let faults: Faults
    /// Every second rank begins to mix in the middle of the vectors, because neighbours read each other's vectors at
    /// the same time. See `Vector.mix`.
    private let isOdd: Bool

    public init(_ mixing: Mixing, rank: Int, under faults: Faults = .none) {
        self.init(
            mixing.graph, rank: rank, under: faults,
            // Floats cannot represent weights such as 1/3 exactly. The rank's own weight makes up for the rounding of
            // the others. Otherwise all models would grow or shrink in each step.
            own: { round in mixing.incoming(of: rank, round: round).reduce(1) { $0 - Double(Float($1)) } },
            weights: { mixing.incoming(of: rank, round: $0) })
    }

    /// Uses the algorithm's own weights. In each round, `own` is the weight of the rank's own vector, and `weights` are
    /// those of `graph.sources`.
    init(
        _ graph: any Graph, rank: Int, under faults: Faults = .none, own: (_ round: Int) -> Double,
        weights: (_ round: Int) -> [Double]
    ) {
        self.faults = faults
        isOdd = !rank.isMultiple(of: 2)
        rounds = (0..<graph.period).map { round in
            let weights = weights(round)
            return Round(
                peers: NeighbourRound(
                    targets: graph.slots(of: rank, round: round), sources: graph.sources(of: rank, round: round),
                    receivingOrder: graph.receivingOrder(of: rank, round: round)),
                own: Float(own(round)), weights: weights.map { Float($0) }, others: Float(weights.reduce(0, +)))
        }
    }

    /// The weight of each source, on a graph that stays the same.
    var weights: [Float] { rounds[0].weights }

    /// Sends x to the targets of step `t` and returns the new x in `mixed`: sum_j W_nj x_j. If a neighbour's x_j does
    /// not arrive, x takes its place.
    public func mix(
        _ x: Vector, into mixed: Vector, step t: UInt64, over communicator: Communicator
    ) throws(FabricError) {
        try mix(x, into: mixed, round: t, step: t, over: communicator)
    }

    /// The same if not every step has a round: the graph follows `round`, and faults follow step `t`.
    func mix(
        _ x: Vector, into mixed: Vector, round: UInt64, step t: UInt64, over communicator: Communicator
    ) throws(FabricError) {
        try rounds[Int(round % UInt64(rounds.count))].mix(
            x, into: mixed, from: isOdd ? x.count / 2 : 0, step: t, under: faults, over: communicator)
    }

    /// Sends u to the targets of step `t` and adds sum_j W_nj (u_j - u_n) to `target`. The terms that the two ends of
    /// an edge add cancel exactly.
    func addDifferences(of u: Vector, to target: Vector, step t: UInt64, over communicator: Communicator)
        throws(FabricError)
    {
        let round = rounds[Int(t % UInt64(rounds.count))]
        let first = isOdd ? u.count / 2 : 0
        try communicator.exchange(u, in: round.peers, at: t) { place, theirs in
            target.add(round.weights[place], times: theirs, minus: u, from: first)
        }
    }

    /// Sends `vector` through a codec to the targets of step `t`. Calls `decode` with this rank's own message, for
    /// which `place` is nil, and with the message of each source. `weight` is the message's weight in sum_j W_nj (Q_j -
    /// Q_n).
    public func exchange(
        _ vector: Vector, through messages: CompressedGossip, step t: UInt64, over communicator: Communicator,
        _ decode: (_ place: Int?, _ weight: Float, _ message: CodedMessage) throws(CodecError) -> Void
    ) throws {
        let round = rounds[Int(t % UInt64(rounds.count))]
        try messages.exchange(vector, step: t, in: round.peers, over: communicator) {
            place, message throws(CodecError) in
            try decode(place, place.map { round.weights[$0] } ?? -round.others, message)
        }
    }
}
