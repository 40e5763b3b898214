public import Messaging
package import SwitchModel

/// Algorithms that replace every rank's vector by the sum of all. They are named after the switch model's patterns.
public enum AllReduceAlgorithm: String, Sendable, CaseIterable, Encodable {
    /// The ranks read each other's vectors in shared memory, instead of sending messages.
    case direct
    /// A reduce-scatter and an all-gather around a ring: 2 (N - 1) steps, each with 1/N of the vector.
    case ring = "ring-allreduce"
    /// Whole vectors travel around a ring, without being split into chunks.
    case ringUnpartitioned = "ring-unpartitioned"
    /// Each rank is the server of one chunk: it sums that chunk, and sends the sum to all others.
    case multiServer = "multi-server"
    /// One server receives all vectors, and sends their sum back.
    case parameterServer = "parameter-server"
    /// The vectors are summed up a tree, and the sum is broadcast down the tree.
    case tree = "tree-allreduce"
    /// Pairs of ranks exchange whole vectors in about log2 N steps. Their distance doubles in each step.
    case recursiveDoubling = "recursive-doubling"
    /// A reduce-scatter by recursive halving, and then an all-gather by recursive doubling.
    case halvingDoubling = "halving-doubling"

    /// The pattern from which the switch model computes the algorithm's time; nil for `direct`, which sends no
    /// messages.
    package var pattern: Pattern? { Pattern(rawValue: rawValue) }

    /// The number of ranks that N workers need: one more if there is a dedicated server.
    public func ranks(workers: Int) -> Int { pattern?.ranks(workers: workers) ?? workers }
}

extension Communicator {
    /// Replaces every worker's vector by the sum of all workers' vectors. See the function of each algorithm.
    public func allReduce(_ vector: FloatVector, by algorithm: AllReduceAlgorithm) throws {
        switch algorithm {
        case .direct: try unsafe directAllReduce(vector)
        case .ring: try unsafe ringAllReduce(vector)
        case .ringUnpartitioned: try unsafe ringAllReduceUnpartitioned(vector)
        case .multiServer: try unsafe multiServerAllReduce(vector)
        case .parameterServer: try unsafe parameterServerAllReduce(vector)
        case .tree: try unsafe treeAllReduce(vector)
        case .recursiveDoubling: try unsafe recursiveDoublingAllReduce(vector)
        case .halvingDoubling: try unsafe halvingDoublingAllReduce(vector)
        }
    }
}
