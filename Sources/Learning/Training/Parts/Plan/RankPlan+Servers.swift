// Tells the plan of the ranks about the server of their algorithm. The coordinator's thread uses this code.

extension RankPlan {
    /// The algorithm, if its workers push gradients to a server.
    var serverAlgorithm: (any GradientServerAlgorithm)? { algorithm as? any GradientServerAlgorithm }
}

extension RunPlan {
    func steps(of algorithm: any MessageAlgorithm) -> StepCounts {
        steps(of: algorithm, federation: (algorithm as? any FederatedAlgorithm)?.federation)
    }
}

extension GradientServerAlgorithm {
    var serverFacts: GradientServerFacts {
        GradientServerFacts(
            hasFairLock: layout.lock == .fifo, hasMutex: layout.lock == .mutex, needsOwnVectors: sparseRows == nil,
            delayed: delayed, gradientsPerUpdate: gradientsPerUpdate, pipelined: layout.pipelined)
    }
}
