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
        let cpusByProcess = try allCPUs(cpus)
        let differs = cpusByProcess.indices.contains { cpusByProcess[$0] != cpus && group.isOnThisMachine($0) }
        return try group.share(ControlMessage(differs)).contains { $0.first(Bool.self) } ? cpusByProcess : nil
    }

    private func allCPUs(_ cpus: [Int]) throws(InputError) -> [[Int]] {
        var message = ControlMessage()
        message.add(all: cpus)
        var cpusByProcess = try group.share(message)
        return cpusByProcess.indices.map { cpusByProcess[$0].takeAll(Int.self) }
    }

    /// Returns the highest ratio of workers to CPUs on any machine. All processes must call this, each with the `cpus`
    /// that it may use.
    package func workersPerCPU(among workers: Int, on cpus: [Int]) throws(InputError) -> Double {
        let cpusByProcess = try allCPUs(cpus)
        let neighbours = cpusByProcess.indices.filter {
            !ranks(of: $0, among: workers).isEmpty && group.isOnThisMachine($0)
        }
        let count = neighbours.reduce(0) { $0 + ranks(of: $1, among: workers).count }
        let usable = Set(neighbours.flatMap { cpusByProcess[$0] })
        let ratios = try group.share(ControlMessage(Double(count) / Double(max(1, usable.count))))
        return ratios.map { $0.first(Double.self) }.max() ?? 0
    }
}
