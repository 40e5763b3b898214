// Decides which extra runs a staleness study can make for a run. The coordinator's thread uses this code.

internal import Messaging
internal import Platform

extension ResolvedPlan {
    private var algorithm: any TrainingAlgorithm {
        switch workers {
        case .inPlace(let algorithm, _): algorithm
        case .ranks(let plan), .replay(let plan, _): plan.algorithm
        }
    }

    /// Whether a `StalenessStudy` can make extra passes for this run. False for replays, and if the passes would need a
    /// host program's model or algorithm, or other processes.
    var mayBeStudied: Bool {
        !run.capabilities.isHosted && run.options.algorithm.hosted == nil && run.options.clock.processes == nil
            && run.options.replay == nil
    }

    /// Whether a pass can measure the gradient error.
    var comparesGradients: Bool { mayBeStudied && (algorithm as? any GradientComparing)?.comparesGradients == true }

    /// The algorithm, if control runs can show where its workers spend their time. Nil with stragglers, which would
    /// dominate the time.
    var sharingOneModel: (any SharingOneModel)? {
        mayBeStudied && run.workers > 1 && !run.hasStragglers ? algorithm as? any SharingOneModel : nil
    }

    /// Whether the run has one worker that a straggler model may slow down, and a control can show its usual speed. A
    /// trace leaves no usual speed.
    var isDisturbedBaseline: Bool {
        mayBeStudied && run.workers == 1 && run.hasStragglers && !run.options.clock.straggler.isTrace
    }

    /// Whether a twin can repeat the run. It cannot if a host program's optimizer makes the steps.
    var hasTwin: Bool {
        mayBeStudied && !run.options.hasHostedSteps
            && (algorithm is any TwinnedInPlace || algorithm is any TwinnedByRanks)
    }
}

extension RunPlan {
    /// Whether the workers have threads of their own. In virtual time, one thread runs them all.
    var hasThreads: Bool { !options.clock.kind.isVirtual }

    /// Makes the twin of a run that has one, and returns it with the bytes that it reserves. `team` has the run's
    /// workers, if they share memory.
    func makeTwin(team: WorkerTeam, stop: StopRequest) throws(InputError) -> (twin: any Twin, bytes: Int) {
        var options = options
        options.isTrial = true
        options.staleness = .off
        options.clock.straggler = .none
        options.appliedOrder = nil
        let plan = try ResolvedPlan.resolve(problem, workers: workers, options, team: team)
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
        return (twin, bytes)
    }
}
