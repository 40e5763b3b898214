public import Messaging
public import SwitchModel

/// Algorithms that replace every rank's vector by the sum of all. They are named after the switch model's patterns.
public enum AllReduceAlgorithm: String, Sendable, CaseIterable, Encodable {
    case direct
    case ring = "ring-allreduce"
    case ringUnpartitioned = "ring-unpartitioned"
    case multiServer = "multi-server"
    case parameterServer = "parameter-server"
    case tree = "tree-allreduce"
    case recursiveDoubling = "recursive-doubling"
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
