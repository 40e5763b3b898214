// Chooses CPUs that are a given distance apart.

/// How far apart workers are placed, from near to far. "L3" stands for any last-level cache.
///
/// The workers are spread over one part of the machine, such as a node. If there are two workers, they are exactly the
/// chosen distance apart. If there are more, no pair is farther apart than that.
package enum CPUDistance: String, Sendable, CaseIterable {
    /// On the SMT siblings of as few cores as possible, within one L3.
    case smtSiblings = "smt-siblings"
    /// On different cores of one L3.
    case oneL3 = "one-l3"
    /// On different L3s of one node.
    case acrossL3s = "across-l3s"
    /// On different nodes of one socket.
    case acrossNodes = "across-nodes"
    case acrossSockets = "across-sockets"

    /// The number of workers that fit at this distance; 0 if no two usable CPUs are this far apart. Except for
    /// `smtSiblings`, each worker has a core of its own.
    package func capacity(on topology: Topology) -> Int {
        let cores = cores(on: topology)
        return self == .smtSiblings ? cores.reduce(0) { $0 + $1.cpus.count } : cores.count
    }

    /// The CPUs in the order in which workers are assigned to them. Throws if the usable CPUs do not have this
    /// distance.
    func order(on topology: Topology) throws(InputError) -> [Int] {
        let cores = cores(on: topology)
        if cores.isEmpty {
            let present = Self.allCases.filter { $0.capacity(on: topology) > 0 }.map(\.rawValue)
            throw InputError(
                at: "the placement", found: rawValue,
                expected: "a distance between the usable CPUs: "
                    + (present.isEmpty ? "there is none" : present.joined(separator: ", ")))
        }
        return self == .smtSiblings ? cores.flatMap(\.cpus) : Self.interleavedCPUs(of: cores)
    }

    /// Goes round robin over the sockets, within them over the nodes, and within those over the caches. So each part
    /// gets equally many workers as long as it has room, even if another has more caches. SMT siblings come last.
    private static func interleavedCPUs(of cores: [UsableCore]) -> [Int] {
        func overCaches(_ node: [UsableCore]) -> [UsableCore] { node.grouped(by: \.cache).inTurn() }
        func overNodes(_ socket: [UsableCore]) -> [UsableCore] { socket.grouped(by: \.node).map(overCaches).inTurn() }
        let overSockets = cores.grouped(by: \.package).map(overNodes).inTurn()
        return overSockets.map(\.cpus).inTurn()
    }

    /// The cores on which workers are placed at this distance. They are the usable cores of one cache, node or socket
    /// in which the distance occurs, or of the whole machine. The candidate with the most cores is chosen, and on a tie
    /// the least busy one.
    private func cores(on topology: Topology) -> [UsableCore] {
        func cost(_ part: [UsableCore]) -> (Int, Int) {
            let otherThreads = part.flatMap(\.cpus).reduce(0) { $0 + topology.busyCPUs[$1, default: 0] }
            return (-part.count, otherThreads)
        }
        return candidates(among: UsableCore.all(on: topology)).min { cost($0) < cost($1) } ?? []
    }

    /// The cores of each cache, node, socket or machine in which this distance occurs.
    private func candidates(among cores: [UsableCore]) -> [[UsableCore]] {
        // Low-power cores outside every L3 form no L3 of their own.
        let cores = cores.contains { $0.cache != nil } ? cores.filter { $0.cache != nil } : cores
        let sockets = cores.grouped(by: \.package)
        let nodes = sockets.flatMap { $0.grouped(by: \.node) }
        let caches = nodes.flatMap { $0.grouped(by: \.cache) }
        return switch self {
        case .smtSiblings: caches.map { cache in cache.filter { $0.cpus.count > 1 } }.filter { !$0.isEmpty }
        case .oneL3: caches.filter { $0.count > 1 }
        case .acrossL3s: nodes.filter { $0.grouped(by: \.cache).count > 1 }
        case .acrossNodes: sockets.filter { $0.grouped(by: \.node).count > 1 }
        case .acrossSockets: sockets.count > 1 ? [cores] : []
        }
    }
}
