// Defines the policies that distribute workers over a machine's CPUs.

/// The order in which workers are assigned to CPUs. The named policies take fast cores before slow ones.
/// `compact` and `physicalFirst` begin with the nodes whose memory the process may use.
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

    static let named: [PlacementPolicy] = [.compact, .scatter, .physicalFirst, .none]

    /// A policy by name, or a list of CPUs such as `0-3,8`.
    public init(parsing text: String) throws(InputError) {
        if let policy = Self.named.first(where: { $0.description == text }) {
            self = policy
        } else if let cpus = try? CPUList.parse(text, at: "the placement") {
            self = .explicit(cpus)
        } else {
            throw InputError(
                at: "the placement", unknown: text, expected: Self.named.map(\.description),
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
    package func defaultWorkerCount(on topology: Topology) -> Int {
        if case .explicit(let cpus) = self { return cpus.count }
        return topology.defaultWorkerCount
    }

    /// The CPUs in the order in which workers are assigned to them; empty for `none`.
    package func order(on topology: Topology) throws(InputError) -> [Int] {
        let usable = Set(topology.usableCPUs)
        func usableCPUs(of core: Topology.Core) -> [Int] { core.cpus.filter { usable.contains($0) } }
        let speedClasses = topology.coresBySpeed
        let local = speedClasses.joined().filter { !topology.hasRemoteMemory(on: $0.node) }
        let remote = speedClasses.joined().filter { topology.hasRemoteMemory(on: $0.node) }
        let localFirst: [Topology.Core] = local + remote
        switch self {
        case .none: return []
        case .compact: return localFirst.flatMap(usableCPUs)
        case .physicalFirst: return localFirst.map(usableCPUs).inTurn()
        case .scatter:
            // `groups[k][speed]` has the k-th usable CPU of every core in that speed class.
            var groups: [[[CoreCPU]]] = []
            for (speed, cores) in speedClasses.enumerated() {
                for core in cores {
                    for (sibling, cpu) in usableCPUs(of: core).enumerated() {
                        if sibling == groups.count { groups.append(speedClasses.map { _ in [] }) }
                        groups[sibling][speed].append((core, cpu))
                    }
                }
            }
            return groups.joined().flatMap { group -> [Int] in Self.scattered(group) }
        case .explicit(let cpus):
            for cpu in cpus where !usable.contains(cpu) {
                throw Self.refusal(of: cpu, among: cpus, on: topology)
            }
            return cpus
        }
    }

    private typealias CoreCPU = (core: Topology.Core, cpu: Int)

    /// Orders CPUs round robin over the nodes, and within a node round robin over its packages.
    private static func scattered(_ cpus: [CoreCPU]) -> [Int] {
        let nodes = Dictionary(grouping: cpus) { $0.core.node }.sorted { $0.key < $1.key }
        return nodes.map { node -> [Int] in
            let packages = Dictionary(grouping: node.value) { $0.core.package }.sorted { $0.key < $1.key }
            return packages.map { $0.value.map(\.cpu) }.inTurn()
        }.inTurn()
    }

    /// The error for a `cpu` of an explicit list that the process may not use, with the cause and a way out.
    private static func refusal(of cpu: Int, among cpus: [Int], on topology: Topology) -> InputError {
        func error(_ cause: String, or wayOut: String? = nil) -> InputError {
            let usable = "CPUs among \(CPUList.format(topology.usableCPUs))"
            return InputError(
                at: "the placement", found: "CPU \(cpu), which \(cause)",
                expected: usable + (wayOut.map { "; or \($0)" } ?? ""))
        }
        if topology.offlineCPUs.contains(cpu) { return error("is offline", or: "have root run chcpu -e \(cpu)") }
        guard topology.onlineCPUs.contains(cpu) else { return error("this machine does not have") }
        // The control group comes first, because no affinity can override it.
        if topology.cgroupCPUs?.contains(cpu) == false {
            return error("this process's control group excludes", or: "give the job or container that CPU")
        }
        return error(
            topology.isolatedCPUs.contains(cpu) ? "the kernel has isolated" : "this process's affinity excludes",
            or: "start the program with taskset -c \(CPUList.format(Set(cpus).sorted()))")
    }
}

extension PlacementPolicy: Encodable {
    public func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(description)
    }
}
