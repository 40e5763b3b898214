// Orders cores so that consecutive workers are far apart.

/// A core of which this process may use at least one CPU, and the parts of the machine that it belongs to.
struct UsableCore {
    /// The number of the socket.
    let package: Int
    let node: Int
    /// The index in `Topology.lastLevelCacheCPUs`; nil if the kernel lists no cache for this core.
    let cache: Int?
    /// The core's CPUs that this process may use.
    let cpus: [Int]

    /// All usable cores, the fast ones first.
    static func all(on topology: Topology) -> [UsableCore] {
        let usable = Set(topology.usableCPUs)
        let cacheOf = topology.lastCacheOfCPU
        return topology.coresBySpeed.joined().compactMap { core in
            let cpus = core.cpus.filter(usable.contains)
            return cpus.first.map { UsableCore(package: core.package, node: core.node, cache: cacheOf[$0], cpus: cpus) }
        }
    }

    /// The CPUs of `cores`, round robin over the last-level caches. The caches alternate between sockets, and within a
    /// socket between nodes. Cores without such a cache follow, and SMT siblings come last.
    static func spread(_ cores: [UsableCore]) -> [Int] {
        func overCaches(_ cores: [UsableCore]) -> [UsableCore] {
            let cachesBySocket = cores.grouped(by: \.package).map { socket in
                socket.grouped(by: \.node).map { node in node.grouped(by: \.cache) }.inTurn()
            }
            // `inTurn` interleaves lists: first the sockets' lists of caches, then the caches' lists of cores.
            let caches = cachesBySocket.inTurn()
            return caches.inTurn()
        }
        let ordered = overCaches(cores.filter { $0.cache != nil }) + overCaches(cores.filter { $0.cache == nil })
        return ordered.map(\.cpus).inTurn()
    }
}

extension Topology {
    /// The index in `lastLevelCacheCPUs` of each CPU's cache.
    var lastCacheOfCPU: [Int: Int] {
        var cacheOf: [Int: Int] = [:]
        for (index, cpus) in lastLevelCacheCPUs.enumerated() { for cpu in cpus { cacheOf[cpu] = index } }
        return cacheOf
    }
}
