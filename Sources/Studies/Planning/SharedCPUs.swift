// Finds the processes that would pin their ranks to the same CPUs. The main thread uses this code.

import Glibc
import MPILink
package import Messaging
package import Platform

/// Processes share CPUs if they have the same host, the same usable CPUs and the same placement. Their ranks are
/// then placed one after the other, as if they were in one process.
package enum SharedCPUs {
    private static let earlier = Locked<[Int]>([])
    private static let cpusOfProcesses = Locked<[ProcessCPUs]>([])

    /// The processes with lower numbers that share CPUs with this one. Valid after `find`.
    package static var earlierProcesses: [Int] { earlier.withLock { $0 } }

    /// A note if the ranks of several processes share cores on any machine; nil otherwise. Valid after `find`.
    static func crowdingNote(ranksPerProcess: Int) -> String? {
        cpusOfProcesses.withLock { $0 }.compactMap { $0.crowdingNote(ranksPerProcess: ranksPerProcess) }.first
    }

    /// The processes that `mpirun` has started. The first call starts MPI, which then runs until the program ends.
    static func joinedGroup(placedBy rule: PlacementRule) throws(InputError) -> ProcessGroup {
        if let group = MPIWorld.group { return group }
        let group = try MPIWorld.start(isShared: true)
        atexit { MPIWorld.end() }
        try find(in: group, rule)
        return group
    }

    /// Finds out which processes share CPUs. All processes of the group must call this, because they exchange messages.
    package static func find(in group: ProcessGroup, _ rule: PlacementRule) throws(InputError) {
        let machine = try Topology.ofThisMachine()
        var message = ControlMessage()
        message.add(text: "\(rule)")
        message.add(all: machine.usableCPUs)
        var all = try group.share(message)
        let neighbours = all.indices.filter { $0 == group.process || group.isOnThisMachine($0) }.map {
            (process: $0, rule: all[$0].takeText(), cpus: all[$0].takeAll(Int.self))
        }
        let alike = neighbours.filter { $0.rule == "\(rule)" && $0.cpus == machine.usableCPUs }.map(\.process)
        earlier.withLock { $0 = alike.filter { $0 < group.process } }
        let ofThisProcess = ProcessCPUs(on: machine, among: neighbours.map(\.cpus))
        let ofAllProcesses = try group.share(ControlMessage(ofThisProcess)).map { $0.first(ProcessCPUs.self) }
        cpusOfProcesses.withLock { $0 = ofAllProcesses }
    }
}

extension RankLayout {
    /// The placement of this process's ranks in a run of `count` ranks; nil if it has none.
    package func place(ranks count: Int, by rule: PlacementRule) throws(InputError) -> Placement? {
        let own = ranks(among: count).count
        let earlier = SharedCPUs.earlierProcesses.reduce(0) { $0 + ranks(of: $1, among: count).count }
        return own == 0 ? nil : try Placement(rule, workers: own, after: earlier, on: .ofThisMachine())
    }
}
