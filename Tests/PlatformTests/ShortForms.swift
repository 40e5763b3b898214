// Short forms that only these tests need.

import Platform

extension Placement {
    /// The number of node-local replicas for these workers, at least 1.
    var replicaCount: Int { max(1, replicaNodes.count) }
}
