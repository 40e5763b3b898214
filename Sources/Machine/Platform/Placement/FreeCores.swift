// Chooses free CPUs that are close together.

/// The fast cores that no other program uses.
struct FreeCores {
    /// The cores whose own node has usable memory, and the others.
    private let local, remote: [UsableCore]
    /// The caches that a free core would share with another program.
    private let busyCaches: Set<Int?>
    private let usesSiblings: Bool

    /// `taken` has all CPUs of the cores that other programs use. Without `usesSiblings`, each core gets one worker.
    init(on topology: Topology, taken: Set<Int>, usesSiblings: Bool) {
        let usable = UsableCore.all(on: topology)
        func hasUsableCore(_ cpus: Set<Int>) -> Bool { usable.contains { cpus.contains($0.cpus[0]) } }
        // Nil if all cores are equally fast.
        let fastestCPUs = topology.cpusBySpeed?.map(Set.init).first(where: hasUsableCore)
        func isFast(_ core: UsableCore) -> Bool { fastestCPUs?.contains(core.cpus[0]) ?? true }
        let cacheOf = topology.lastCacheOfCPU
        let cores = usable.filter { !taken.contains($0.cpus[0]) && isFast($0) }
        local = cores.filter { !topology.hasRemoteMemory(on: $0.node) }
        remote = cores.filter { topology.hasRemoteMemory(on: $0.node) }
        busyCaches = Set(taken.map { cacheOf[$0] })
        self.usesSiblings = usesSiblings
    }

    /// The CPUs for `workers` workers that span the fewest sockets, then nodes, then caches. Ties go to caches that no
    /// other program uses. Cores with remote memory take only the remaining workers. Nil if too few cores are free.
    func closestCPUs(for workers: Int) -> [Int]? {
        guard room(on: local + remote) >= workers else { return nil }
        let localWorkers = min(workers, room(on: local))
        return closestCPUs(for: localWorkers, among: local) + closestCPUs(for: workers - localWorkers, among: remote)
    }

    private func closestCPUs(for workers: Int, among cores: [UsableCore]) -> [Int] {
        if workers == 0 { return [] }
        let chosen = closest(among: cores, for: workers, levels: [{ $0.package }, { $0.node }, { $0.cache }])
        return Array(chosen.flatMap { usesSiblings ? $0.cpus : [$0.cpus[0]] }.prefix(workers))
    }

    /// The number of workers that fit on these cores.
    private func room(on cores: [UsableCore]) -> Int { cores.reduce(0) { $0 + (usesSiblings ? $1.cpus.count : 1) } }

    /// Narrows `cores` down, level by level. A level returns the part that a core belongs to: its socket, node or
    /// cache. Each part with room for all workers is tried. If there is none, the largest parts are kept together.
    private func closest(
        among cores: [UsableCore], for workers: Int, levels: ArraySlice<(UsableCore) -> Int?>
    ) -> [UsableCore] {
        guard let partOf = levels.first else { return Array(fewest(of: cores.map { [$0] }, for: workers).joined()) }
        let parts = cores.grouped(by: partOf)
        var candidates = parts.filter { room(on: $0) >= workers }
        if candidates.isEmpty {
            let largestFirst = parts.sorted { room(on: $0) > room(on: $1) }
            let keptParts = Set(fewest(of: largestFirst, for: workers).map { partOf($0[0]) })
            candidates = [cores.filter { keptParts.contains(partOf($0)) }]
        }
        return candidates.map { closest(among: $0, for: workers, levels: levels.dropFirst()) }
            .min { cost(of: $0) < cost(of: $1) } ?? cores
    }

    /// The first parts that together have room for the workers.
    private func fewest(of parts: [[UsableCore]], for workers: Int) -> ArraySlice<[UsableCore]> {
        var placed = 0
        return parts.prefix { part in
            defer { placed += room(on: part) }
            return placed < workers
        }
    }

    /// How far the cores are spread, and then how many caches they share with other programs.
    private func cost(of cores: [UsableCore]) -> (CPUSpan, Int) {
        (CPUSpan(of: cores), busyCaches.intersection(cores.map(\.cache)).count)
    }
}
