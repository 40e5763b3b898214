// Assigns workers to CPUs, memory nodes and replicas.

/// The CPU, memory node and replica of every worker.
public struct Placement: Sendable, Equatable, Encodable {
    /// Where one worker runs. If the worker is not pinned, everything except `rank` and `replica` is nil.
    public struct Worker: Sendable, Equatable, Codable {
        /// The number of the worker, from 0.
        public let rank: Int
        package let cpu: Int?
        /// The kernel's number of the core. A core of another package may have the same number.
        package let core: Int?
        /// The kernel's number of the CPU's package, which is its socket.
        public let package: Int?
        package let node: Int?
        /// The number of the CPU's last-level cache, counted from 0. Nil also if the kernel lists no caches.
        package let cache: Int?
        /// The node from which the worker gets its memory: its own node if that has usable memory, or else the nearest
        /// one that does.
        package let memoryNode: Int?
        /// Which node-local copy of the model the worker uses, in 0..<`replicaCount`.
        package let replica: Int

        package init(
            rank: Int, cpu: Int?, core: Int?, package: Int?, node: Int?, memoryNode: Int?, replica: Int,
            cache: Int? = nil
        ) {
            self.rank = rank
            self.cpu = cpu
            self.core = core
            self.package = package
            self.node = node
            self.cache = cache
            self.memoryNode = memoryNode
            self.replica = replica
        }
    }

    /// The policy that chose the CPUs. Some rules, such as `spread`, have no `PlacementPolicy`. For them this is an
    /// explicit list of the chosen CPUs.
    package let policy: PlacementPolicy
    /// The rule that chose the CPUs. Records store its name.
    package let rule: PlacementRule
    /// The workers by rank.
    public let workers: [Worker]
    /// The memory node of each replica, ascending; empty if workers are not pinned. There is then only replica 0.
    package let replicaNodes: [Int]
    /// The largest number of workers that share one CPU; 1 if each has its own.
    package let oversubscription: Int
    /// Warnings for the user about this placement, one line each.
    package let notices: [String]
    /// The size of each last-level cache that has a usable CPU, or 0 if its size is unknown. Empty for
    /// `unpinned(workers:)`.
    package let lastCacheBytes: [Int]
    /// Keeps other processes away from these CPUs for as long as a copy of the placement exists.
    private var claim: CPUClaims.Claim?

    private enum CodingKeys: String, CodingKey {
        case rule = "policy"
        case workers, replicaNodes, oversubscription, notices
    }

    public static func == (a: Placement, b: Placement) -> Bool {
        (a.rule, a.workers, a.replicaNodes, a.oversubscription, a.notices)
            == (b.rule, b.workers, b.replicaNodes, b.oversubscription, b.notices)
    }

    /// Places `workers` threads on the usable CPUs of a machine. If they outnumber the CPUs, the assignment wraps
    /// around. Default: as many workers as the policy suggests.
    ///
    /// If there are more CPUs than workers, the placement avoids CPUs that other processes have claimed, and then CPUs
    /// on which other programs run. `compact` and `physicalFirst` then take the free CPUs that span the fewest sockets,
    /// nodes and caches. An explicit list is used as it is.
    ///
    /// Throws for fewer than one worker, and for a CPU in an explicit list that is missing, offline or not usable.
    public init(_ policy: PlacementPolicy, workers: Int? = nil, on topology: Topology) throws(InputError) {
        try self.init(.policy(policy), workers: workers, after: nil, on: topology)
    }

    /// Returns a placement for work that only worker 0 does, in which worker 0 avoids the CPUs of other processes.
    ///
    /// A placement that has claimed its CPUs is returned unchanged. A placement that uses all CPUs has no claim. Its
    /// order is rotated so that worker 0 gets a free CPU.
    package func startingAtFreeCPU(on topology: Topology) throws(InputError) -> Placement {
        guard claim == nil else { return self }
        let single = try Placement(rule, workers: 1, on: topology)
        let freeRank = workers.firstIndex { $0.cpu == single.workers[0].cpu } ?? 0
        var moved = freeRank == 0 ? self : try Placement(rule, workers: workers.count, after: freeRank, on: topology)
        moved.claim = single.claim
        return moved
    }

