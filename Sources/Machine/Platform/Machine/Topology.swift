// Describes the structure of a machine and the part of it that this process may use.

import Glibc

/// Memory nodes, cores, SMT siblings and caches of a machine, and the part of it that this process may use.
public struct Topology: Sendable, Equatable, Codable {
    /// A NUMA node: CPUs and memory that are near each other. Either may be missing.
    package struct Node: Sendable, Equatable, Codable {
        /// The kernel's number; numbers may have gaps.
        package let node: Int
        /// Its online CPUs, ascending.
        package let cpus: [Int]
        /// The distances to all nodes, in the order of `Topology.nodes`. 10 is local.
        package let distances: [Int]
        /// The size of its memory; 0 if it has none or the size is unknown.
        package let bytes: Int

        package init(node: Int, cpus: [Int], distances: [Int], bytes: Int) {
            self.node = node
            self.cpus = cpus
            self.distances = distances
            self.bytes = bytes
        }
    }

    /// A physical core.
    package struct Core: Sendable, Equatable, Codable {
        /// The kernel's number of the package; -1 if unknown.
        package let package: Int
        /// The kernel's number of the core. Not unique: every package or die starts again from 0.
        package let core: Int
        package let node: Int
        /// Its online CPUs (SMT siblings), ascending.
        package let cpus: [Int]

        package init(package: Int, core: Int, node: Int, cpus: [Int]) {
            self.package = package
            self.core = core
            self.node = node
            self.cpus = cpus
        }
    }

    /// A cache, shared by the CPUs of a core or of many.
    package struct Cache: Sendable, Equatable, Codable {
        package let level: Int
        /// `Data`, `Instruction` or `Unified`.
        package let type: String
        /// Its size in bytes; 0 if unknown.
        package let bytes: Int
        /// The online CPUs that share it, ascending.
        package let cpus: [Int]

        package init(level: Int, type: String, bytes: Int, cpus: [Int]) {
            self.level = level
            self.type = type
            self.bytes = bytes
            self.cpus = cpus
        }
    }

    /// The memory nodes, ordered by number.
    package let nodes: [Node]
    /// The cores, ordered by node, then package, then core number, then CPU.
    package let cores: [Core]
    /// The caches, ordered by level, then type, then CPU.
    package let caches: [Cache]
    package let onlineCPUs: [Int]
    /// CPUs that the machine has but that are offline.
    package let offlineCPUs: [Int]
    /// On a machine with fast and slow cores: the online CPUs of each kind, the fastest kind first. Otherwise nil.
    package let cpusBySpeed: [[Int]]?
    /// The CPUs on which this process may run: online, in its affinity and in its control group. Ascending, never
    /// empty.
    package let usableCPUs: [Int]
    /// The nodes whose memory this process may use, ascending.
    package let memoryNodes: [Int]
    /// The affinity of the process; nil if unknown.
    package let affinityCPUs: [Int]?
    /// The CPUs that its control group allows; nil if there is no limit.
    package let cgroupCPUs: [Int]?
    /// The memory nodes that its control group allows; nil if there is no limit.
    package let cgroupMemoryNodes: [Int]?
    /// The CPU time that its control group allows, in CPUs; nil if there is no quota.
    package let cpuQuota: Double?
    /// The number of CPUs that Slurm has granted. Slurm does not always enforce it.
    var grantedCPUs: Int?
    /// The CPUs that the kernel has isolated. They are not encoded.
    var isolatedCPUs: Set<Int> = []
    /// Whether memory can be placed on nodes. For a topology read from copied files, this is true if it has more than
    /// one node.
    package let numaAvailable: Bool
    /// Warnings for the user, one line each.
    package let notices: [String]
    /// The number of threads of other programs on each CPU when the topology was read. CPUs without any are left out.
    /// Empty if the topology was read from copies of another machine's files. It is not encoded.
    package var busyCPUs: [Int: Int] = [:]
    /// The registry in which placements claim their CPUs; nil for another machine. It is not encoded.
    package var claims: CPUClaims?

