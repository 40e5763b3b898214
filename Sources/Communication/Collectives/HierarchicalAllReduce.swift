// AllReduce within groups first, then between groups (section 6.5 of the book). `Hierarchy` defines the schedule, and
// the switch model uses the same schedule.

public import Messaging
public import SwitchModel

extension Communicator {
    /// Replaces every rank's vector by the sum of all. All ranks must call it with the same number of elements and the
    /// same hierarchy. The hierarchy must contain every rank.
    public func hierarchicalAllReduce(_ vector: FloatVector, in hierarchy: Hierarchy) throws(FabricError) {
        precondition(hierarchy.workers == count, "\(hierarchy.workers) workers in groups, \(count) ranks")
        try unsafe FloatPayload(vector, self).runRounds(of: hierarchy)
    }
}

extension ExactPayload {
    func runRounds(of hierarchy: Hierarchy, in rounds: Range<Int>? = nil) throws(FabricError) {
        for index in rounds ?? 0..<hierarchy.rounds {
            let round = hierarchy.round(index, of: communicator.rank)
            let posted = try post(Chunk(range: elements(ofChunks: round.sent), site: 0), to: round.target)
            try receive(
                Chunk(range: elements(ofChunks: round.received), site: 0), from: round.source, adding: round.adds)
            // Waits until the target has read the posted chunks, because a later round overwrites them.
            try communicator.complete(posted)
        }
    }
}
