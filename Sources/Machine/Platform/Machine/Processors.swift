// Reads the cores and caches of a machine, and remembers those of this one.

/// The cores and caches of the CPUs that are online.
struct Processors {
    let cores: [Topology.Core]
    let caches: [Topology.Cache]
    private let online: Set<Int>

    private static let known = Locked<Processors?>(nil)

    init(_ reader: SysfsReader, online: Set<Int>, nodes: [Topology.Node]) {
        cores = reader.cores(online: online, nodes: nodes)
        caches = reader.caches(online: online)
        self.online = online
    }

    /// This machine's cores and caches. The result is cached until the set of online CPUs changes, because reading it
    /// takes 20 files per CPU.
    static func ofThisMachine(online: Set<Int>, nodes: [Topology.Node]) -> Processors {
        if let cached = known.withLock({ $0 }), cached.online == online { return cached }
        let read = Processors(SysfsReader(MachineFiles(root: "/")), online: online, nodes: nodes)
        known.withLock { $0 = read }
        return read
    }
}
