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
        let fastest = topology.cpusBySpeed?.map(Set.init).first(where: hasUsableCore)
        let cacheOf = topology.lastCacheOfCPU
        let cores = usable.filter { !taken.contains($0.cpus[0]) && fastest?.contains($0.cpus[0]) != false }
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

    /// Narrows `cores` down, level by level. It tries each part that has room for all workers. If there is no such
    /// part, it keeps the largest parts that together have room.
    private func closest(
        among cores: [UsableCore], for workers: Int, levels: ArraySlice<(UsableCore) -> Int?>
    ) -> [UsableCore] {
        guard let part = levels.first else { return Array(fewest(of: cores.map { [$0] }, for: workers).joined()) }
        let parts = cores.grouped(by: part)
        var candidates = parts.filter { room(on: $0) >= workers }
        if candidates.isEmpty {
            let kept = Set(fewest(of: parts.sorted { room(on: $0) > room(on: $1) }, for: workers).map { part($0[0]) })
            candidates = [cores.filter { kept.contains(part($0)) }]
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

    private func cost(of cores: [UsableCore]) -> (CPUSpan, Int) {
        (CPUSpan(of: cores), busyCaches.intersection(cores.map(\.cache)).count)
    }
}
