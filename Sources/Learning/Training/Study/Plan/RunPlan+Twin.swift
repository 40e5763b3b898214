// Makes a run's twin, which repeats its updates on one thread without delays. The coordinator's thread uses this code.

internal import Messaging
internal import Platform

extension RunPlan {
    /// Makes the twin of a run that has one, and returns it with the bytes that it reserves. `team` has the run's
    /// workers, if they share memory. A host program is told that a new run begins.
    func makeTwin(team: WorkerTeam, stop: StopRequest) throws(InputError) -> (twin: any Twin, bytes: Int) {
        var options = options
        options.attached.isTrial = true
        options.staleness = .off
        options.clock.straggler = .none
        options.clock.removePadding()
        options.attached.appliedOrder = nil
        let plan = try RunParts.resolve(problem, workers: workers, options, team: team)
        let (twin, bytes) = try plan.run.fitting { () throws(InputError) -> any Twin in
            if case .inPlace(let algorithm as any TwinnedInPlace, let problem) = plan.workers {
                return try algorithm.makeTwin(
                    for: InPlaceSetup(plan.run, problem, plan.step.size, team: team, stop: stop))
            }
            guard case .ranks(let ranks) = plan.workers, let algorithm = ranks.algorithm as? any TwinnedByRanks else {
                preconditionFailure("\(options.algorithm) has no twin")
            }
            return try RankTwin(algorithm, ranks, stop: stop)
        }
        plan.announceBeginning()
        return (twin, bytes)
    }
}
