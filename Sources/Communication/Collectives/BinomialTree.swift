// AllReduce and broadcast along a binomial tree with root 0 (section 5 of the book).
//
// To get the parent of rank n, clear the lowest set bit of n. The children of n are n + 2^j for each j below that bit.
// The whole vector travels up the tree in ceil(log2 N) rounds, and down in as many.

public import Messaging

extension Communicator {
    /// Replaces every rank's vector by the sum of all. All ranks must call it with the same number of elements.
    public func treeAllReduce(_ vector: FloatVector) throws(FabricError) {
        try unsafe FloatPayload(vector, self).sumUpTree()
        try unsafe broadcast(vector)
    }

    /// Copies rank 0's vector to all ranks. All ranks must call it with the same number of elements.
    public func broadcast(_ vector: FloatVector) throws(FabricError) {
        try unsafe FloatPayload(vector, self).sendDownTree()
    }
}

extension ExactPayload {
    /// Afterwards rank 0 has the sum.
    func sumUpTree() throws(FabricError) {
        let rank = communicator.rank
        for j in 0..<childCount { try receive(whole, from: rank + (1 << j), adding: true) }
        if rank == 0 { return }
        let parent = rank & (rank - 1)
        _ = try post(whole, to: parent)
        try communicator.completeAll()
    }

    func sendDownTree() throws(FabricError) {
        let rank = communicator.rank
        let parent = rank & (rank - 1)
        if rank > 0 { try receive(whole, from: parent, adding: false) }
        for j in (0..<childCount).reversed() { _ = try post(whole, to: rank + (1 << j)) }
        try communicator.completeAll()
    }

    /// The number of this rank's children.
    private var childCount: Int {
        let rank = communicator.rank
        var children = 0
        while rank & (1 << children) == 0, rank + (1 << children) < communicator.count { children += 1 }
        return children
    }
}
