// Makes the plan of a run of ranks, and its runner. The coordinator's thread uses this code.

internal import Messaging
internal import Platform

extension RankPlan {
    /// Throws if the ranks do not fit into the processes, or if a step would take hours on the wall clock.
    convenience init(_ run: RunPlan, _ algorithm: any MessageAlgorithm, _ stepSize: StepSize) throws(InputError) {
        try self.init(
            run, algorithm, stepSize, gradientServer: (algorithm as? any GradientServerAlgorithm)?.serverFacts,
            federation: (algorithm as? any FederatedAlgorithm)?.federation,
            isBuiltIn: Algorithm.builtIn.contains { $0 == type(of: algorithm) })
    }

    /// Makes the runner and its buffers without touching them.
    func layOut(threads: WorkerTeam?, evaluators: WorkerTeam, stop: StopRequest) throws(InputError) -> RankRunner {
        let local = try MemoryBudget(plan: self).count(evaluators: evaluators.count) { () throws(InputError) in
            try LocalRanks(self, threads: threads, evaluators: evaluators, stop: stop)
        }
        guard let processes else { return try RankRunner(local) }
        return try RankRunner(ProcessRanks(local, in: processes))
    }
}