    private enum CodingKeys: CodingKey {
        case nodes, cores, caches, onlineCPUs, offlineCPUs, usableCPUs, memoryNodes, affinityCPUs, cgroupCPUs
        case cgroupMemoryNodes, cpuQuota, numaAvailable, notices, cpusBySpeed
    }

    /// The machine this process runs on, within the calling thread's affinity.
    package static func ofThisMachine() throws(InputError) -> Topology {
        var topology = try ignoringLoad()
        topology.busyCPUs = BusyCPUs.now()
        return topology
    }

    /// Like `ofThisMachine`, but without `busyCPUs`, which is slow to compute on a busy machine.
    package static func ignoringLoad() throws(InputError) -> Topology {
        var topology = try Topology(files: MachineFiles(root: "/"), isThisMachine: true, place: "/sys")
        topology.claims = .ofThisMachine
        topology.grantedCPUs = unsafe getenv("SLURM_CPUS_PER_TASK").flatMap { Int(unsafe String(cString: $0)) }
        return topology
    }

    /// The topology of a machine that is described by copies of its files. `machineRoot` is the folder with its `sys`,
    /// its `proc` and the control-group mounts named in `proc/self/mountinfo` or `proc/mounts`.
    ///
    /// The affinity is read from `proc/self/status` if that file exists. Throws if `sys/devices/system/cpu` cannot be
    /// read or no CPU is usable.
    public init(machineRoot: String) throws(InputError) {
        if machineRoot.isEmpty {
            // Refuses an empty path, which would silently read this machine's files.
            throw InputError(at: "the described machine", found: "an empty path", expected: Self.machineFolder)
        }
        try self.init(files: MachineFiles(root: machineRoot), isThisMachine: false, place: machineRoot)
    }

    private static let machineFolder = "a folder that holds the sys and proc of a machine"

    private init(files: MachineFiles, isThisMachine: Bool, place: String) throws(InputError) {
        let reader = SysfsReader(files)
        let status = reader.processStatus()
        // Asks the kernel directly for the affinity. That is correct even in a container whose sysfs is not, so these
        // CPUs are the fallback below. They are empty for another machine, or if the kernel does not answer.
        let threadCPUs = isThisMachine ? Set(Affinity.ofCallingThread()) : []
        let affinity = threadCPUs.isEmpty ? status.cpus : threadCPUs
        let fallback: (present: Set<Int>, online: Set<Int>)? = threadCPUs.isEmpty ? nil : (threadCPUs, threadCPUs)
        guard let cpus = reader.cpus() ?? fallback else {
            throw InputError(
                at: place, found: "no readable folder sys/devices/system/cpu", expected: Self.machineFolder)
        }
        // Adds the CPUs that are online but missing from the list. LXC renumbers that list from 0, while the affinity
        // keeps the host's numbers.
        let unlisted = (affinity ?? []).filter { cpu in
            cpus.present.contains(cpu) && !cpus.online.contains(cpu)
                && files.integer("/sys/devices/system/cpu/cpu\(cpu)/online") == 1
        }
        let online = cpus.online.union(unlisted).union(threadCPUs)
        let limits = ControlGroup(of: files)
        let allowedByAll = [affinity, limits.cpus].compactMap { $0 }.reduce(online) { $0.intersection($1) }
        let usable = allowedByAll.isEmpty ? threadCPUs : allowedByAll
        guard !usable.isEmpty else {
            throw Self.noUsableCPU(at: place, online: online, affinity: affinity, controlGroup: limits.cpus)
        }

        let sysfsNodes = try reader.nodes(online: online, place: place)
        let hasSeveralNodes = sysfsNodes.count > 1
        nodes = Self.makeNodes(from: sysfsNodes, asksLibnuma: isThisMachine)
        let processors =
            isThisMachine
            ? Processors.ofThisMachine(online: online, nodes: nodes) : Processors(reader, online: online, nodes: nodes)
        cores = processors.cores
        caches = processors.caches
        onlineCPUs = online.sorted()
        offlineCPUs = cpus.present.subtracting(online).sorted()
        cpusBySpeed = reader.cpusBySpeed(online: online)
        usableCPUs = usable.sorted()
        let boundNodes = isThisMachine ? NUMA.boundNodes : nil
        let nodesWithMemory = Set(sysfsNodes.filter(\.hasMemory).map(\.number))
        let nodeLimits = [status.memoryNodes, limits.memoryNodes, boundNodes].compactMap { $0 }
        memoryNodes = nodeLimits.reduce(nodesWithMemory) { $0.intersection($1) }.sorted()
        affinityCPUs = affinity?.sorted()
        cgroupCPUs = limits.cpus?.sorted()
        cgroupMemoryNodes = limits.memoryNodes?.sorted()
        cpuQuota = limits.cpuQuota
        numaAvailable = isThisMachine ? NUMA.isAvailable : hasSeveralNodes
        // With a single node, it does not matter who places the memory.
        let numaNotice = isThisMachine && hasSeveralNodes ? NUMA.notice : nil
        notices = limits.notices + [numaNotice].compactMap { $0 }
        isolatedCPUs = reader.isolatedCPUs()
    }

