package import Platform

/// Assigns ranks to processes. With K ranks per process, process p runs the ranks p K ..< (p + 1) K, as far as they
/// exist.
package struct RankLayout: Sendable {
    package let group: ProcessGroup
    /// K, the number of ranks in a full process.
    package let ranksPerProcess: Int

    package init(_ group: ProcessGroup, ranksPerProcess: Int) {
        self.group = group
        self.ranksPerProcess = ranksPerProcess
    }

    /// The most ranks that a run can have.
    package var capacity: Int { group.count * ranksPerProcess }

    package func process(of rank: Int) -> Int { rank / ranksPerProcess }

    /// The ranks of a process, by default of this one, in a run of `count` ranks. The last processes may have none.
    package func ranks(of process: Int? = nil, among count: Int) -> Range<Int> {
        let first = (process ?? group.process) * ranksPerProcess
        return min(first, count)..<min(first + ranksPerProcess, count)
    }

    /// Returns the CPUs of each process, if processes on the same machine are bound to different CPUs, for example by
    /// `mpirun`. Otherwise returns nil. All processes must call this, each with the `cpus` that it may use.
    package func bindings(on cpus: [Int]) throws(InputError) -> [[Int]]? {
        let cpusByProcess = try allGatherCPUs(cpus)
        let differsHere = cpusByProcess.indices.contains { cpusByProcess[$0] != cpus && group.isOnThisMachine($0) }
        let differsAnywhere = try group.share(ControlMessage(differsHere)).contains { $0.first(Bool.self) }
        return differsAnywhere ? cpusByProcess : nil
    }

    private func allGatherCPUs(_ cpus: [Int]) throws(InputError) -> [[Int]] {
        var message = ControlMessage()
        message.add(all: cpus)
        var messages = try group.share(message)
        return messages.indices.map { messages[$0].takeAll(Int.self) }
    }

    /// Returns the highest ratio of workers to CPUs on any machine. All processes must call this, each with the `cpus`
    /// that it may use.
    package func workersPerCPU(among workers: Int, on cpus: [Int]) throws(InputError) -> Double {
        let cpusByProcess = try allGatherCPUs(cpus)
        let localProcesses = cpusByProcess.indices.filter {
            !ranks(of: $0, among: workers).isEmpty && group.isOnThisMachine($0)
        }
        let localWorkers = localProcesses.reduce(0) { $0 + ranks(of: $1, among: workers).count }
        let localCPUs = Set(localProcesses.flatMap { cpusByProcess[$0] })
        let ratios = try group.share(ControlMessage(Double(localWorkers) / Double(max(1, localCPUs.count))))
        return ratios.map { $0.first(Double.self) }.max() ?? 0
    }
}
