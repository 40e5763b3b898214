// Names a collective that sums vectors without a codec.

package import Messaging
package import SwitchModel

/// One of the AllReduce algorithms, or the hierarchical exchange.
package enum SumCollective: Sendable {
    case flat(AllReduceAlgorithm)
    case hierarchical(Hierarchy)

    package var name: String { if case .flat(let algorithm) = self { algorithm.rawValue } else { Hierarchy.name } }

    /// The number of ranks that N workers need: one more if there is a dedicated server.
    package func ranks(workers: Int) -> Int {
        if case .flat(let algorithm) = self { algorithm.ranks(workers: workers) } else { workers }
    }

    /// Whether messages carry chunks, of which there is one for each worker.
    var cutsVector: Bool {
        switch self {
        case .hierarchical, .flat(.ring), .flat(.multiServer), .flat(.halvingDoubling): true
        case .flat: false
        }
    }

    /// Replaces every worker's vector by the sum of all.
    @inline(__always) package func sum(_ vector: FloatVector, over communicator: Communicator) throws {
        switch self {
        case .flat(let algorithm): try unsafe communicator.allReduce(vector, by: algorithm)
        case .hierarchical(let hierarchy): try unsafe communicator.hierarchicalAllReduce(vector, in: hierarchy)
        }
    }
}