    private static func noUsableCPU(
        at place: String, online: Set<Int>, affinity: Set<Int>?, controlGroup: Set<Int>?
    ) -> InputError {
        func list(_ cpus: Set<Int>?) -> String { cpus.map { CPUList.format($0.sorted()) } ?? "any" }
        let sets = "online \(list(online)), affinity \(list(affinity)), control group \(list(controlGroup))"
        return InputError(
            at: place, found: "no usable CPU (\(sets))", expected: "at least one CPU that is in all three")
    }

    /// With `asksLibnuma`, the distances and sizes that libnuma knows replace those from sysfs.
    private static func makeNodes(from sysfsNodes: [SysfsReader.Node], asksLibnuma: Bool) -> [Node] {
        sysfsNodes.map { node -> Node in
            var distances = node.distances
            var bytes = node.bytes
            if asksLibnuma {
                for (index, other) in sysfsNodes.enumerated() {
                    if let distance = NUMA.distance(node.number, other.number) { distances[index] = distance }
                }
                bytes = NUMA.bytes(ofNode: node.number) ?? bytes
            }
            return Node(node: node.number, cpus: node.cpus.sorted(), distances: distances, bytes: bytes ?? 0)
        }
    }

    /// The number of physical cores of which this process may use at least one CPU.
    package var usableCoreCount: Int {
        let usable = Set(usableCPUs)
        return cores.count { core in core.cpus.contains { usable.contains($0) } }
    }

    /// The default number of workers: one per usable core. It is capped by the control group's CPU quota, rounded up,
    /// and by `SLURM_CPUS_PER_TASK`.
    package var defaultWorkerCount: Int {
        let most = min(usableCoreCount, max(1, grantedCPUs ?? .max))
        guard let cpuQuota, cpuQuota < Double(most) else { return most }
        return max(1, Int(cpuQuota.rounded(.up)))
    }

    /// The cores of each kind, the fastest kind first.
    var coresBySpeed: [[Core]] {
        guard let cpusBySpeed else { return [cores] }
        return cpusBySpeed.map { kind -> [Core] in
            let cpus = Set(kind)
            return cores.filter { core in core.cpus.first.map(cpus.contains) ?? false }
        }
    }

    /// Whether a thread on `node` gets its memory from another node.
    func hasRemoteMemory(on node: Int) -> Bool { !memoryNodes.isEmpty && !memoryNodes.contains(node) }

    /// The CPUs of each last-level cache.
    package var lastLevelCacheCPUs: [[Int]] {
        let data = caches.filter { $0.type != "Instruction" }
        let lastLevel = data.map(\.level).max()
        return data.filter { $0.level == lastLevel }.map(\.cpus)
    }

    /// The usable memory node nearest to `node`: `node` itself if possible, and the lowest number among equally near
    /// ones; nil if no memory node is usable.
    func memoryNode(nearestTo node: Int) -> Int? {
        if memoryNodes.contains(node) { return node }
        guard let from = nodes.first(where: { $0.node == node }) else { return memoryNodes.first }
        let candidates = zip(nodes, from.distances).map { (node: $0.node, distance: $1) }
        return candidates.filter { memoryNodes.contains($0.node) }.min { $0.distance < $1.distance }?.node
    }
}
