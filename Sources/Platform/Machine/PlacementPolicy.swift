// Defines the policies that distribute workers over a machine's CPUs. Any thread may use these plain values.

/// The order in which workers are assigned to CPUs.
public enum PlacementPolicy: Sendable, Equatable, CustomStringConvertible {
    /// All SMT siblings of a core, then the next core of the node, then the next node.
    case compact
    /// Round robin over nodes, then packages, then cores. SMT siblings follow when all cores are used.
    case scatter
    /// One worker per physical core, in node order. SMT siblings follow when all cores are used.
    case physicalFirst
    /// No pinning.
    case none
    /// These CPUs in this order. A CPU may occur more than once.
    case explicit([Int])

    /// A policy by name, or a list of CPUs such as `0-3,8`.
    public init(parsing text: String) throws(InputError) {
        let named: [PlacementPolicy] = [.compact, .scatter, .physicalFirst, .none]
        if let policy = named.first(where: { $0.description == text }) {
            self = policy
        } else if let cpus = try? CPUList.parse(text, at: "the placement") {
            self = .explicit(cpus)
        } else {
            throw InputError(
                at: "the placement", unknown: text, expected: named.map(\.description),
                as: "CPUs such as 0-3,8 or a policy: ")
        }
    }

    public var description: String {
        switch self {
        case .compact: "compact"
        case .scatter: "scatter"
        case .physicalFirst: "physical-first"
        case .none: "none"
        case .explicit(let cpus): CPUList.format(cpus)
        }
    }
}

extension PlacementPolicy {
    /// The default number of workers: one per CPU of an explicit list, otherwise `Topology.defaultWorkerCount`.
    public func defaultWorkerCount(on topology: Topology) -> Int {
        if case .explicit(let cpus) = self { return cpus.count }
        return topology.defaultWorkerCount
    }

    /// The CPUs in the order in which workers are assigned to them; empty for `none`.
    func order(on topology: Topology) throws(InputError) -> [Int] {
        let usable = Set(topology.usableCPUs)
        /// The usable CPUs of each core, core by core in node order.
        let cores = topology.cores.map { core in core.cpus.filter { usable.contains($0) } }
        switch self {
        case .none: return []
        case .compact: return cores.flatMap(\.self)
        case .physicalFirst: return Self.inTurn(cores)
        case .scatter:
            // Round 0 has the first CPU of every core, round 1 the second CPU of those that have one, and so on. Within a round the nodes take
            // turns, and within a node its packages.
            var rounds: [[(core: Topology.Core, cpu: Int)]] = []
            for (core, cpus) in zip(topology.cores, cores) {
                for (sibling, cpu) in cpus.enumerated() {
                    if sibling == rounds.count { rounds.append([]) }
                    rounds[sibling].append((core, cpu))
                }
            }
            return rounds.flatMap { round in
                let nodes = Dictionary(grouping: round) { $0.core.node }.sorted { $0.key < $1.key }
                return Self.inTurn(
                    nodes.map { node in
                        let packages = Dictionary(grouping: node.value) { $0.core.package }.sorted { $0.key < $1.key }
                        return Self.inTurn(packages.map { $0.value.map(\.cpu) })
                    })
            }
        case .explicit(let cpus):
            for cpu in cpus where !usable.contains(cpu) {
                throw Self.refusal(of: cpu, on: topology)
            }
            return cpus
        }
    }

    /// The CPUs in the order in which `workers` workers are assigned to them. If there are more CPUs than workers, the order is rotated to begin
    /// where the fewest threads of other programs run.
    func order(on topology: Topology, workers: Int) throws(InputError) -> [Int] {
        let order = try order(on: topology)
        if case .explicit = self { return order }
        if workers >= order.count || topology.busyCPUs.isEmpty { return order }
        // Counts the threads of the whole core, because SMT siblings slow each other down.
        var load: [Int: Int] = [:]
        for core in topology.cores {
            let threads = core.cpus.reduce(0) { $0 + topology.busyCPUs[$1, default: 0] }
            for cpu in core.cpus { load[cpu] = threads }
        }
        func met(from start: Int) -> Int { order[start..<start + workers].reduce(0) { $0 + load[$1, default: 0] } }
        let start = (0...order.count - workers).min { met(from: $0) < met(from: $1) } ?? 0
        return Array(order[start...] + order[..<start])
    }

    /// The first element of every list, then the second of every list that has one, and so on.
    private static func inTurn(_ lists: [[Int]]) -> [Int] {
        var taken: [Int] = []
        var left = lists.filter { !$0.isEmpty }
        var index = 0
        while !left.isEmpty {
            taken += left.map { $0[index] }
            index += 1
            left.removeAll { $0.count == index }
        }
        return taken
    }

    private static func refusal(of cpu: Int, on topology: Topology) -> InputError {
        let usable = CPUList.format(topology.usableCPUs)
        if topology.offlineCPUs.contains(cpu) {
            return InputError(
                at: "the placement", found: "CPU \(cpu), which is offline", expected: "CPUs among \(usable)")
        }
        if topology.onlineCPUs.contains(cpu) {
            return InputError(
                at: "the placement", found: "CPU \(cpu), which this process's affinity or control group excludes",
                expected: "CPUs among \(usable)")
        }
        return InputError(
            at: "the placement", found: "CPU \(cpu), which this machine does not have", expected: "CPUs among \(usable)"
        )
    }
}

extension PlacementPolicy: Encodable {
    public func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(description)
    }
}
