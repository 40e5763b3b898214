// Measures how far apart some CPUs are.

/// The numbers of sockets, memory nodes and last-level caches over which some CPUs are spread.
struct CPUSpan: Comparable {
    let sockets: Int
    let nodes: Int
    let caches: Int

    init(of cores: [UsableCore]) {
        sockets = Set(cores.map(\.package)).count
        nodes = Set(cores.map(\.node)).count
        caches = Set(cores.map(\.cache)).count
    }

    init(of cpus: some Sequence<Int>, on topology: Topology) {
        let cpus = Set(cpus)
        self.init(of: UsableCore.all(on: topology).filter { !cpus.isDisjoint(with: $0.cpus) })
    }

    static func < (a: Self, b: Self) -> Bool { (a.sockets, a.nodes, a.caches) < (b.sockets, b.nodes, b.caches) }

    /// The largest kind of part of which this span has more than `usual`, such as `2 sockets instead of 1`.
    func excess(over usual: CPUSpan) -> String? {
        if sockets > usual.sockets { return "\(sockets) sockets instead of \(usual.sockets)" }
        if nodes > usual.nodes { return "\(nodes) NUMA nodes instead of \(usual.nodes)" }
        return caches > usual.caches ? "\(caches) L3 caches instead of \(usual.caches)" : nil
    }
}
