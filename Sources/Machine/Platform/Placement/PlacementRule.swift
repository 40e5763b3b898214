// Defines all placements that a front end can name.

/// A `PlacementPolicy`, or a placement that depends on the caches. The latter cannot be new cases of `PlacementPolicy`,
/// because that would break existing programs that switch over it.
package enum PlacementRule: Sendable, Equatable, CustomStringConvertible {
    case policy(PlacementPolicy)
    /// Round robin over the last-level caches of the whole machine.
    case spread
    case distance(CPUDistance)

    /// All rules that have a name.
    package static let named: [PlacementRule] =
        PlacementPolicy.named.map { .policy($0) } + [.spread] + CPUDistance.allCases.map { .distance($0) }

    /// A rule by name, or a list of CPUs such as `0-3,8`. An error also lists `otherNames`, which the caller accepts.
    package init(parsing text: String, otherNames: [String] = []) throws(InputError) {
        if let rule = Self.named.first(where: { $0.description == text }) {
            self = rule
        } else if let policy = try? PlacementPolicy(parsing: text) {
            self = .policy(policy)
        } else {
            throw InputError(
                at: "the placement", unknown: text, expected: Self.named.map(\.description) + otherNames,
                as: "CPUs such as 0-3,8 or a policy: ")
        }
    }

    package var description: String {
        switch self {
        case .policy(let policy): policy.description
        case .spread: "spread"
        case .distance(let distance): distance.rawValue
        }
    }

    /// Whether the rule selects specific CPUs, as a list and a distance do. The other rules only put all CPUs in an
    /// order.
    package var selectsCPUs: Bool {
        switch self {
        case .policy(.explicit), .distance: true
        case .policy, .spread: false
        }
    }

    /// Whether the rule keeps the workers close together.
    var gathersWorkers: Bool { self == .policy(.compact) || self == .policy(.physicalFirst) }

    /// The default number of workers. For a distance, it is the number that fit at that distance, and at least 2.
    package func defaultWorkerCount(on topology: Topology) -> Int {
        switch self {
        case .policy(let policy): policy.defaultWorkerCount(on: topology)
        case .spread: topology.defaultWorkerCount
        case .distance(let distance): max(2, min(distance.capacity(on: topology), topology.defaultWorkerCount))
        }
    }

    /// The CPUs in the order in which workers are assigned to them; empty if workers are not pinned.
    func order(on topology: Topology) throws(InputError) -> [Int] {
        switch self {
        case .policy(let policy): return try policy.order(on: topology)
        case .spread: return UsableCore.spread(UsableCore.all(on: topology))
        case .distance(let distance): return try distance.order(on: topology)
        }
    }

    /// The CPUs in the order in which `workers` workers are assigned to them. If the workers do not need all CPUs, it
    /// also claims the ones that they get.
    ///
    /// If other programs use the first CPUs of the order, a rule that gathers workers takes the free cores that are
    /// closest together. For other rules, and if too few cores are free, the order is rotated so that the workers get
    /// the CPUs with the fewest claims of other processes. Ties go to the CPUs that run the fewest threads of other
    /// programs.
    func order(on topology: Topology, workers: Int) throws(InputError) -> (cpus: [Int], claim: CPUClaims.Claim?) {
        var order = try order(on: topology)
        let needsAllCPUs = Set(order.prefix(workers)).count == topology.usableCPUs.count
        if order.isEmpty || needsAllCPUs { return (order, nil) }
        // Changes `order`, and returns the CPUs to claim. `claimed` counts the other processes that claim each CPU.
        func reorder(claimed: [Int: Int]) -> Set<Int> {
            if selectsCPUs { return Set(order.prefix(workers)) }
            let claimLoads = Self.loads(of: claimed, on: topology)
            let threadLoads = Self.loads(of: topology.busyCPUs, on: topology)
            let taken = Set(claimLoads.keys).union(threadLoads.keys)
            if gathersWorkers, !taken.isDisjoint(with: order.prefix(workers)) {
                let free = FreeCores(on: topology, taken: taken, usesSiblings: self == .policy(.compact))
                if let closest = free.closestCPUs(for: workers) {
                    order = closest
                    return Set(closest)
                }
            }
            let claims = Self.windowSums(of: claimLoads, in: order, window: workers)
            let threads = Self.windowSums(of: threadLoads, in: order, window: workers)
            let start = claims.indices.min { (claims[$0], threads[$0]) < (claims[$1], threads[$1]) } ?? 0
            order = Array(order[start...] + order[..<start])
            return Set(order.prefix(workers))
        }
        let claim = topology.claims?.claim(reorder)
        // The topology of another machine has no registry of claims.
        if claim == nil { _ = reorder(claimed: [:]) }
        return (order, claim)
    }

    /// Returns the load of each CPU that has any. `counts` has the number of claims or threads on each CPU.
    ///
    /// A CPU's load is the sum of the counts on its whole core, because SMT siblings slow each other down. The CPU's
    /// own count is added once more, so that a free sibling is preferred to a busy CPU.
    private static func loads(of counts: [Int: Int], on topology: Topology) -> [Int: Int] {
        var load = counts
        for core in topology.cores where !counts.isEmpty {
            let ofCore = core.cpus.reduce(0) { $0 + counts[$1, default: 0] }
            for cpu in core.cpus { load[cpu, default: 0] += ofCore }
        }
        return load.filter { $0.value > 0 }
    }

    /// Returns the total load of every `window` consecutive CPUs in `order`.
    private static func windowSums(of load: [Int: Int], in order: [Int], window: Int) -> [Int] {
        var prefixSums = [0]
        for cpu in order { prefixSums.append(prefixSums[prefixSums.count - 1] + load[cpu, default: 0]) }
        return zip(prefixSums, prefixSums.dropFirst(window)).map { $1 - $0 }
    }
}

extension PlacementRule: Encodable {
    package func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(description)
    }
}