    /// Places the workers by `rule`. If several processes share the machine, `earlier` is the number of workers in the
    /// processes before this one. The CPUs of those workers are skipped.
    ///
    /// Busy CPUs are avoided only if `earlier` is nil, because the processes might disagree on which CPUs are busy.
    package init(
        _ rule: PlacementRule, workers requestedCount: Int? = nil, after earlier: Int? = nil, on topology: Topology
    ) throws(InputError) {
        let count = requestedCount ?? rule.defaultWorkerCount(on: topology)
        guard count >= 1 else {
            throw InputError(at: "the number of workers", found: "\(count)", expected: "at least 1")
        }
        // This limit is far above any real need. It refuses absurd numbers before any thread starts.
        guard count <= 65_536 else {
            throw InputError(at: "the number of workers", found: "\(count)", expected: "at most 65536")
        }
        // The CPUs in the order in which workers get them; empty if workers are not pinned.
        var order: [Int]
        (order, claim) =
            try earlier == nil ? rule.order(on: topology, workers: count) : (rule.order(on: topology), nil)
        if let earlier, !order.isEmpty {
            let first = earlier % order.count
            order = Array(order[first...] + order[..<first])
        }
        let cpus: [Int?] = (0..<count).map { rank in order.isEmpty ? nil : order[rank % order.count] }
        var coreOf: [Int: Topology.Core] = [:]
        for core in topology.cores { for cpu in core.cpus { coreOf[cpu] = core } }
        let cores: [Topology.Core?] = cpus.map { cpu in cpu.flatMap { coreOf[$0] } }
        var memoryNodeOf: [Int: Int] = [:]
        for node in Set(cores.compactMap { $0?.node }) { memoryNodeOf[node] = topology.memoryNode(nearestTo: node) }
        let memoryNodes = cores.map { core in core.flatMap { memoryNodeOf[$0.node] } }

        let replicaNodes = Set(memoryNodes.compactMap { $0 }).sorted()
        let cacheOf = topology.lastCacheOfCPU
        lastCacheBytes = Self.usableLastCacheBytes(on: topology)
        self.rule = rule
        self.policy = if case .policy(let policy) = rule { policy } else { .explicit(order) }
        self.replicaNodes = replicaNodes
        self.workers = (0..<count).map { rank in
            Worker(
                rank: rank, cpu: cpus[rank], core: cores[rank]?.core,
                package: cores[rank]?.package, node: cores[rank]?.node, memoryNode: memoryNodes[rank],
                replica: memoryNodes[rank].flatMap { replicaNodes.firstIndex(of: $0) } ?? 0,
                cache: cpus[rank].flatMap { cacheOf[$0] })
        }

        // The kernel spreads unpinned threads over all usable CPUs.
        let pinnedCPUs = cpus.compactMap { $0 }
        let usedCPUs = order.isEmpty ? topology.usableCPUs.count : Set(pinnedCPUs).count
        let mostPinnedPerCPU = Dictionary(grouping: pinnedCPUs) { $0 }.values.map(\.count).max()
        let oversubscription = mostPinnedPerCPU ?? (count + usedCPUs - 1) / usedCPUs
        self.oversubscription = oversubscription

        let notice = Notices(topology: topology, rule: rule, count: count, pinnedCPUs: pinnedCPUs, usedCPUs: usedCPUs)
        var notices: [String?] = [notice.sharing(of: cores, oversubscription: oversubscription)]
        if rule.gathersWorkers, earlier == nil { notices.append(try notice.widerSpan(of: order)) }
        notices.append(notice.remoteMemory(of: self.workers))
        notices.append(notice.cpuLimit(isDefaultCount: requestedCount == nil))
        notices.append(notice.unequalSpeeds())
        self.notices = notices.compactMap { $0 }
    }

    private static func usableLastCacheBytes(on topology: Topology) -> [Int] {
        let usableCPUs = Set(topology.usableCPUs)
        let lastLevel = topology.caches.map(\.level).max()
        return topology.caches.filter {
            $0.level == lastLevel && $0.type != "Instruction" && !usableCPUs.isDisjoint(with: $0.cpus)
        }.map(\.bytes)
    }

