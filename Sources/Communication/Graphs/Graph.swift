public import Platform

/// The description of a graph for the command, the documents and the tests. Each graph declares it in its own file.
public struct GraphFacts: Sendable {
    /// The name that selects the graph in text, such as `ring`.
    public let name: String
    /// A short description for the list of graphs.
    public let summary: String
    /// The section of the book, or the paper, that describes the graph.
    let source: String
    /// The settings that may follow the name.
    public let settings: [SettingFacts]

    /// Describes a graph. `source` is the section of the book, or the paper, that defines it.
    public init(name: String, summary: String, source: String, settings: [SettingFacts] = []) {
        self.name = name
        self.summary = summary
        self.source = source
        self.settings = settings
    }
}

/// A communication graph of N workers. Its edges may change from round to round.
///
/// Graphs from other packages are used like the built-in ones.
public protocol Graph: Sendable {
    /// The name, description and settings of this kind of graph.
    static var facts: GraphFacts { get }

    /// Makes the graph of N workers; `seed` determines random graphs. Throws if a setting or the number of workers does
    /// not suit the graph.
    init(_ settings: inout NamedSettings, workers: Int, seed: UInt64) throws(InputError)

    /// N, the number of workers.
    var workers: Int { get }

    /// Number of rounds after which the edges repeat, at least 1. Default: 1.
    var period: Int { get }

    /// The ranks to which `rank` sends in round `round` of the period, in this order. A rank listed twice receives two
    /// messages and counts double.
    func targets(of rank: Int, round: Int) -> [Int]

    /// The ranks to which `rank` sends, by time slot. An entry is nil if `rank` sends nothing in that slot. Default:
    /// `targets`, one in each slot.
    ///
    /// Good slots avoid waiting for a busy receiver. For that, all ranks must have equally many slots, and no two ranks
    /// may have the same target in a slot. `Connections.slots` finds such slots for any graph.
    func slots(of rank: Int, round: Int) -> [Int?]

    /// The ranks from which `rank` receives. Default: the same as `targets`, so that edges go both ways.
    func sources(of rank: Int, round: Int) -> [Int]

    /// The weight that `rank` gives to each of `sources`. The rank's own weight is 1 minus their sum. Default: nil,
    /// which means that a `MixingRule` determines the weights.
    func weights(of rank: Int, round: Int) -> [Double]?

    /// Whether the graph looks the same from every rank. Default: false.
    var isVertexTransitive: Bool { get }

    /// Whether edges go one way. Default: false.
    var isDirected: Bool { get }

    /// Whether some ranks are deliberately not connected. Algorithms refuse such a graph unless the user asks for it.
    /// Default: false.
    var isDisconnectedOnPurpose: Bool { get }
}

extension Graph {
    public var period: Int { 1 }
    public func slots(of rank: Int, round: Int) -> [Int?] { targets(of: rank, round: round) }
    public func sources(of rank: Int, round: Int) -> [Int] { targets(of: rank, round: round) }
    public func weights(of rank: Int, round: Int) -> [Double]? { nil }
    public var isVertexTransitive: Bool { false }
    public var isDirected: Bool { false }
    public var isDisconnectedOnPurpose: Bool { false }

    /// The name in `facts`, without settings.
    public var name: String { Self.facts.name }

    /// The indices of `sources`, in the order in which `rank` receives from them: the source that sends to it earliest
    /// comes first.
    package func receivingOrder(of rank: Int, round: Int) -> [Int] {
        Connections.receivingOrder(of: rank, from: sources(of: rank, round: round)) { slots(of: $0, round: round) }
    }

    /// All ranks, or only rank 0 if the graph looks the same from every rank.
    private var representativeRanks: Range<Int> { 0..<(isVertexTransitive ? min(1, workers) : workers) }

    /// The largest number of messages that a rank sends in a round.
    package var degree: Int {
        var most = 0
        for round in 0..<period {
            for rank in representativeRanks {
                most = max(most, targets(of: rank, round: round).count)
            }
        }
        return most
    }

