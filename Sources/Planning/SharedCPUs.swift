// Finds the processes that would pin their ranks to the same CPUs. The main thread uses this code.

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

    /// All processes of the group must call this.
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
        let own = ProcessCPUs(on: machine, among: neighbours.map(\.cpus))
        let found = try group.share(ControlMessage(own)).map { $0.first(ProcessCPUs.self) }
        cpusOfProcesses.withLock { $0 = found }
    }
}
