// Finds out whether the processes of one machine have a core for each of their ranks.

/// The CPUs that one process may use.
package struct ProcessCPUs: Sendable, BitwiseCopyable {
    private let cpus: Int
    private let cores: Int
    /// The processes that can only run on these CPUs, including this one.
    private let processes: Int

    /// `all` has the usable CPUs of every process on this machine, including those of `topology`.
    package init(on topology: Topology, among all: [[Int]]) {
        let usable = Set(topology.usableCPUs)
        cpus = usable.count
        cores = topology.usableCoreCount
        processes = all.count(where: usable.isSuperset)
    }

    /// A note if the ranks of several processes must share cores; nil otherwise.
    package func crowdingNote(ranksPerProcess: Int) -> String? {
        let ranks = processes * ranksPerProcess
        guard processes > 1, ranks > cores else { return nil }
        let (count, unit, effect) = ranks > cpus ? (cpus, "CPU", "take turns") : (cores, "core", "share cores (SMT)")
        return "\(processes) processes have \(count) \(unit)\(count == 1 ? "" : "s") for \(ranks) ranks, so the ranks "
            + effect
    }
}