    /// The number of rounds that information needs to spread from one rank to all others, in the worst case over all
    /// ranks and starting rounds. nil if it never reaches some rank.
    package var diameter: Int? {
        var most = 0
        for start in 0..<period {
            for rank in representativeRanks {
                guard let rounds = roundsToReachAll(from: rank, start: start) else { return nil }
                most = max(most, rounds)
            }
        }
        return most
    }

    /// The number of rounds until information from `rank`, first sent in round `start`, has reached all ranks; nil if
    /// it never does.
    private func roundsToReachAll(from rank: Int, start: Int) -> Int? {
        var isInformed = [Bool](repeating: false, count: workers)
        isInformed[rank] = true
        var informed = [rank]
        // If the graph never changes, only ranks that were informed in the last round can inform others.
        var newlyInformed = [rank]
        var round = 0
        var roundsWithoutProgress = 0
        while informed.count < workers {
            let roundInPeriod = (start + round) % period
            var next: [Int] = []
            for source in period == 1 ? newlyInformed : informed {
                for target in targets(of: source, round: roundInPeriod) where !isInformed[target] {
                    isInformed[target] = true
                    next.append(target)
                }
            }
            informed += next
            newlyInformed = next
            round += 1
            roundsWithoutProgress = next.isEmpty ? roundsWithoutProgress + 1 : 0
            if roundsWithoutProgress >= period { return nil }
        }
        return round
    }
}

/// The name of a graph with its settings, such as `torus:rows=4`.
package struct GraphChoice: Sendable, CustomStringConvertible {
    package let type: any Graph.Type
    private let value: SettingValue

    /// The graphs of this library.
    package static let builtIn: [any Graph.Type] = [
        Ring.self, Path.self, Torus.self, Complete.self, Star.self, Hypercube.self, Exponential.self,
        OnePeerExponential.self, BaseGraph.self, RandomRegular.self, ErdosRenyi.self, FileGraph.self,
        Disconnected.self,
    ]

    package init(_ type: any Graph.Type, settings: String = "") {
        self.type = type
        value = SettingValue(parsing: type.facts.name + (settings.isEmpty ? "" : ":") + settings, Self.syntax)
    }

    package static let syntax = SettingSyntax(plus: .separatesSettings)

    /// Parses `NAME` or `NAME:key=value`. Commas separate settings; within the settings of an algorithm, `+` separates
    /// them.
    package init(
        parsing text: some StringProtocol, at place: String = "topology", among known: [any Graph.Type] = builtIn
    ) throws(InputError) {
        try self.init(SettingValue(parsing: text, Self.syntax), at: place, among: known)
    }

    package init(_ value: SettingValue, at place: String, among known: [any Graph.Type] = builtIn) throws(InputError) {
        // `.words` is text between colons that has not been read as settings. Parse it with the syntax for graphs.
        let value = if case .words = value { SettingValue(parsing: value.text, Self.syntax) } else { value }
        let name = Self.tree(of: value).name
        guard let type = known.first(where: { $0.facts.name == name }) else {
            throw InputError(at: place, unknown: name, expected: known.map { $0.facts.name })
        }
        self.type = type
        self.value = value
    }

    package var description: String { value.text }

    /// Makes the graph for N workers.
    package func make(workers: Int, seed: UInt64 = 1, at place: String = "topology") throws(InputError) -> any Graph {
        guard workers >= 1 else { throw InputError(at: place, found: "\(workers) workers", expected: "at least 1") }
        var named = try NamedSettings(Self.tree(of: value), at: place)
        let graph = try type.init(&named, workers: workers, seed: seed)
        try named.finish()
        return graph
    }

    /// Makes the graph when the user has not chosen N. A graph file determines N, which must not exceed `most`. Other
    /// graphs get `usual` workers.
    package func make(usualWorkers usual: Int, most: Int, seed: UInt64, at place: String) throws(InputError)
        -> any Graph
    {
        guard type == FileGraph.self else { return try make(workers: usual, seed: seed, at: place) }
        var named = try NamedSettings(Self.tree(of: value), at: place)
        let graph = try FileGraph(&named, workers: 1...most, expected: usual)
        try named.finish()
        return graph
    }

    /// Expands the short form `file:PATH` to the graph `file` with the setting `path`.
    private static func tree(of value: SettingValue) -> SettingTree {
        guard case .file(let marker, let path) = value else { return value.tree }
        return SettingTree(SettingTree(parsing: marker).name, path.isEmpty ? [] : [.init("path", .text(path))])
    }
}

