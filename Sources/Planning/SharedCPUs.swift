// Finds the processes that would pin their ranks to the same CPUs. The main thread uses this code.

package import Messaging
package import Platform

/// Processes share CPUs if they have the same host, the same usable CPUs and the same placement. Their ranks are
/// then placed one after the other, as if they were in one process.
package enum SharedCPUs {
    private static let earlier = Locked<[Int]>([])

    /// The processes with lower numbers that share CPUs with this one. Valid after `find`.
    package static var earlierProcesses: [Int] { earlier.withLock { $0 } }

    /// All processes of the group must call this.
    package static func find(in group: ProcessGroup, _ rule: PlacementRule) throws(InputError) {
        let own = "\(rule) of \(CPUList.format(try Topology.ofThisMachine().usableCPUs))"
        var message = ControlMessage()
        message.add(text: own)
        var all = try group.share(message)
        let found = (0..<group.process).filter { all[$0].takeText() == own && group.isOnThisMachine($0) }
        earlier.withLock { $0 = found }
    }
}
