// AllReduce and broadcast along a binomial tree with root 0 (section 5 of the book).
//
// To get the parent of rank n, clear the lowest set bit of n. The children of n are n + 2^j for each j below that bit.
// The whole vector travels up the tree in ceil(log2 N) rounds, and down in as many.

public import Messaging

extension Communicator {
    /// Replaces every rank's vector by the sum of all. All ranks must call it with the same number of elements.
    public func treeAllReduce(_ vector: FloatVector) throws(FabricError) {
        for child in 0..<childCount { try unsafe receive(into: vector, adding: true, from: rank + 1 << child) }
        if rank > 0 {
            try unsafe lend(vector, to: rank & (rank - 1))
            try completeAll()
        }
        try unsafe broadcast(vector)
    }

    /// Copies rank 0's vector to all ranks. All ranks must call it with the same number of elements.
    public func broadcast(_ vector: FloatVector) throws(FabricError) {
        if rank > 0 { try unsafe receive(into: vector, adding: false, from: rank & (rank - 1)) }
        for child in (0..<childCount).reversed() { try unsafe lend(vector, to: rank + 1 << child) }
        try completeAll()
    }

    /// The number of this rank's children.
    private var childCount: Int {
        var children = 0
        while rank & (1 << children) == 0, rank + 1 << children < count { children += 1 }
        return children
    }
}