/// Functions on graphs given as lists of targets.
package enum Connections {
    /// Assigns the messages of a round to time slots. Returns each rank's target in each slot, or nil where the rank
    /// sends nothing.
    ///
    /// In a slot, a rank sends at most one message and receives at most one. The number of slots is the largest number
    /// of messages that any rank sends or receives, so it is as small as possible. Such an assignment always exists
    /// (König 1916): senders and receivers form a bipartite graph, and the slots are colours of its edges.
    package static func slots(_ targets: [[Int]]) -> [[Int?]] {
        var incoming = [Int](repeating: 0, count: targets.count)
        for target in targets.joined() { incoming[target] += 1 }
        let slotCount = max(targets.map(\.count).max() ?? 0, incoming.max() ?? 0)
        // `ports[side][rank][slot]` is the rank's peer, or nil if the port is free. `1 - side` is the opposite side.
        let sending = 0
        let receiving = 1
        var ports = [[[Int?]]](
            repeating: Array(repeating: Array(repeating: nil, count: slotCount), count: targets.count), count: 2)

        for (sender, receivers) in targets.enumerated() {
            for receiver in receivers {
                // The first free slot of the sender, and that of the receiver.
                let slot = ports[sending][sender].firstIndex(of: nil)!
                let other = ports[receiving][receiver].firstIndex(of: nil)!
                if slot != other {
                    // The sender is free in `slot`, but the receiver may be busy then. Follow the path of messages that
                    // starts at the receiver and alternates between `slot` and `other`, and swap the two slots along
                    // it. The path never reaches the sender, so both ranks are then free in `slot`.
                    var path: [(side: Int, rank: Int, peer: Int, slot: Int)] = []
                    var side = receiving
                    var rank = receiver
                    var busy = slot
                    while let peer = ports[side][rank][busy] {
                        path.append((side, rank, peer, busy))
                        side = 1 - side
                        rank = peer
                        busy = busy == slot ? other : slot
                    }
                    for step in path {
                        ports[step.side][step.rank][step.slot] = nil
                        ports[1 - step.side][step.peer][step.slot] = nil
                    }
                    for step in path {
                        let next = step.slot == slot ? other : slot
                        ports[step.side][step.rank][next] = step.peer
                        ports[1 - step.side][step.peer][next] = step.rank
                    }
                }
                ports[sending][sender][slot] = receiver
                ports[receiving][receiver][slot] = sender
            }
        }
        return ports[sending]
    }

    /// The indices of `sources`, in the order in which `rank` receives from them. `slots` returns a source's target in
    /// each time slot.
    package static func receivingOrder(of rank: Int, from sources: [Int], slots: (_ source: Int) -> [Int?]) -> [Int] {
        // A source may be listed several times. Its k-th entry belongs to the k-th slot in which it sends to `rank`.
        var timesSeen: [Int: Int] = [:]
        let arrivalSlots = sources.map { source in
            let slotsToRank = slots(source).enumerated().filter { $0.element == rank }.map(\.offset)
            let occurrence = timesSeen[source, default: 0]
            timesSeen[source] = occurrence + 1
            return slotsToRank[occurrence]
        }
        return arrivalSlots.indices.sorted { (arrivalSlots[$0], $0) < (arrivalSlots[$1], $1) }
    }

    /// Whether rank 0 reaches all ranks along the edges.
    static func areConnected(_ neighbours: [[Int]]) -> Bool {
        var isReached = [Bool](repeating: false, count: neighbours.count)
        var stack = neighbours.isEmpty ? [] : [0]
        if !isReached.isEmpty { isReached[0] = true }
        while let rank = stack.popLast() {
            for other in neighbours[rank] where !isReached[other] {
                isReached[other] = true
                stack.append(other)
            }
        }
        return isReached.allSatisfy(\.self)
    }
}
