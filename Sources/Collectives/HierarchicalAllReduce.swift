// AllReduce within groups first, then between groups (section 6.5 of the book). `Hierarchy` defines the schedule, and
// the switch model uses the same schedule.

public import Messaging
public import SwitchModel

extension Communicator {
    /// Replaces every rank's vector by the sum of all. All ranks must call it with the same number of elements and the
    /// same hierarchy. The hierarchy must contain every rank.
    public func hierarchicalAllReduce(_ vector: FloatVector, in hierarchy: Hierarchy) throws(FabricError) {
        precondition(hierarchy.workers == count, "\(hierarchy.workers) workers in groups, \(count) ranks")
        let elements = vector.count
        func floats(_ chunks: Range<Int>) -> FloatVector {
            let range = elements * chunks.lowerBound / count..<elements * chunks.upperBound / count
            return unsafe FloatVector(rebasing: vector[range])
        }
        for index in 0..<hierarchy.rounds {
            let round = hierarchy.round(index, of: rank)
            let posted = try unsafe lend(floats(round.sent), to: round.target)
            try unsafe receive(into: floats(round.received), adding: round.adds, from: round.source)
            // Waits until the target has read the posted chunks, because a later round overwrites them.
            try complete(posted)
        }
    }
}