    /// A placement of `workers` threads that are not pinned: the kernel may run them on any CPU.
    package static func unpinned(workers: Int) -> Placement {
        Placement(unpinned: workers)
    }

    private init(unpinned count: Int) {
        precondition(count >= 1, "a placement of \(count) workers")
        policy = .none
        rule = .policy(.none)
        workers = (0..<count).map {
            Worker(rank: $0, cpu: nil, core: nil, package: nil, node: nil, memoryNode: nil, replica: 0)
        }
        replicaNodes = []
        lastCacheBytes = []
        oversubscription = max(1, (count + Affinity.processCPUCount - 1) / Affinity.processCPUCount)
        notices = []
    }
}

/// The warnings about a placement of `count` workers on `usedCPUs` CPUs. A method returns nil if its warning does not
/// apply.
private struct Notices {
    let topology: Topology
    let rule: PlacementRule
    let count: Int
    let pinnedCPUs: [Int]
    let usedCPUs: Int

    /// Workers share a CPU or a core. `cores` has the core of each worker.
    func sharing(of cores: [Topology.Core?], oversubscription: Int) -> String? {
        if oversubscription > 1 {
            return "\(count) workers on \(usedCPUs) CPU\(usedCPUs == 1 ? "" : "s"): "
                + "up to \(oversubscription) workers take turns on one CPU"
        }
        guard !pinnedCPUs.isEmpty, rule != .distance(.smtSiblings) else { return nil }
        let workersByCore = cores.grouped { $0?.cpus.first }
        let sharingCount = workersByCore.filter { $0.count > 1 }.joined().count
        return sharingCount > 0 ? "\(sharingCount) of \(count) workers share a core with another worker (SMT)" : nil
    }

    /// The workers, which got the CPUs in `order`, are farther apart than they would be on an idle machine.
    func widerSpan(of order: [Int]) throws(InputError) -> String? {
        let cpusIfIdle = try rule.order(on: topology).prefix(count)
        if cpusIfIdle.elementsEqual(order.prefix(count)) { return nil }
        let excess = CPUSpan(of: pinnedCPUs, on: topology).excess(over: CPUSpan(of: cpusIfIdle, on: topology))
        return excess.map { "other programs keep some CPUs busy, so the \(count) workers span \($0)" }
    }

    func remoteMemory(of workers: [Placement.Worker]) -> String? {
        let remoteCount = workers.compactMap(\.node).count(where: topology.hasRemoteMemory)
        if remoteCount == 0 { return nil }
        return
            "the memory of \(remoteCount) of \(count) worker\(count == 1 ? "" : "s") is remote, because this process "
            + "has memory only on node\(topology.memoryNodes.count == 1 ? "" : "s") "
            + CPUList.format(topology.memoryNodes)
    }

    /// Slurm or the control group lowers the default number of workers, or the workers share a quota of CPU time.
    func cpuLimit(isDefaultCount: Bool) -> String? {
        let usable = topology.usableCoreCount
        let isDefaultCapped = isDefaultCount && !rule.selectsCPUs && count < usable
        if isDefaultCapped, count == topology.grantedCPUs {
            return "SLURM_CPUS_PER_TASK sets the default number of workers to \(count)"
        }
        guard let quota = topology.cpuQuota else { return nil }
        let limit = "the control group limits CPU time to \(quota) CPUs"
        if isDefaultCapped {
            return "\(limit): \(count) worker\(count == 1 ? "" : "s") by default, although \(usable) cores are usable"
        }
        return quota < Double(min(count, usedCPUs)) ? "\(limit), which \(count) workers share" : nil
    }

    func unequalSpeeds() -> String? {
        let speedClasses = (topology.cpusBySpeed ?? []).map(Set.init)
        let workersBySpeed = speedClasses.map { cpus in pinnedCPUs.count(where: cpus.contains) }.filter { $0 > 0 }
        guard workersBySpeed.count > 1 else { return nil }
        return "the cores differ in speed: \(workersBySpeed[0]) of \(count) workers have fast ones, "
            + "and the others will lag"
    }
}
