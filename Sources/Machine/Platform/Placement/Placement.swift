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
        let first = workers.firstIndex { $0.cpu == single.workers[0].cpu } ?? 0
        var moved = first == 0 ? self : try Placement(rule, workers: workers.count, after: first, on: topology)
        moved.claim = single.claim
        return moved
    }

    /// Places the workers by `rule`. If several processes share the machine, `earlier` is the number of workers in the
    /// processes before this one. The CPUs of those workers are skipped.
    ///
    /// Busy CPUs are avoided only if `earlier` is nil, because the processes might disagree on which CPUs are busy.
    package init(_ rule: PlacementRule, workers: Int? = nil, after earlier: Int? = nil, on topology: Topology)
        throws(InputError)
    {
        let count = workers ?? rule.defaultWorkerCount(on: topology)
        guard count >= 1 else {
            throw InputError(at: "the number of workers", found: "\(count)", expected: "at least 1")
        }
        // This limit is far above any real need. It refuses absurd numbers before any thread starts.
        guard count <= 65_536 else {
            throw InputError(at: "the number of workers", found: "\(count)", expected: "at most 65536")
        }
        var order: [Int]
        (order, claim) =
            try earlier == nil ? rule.order(on: topology, workers: count) : (rule.order(on: topology), nil)
        if let earlier, !order.isEmpty {
            let first = earlier % order.count
            order = Array(order[first...] + order[..<first])
        }
        var coreOf: [Int: Topology.Core] = [:]
        for core in topology.cores { for cpu in core.cpus { coreOf[cpu] = core } }
        let cores = (0..<count).map { rank in order.isEmpty ? nil : coreOf[order[rank % order.count]] }
        var nearest: [Int: Int] = [:]
        for node in Set(cores.compactMap { $0?.node }) { nearest[node] = topology.memoryNode(nearestTo: node) }
        let memoryNodes = cores.map { core in core.flatMap { nearest[$0.node] } }

        let replicaNodes = Set(memoryNodes.compactMap { $0 }).sorted()
        let cacheOf = topology.lastCacheOfCPU
        let usableCPUs = Set(topology.usableCPUs)
        let lastLevel = topology.caches.map(\.level).max()
        lastCacheBytes = topology.caches.filter {
            $0.level == lastLevel && $0.type != "Instruction" && !usableCPUs.isDisjoint(with: $0.cpus)
        }.map(\.bytes)
        self.rule = rule
        self.policy = if case .policy(let policy) = rule { policy } else { .explicit(order) }
        self.replicaNodes = replicaNodes
        self.workers = (0..<count).map { rank in
            let cpu = order.isEmpty ? nil : order[rank % order.count]
            return Worker(
                rank: rank, cpu: cpu, core: cores[rank]?.core,
                package: cores[rank]?.package, node: cores[rank]?.node, memoryNode: memoryNodes[rank],
                replica: memoryNodes[rank].flatMap { replicaNodes.firstIndex(of: $0) } ?? 0,
                cache: cpu.flatMap { cacheOf[$0] })
        }

        // The kernel spreads unpinned threads over all usable CPUs.
        let pinned = self.workers.compactMap(\.cpu)
        let usedCPUs = order.isEmpty ? topology.usableCPUs.count : Set(pinned).count
        let perCPU = Dictionary(grouping: pinned) { $0 }.values.map(\.count).max()
        let oversubscription = perCPU ?? (count + usedCPUs - 1) / usedCPUs
        self.oversubscription = oversubscription
        var notices: [String] = []
        if oversubscription > 1 {
            notices.append(
                "\(count) workers on \(usedCPUs) CPU\(usedCPUs == 1 ? "" : "s"): up to \(oversubscription) workers take turns on one CPU"
            )
        } else if !pinned.isEmpty, rule != .distance(.smtSiblings) {
            let sharing = cores.grouped { $0?.cpus.first }.filter { $0.count > 1 }.joined().count
            if sharing > 0 { notices.append("\(sharing) of \(count) workers share a core with another worker (SMT)") }
        }
        // `usual` has the CPUs that the workers would get on an idle machine.
        if rule.gathersWorkers, earlier == nil, case let usual = try rule.order(on: topology).prefix(count),
            !usual.elementsEqual(order.prefix(count)),
            let excess = CPUSpan(of: pinned, on: topology).excess(over: CPUSpan(of: usual, on: topology))
        {
            notices.append("other programs keep some CPUs busy, so the \(count) workers span \(excess)")
        }
        if case let remote = self.workers.filter({ $0.node.map(topology.hasRemoteMemory) == true }), !remote.isEmpty {
            notices.append(
                "the memory of \(remote.count) of \(count) worker\(count == 1 ? "" : "s") is remote, because this process "
                    + "has memory only on node\(topology.memoryNodes.count == 1 ? "" : "s") "
                    + CPUList.format(topology.memoryNodes))
        }
        let usable = topology.usableCoreCount
        let isDefaultCapped = workers == nil && !rule.hasOwnCPUs && count < usable
        if isDefaultCapped, count == topology.grantedCPUs {
            notices.append("SLURM_CPUS_PER_TASK sets the default number of workers to \(count)")
        } else if isDefaultCapped, let quota = topology.cpuQuota {
            notices.append(
                "the control group limits CPU time to \(quota) CPUs: \(count) worker\(count == 1 ? "" : "s") by default, "
                    + "although \(usable) cores are usable")
        } else if let quota = topology.cpuQuota, quota < Double(min(count, usedCPUs)) {
            notices.append("the control group limits CPU time to \(quota) CPUs, which \(count) workers share")
        }
        let speedClasses = (topology.cpusBySpeed ?? []).map(Set.init)
        let workersBySpeed = speedClasses.map { cpus in pinned.count(where: cpus.contains) }.filter { $0 > 0 }
        if workersBySpeed.count > 1 {
            notices.append(
                "the cores differ in speed: \(workersBySpeed[0]) of \(count) workers have fast ones, and the others will lag"
            )
        }
        self.notices = notices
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
