// Orders cores so that consecutive workers are far apart.

/// A core of which this process may use at least one CPU, and the parts of the machine that it belongs to.
struct UsableCore {
    let package: Int
    let node: Int
    /// The index in `Topology.lastCaches`; nil if the kernel lists no caches, or if the core lies outside all of them.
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
        func spread(_ cores: [UsableCore]) -> [UsableCore] {
            let cachesBySocket = cores.grouped(by: \.package).map { socket in
                socket.grouped(by: \.node).map { $0.grouped(by: \.cache) }.inTurn()
            }
            return cachesBySocket.inTurn().inTurn()
        }
        let ordered = spread(cores.filter { $0.cache != nil }) + spread(cores.filter { $0.cache == nil })
        return ordered.map(\.cpus).inTurn()
    }
}

extension Topology {
    /// The index in `lastCaches` of each CPU's cache.
    var lastCacheOfCPU: [Int: Int] {
        var cacheOf: [Int: Int] = [:]
        for (index, cpus) in lastCaches.enumerated() { for cpu in cpus { cacheOf[cpu] = index } }
        return cacheOf
    }
}
