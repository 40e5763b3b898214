// Refuses runs that cannot work. The coordinator's thread uses this code.

internal import Measurement
internal import Messaging
internal import Platform

extension RunPlan {
    /// Throws if an option is out of range. Options that the algorithm does not support are ignored.
    static func checked(
        _ problem: any MinibatchProblem, workers: Int, _ options: TrainingOptions
    ) throws(InputError) -> RunPlan {
        try options.check()
        try TrainingRun.check(penalty: problem.summary.l2)
        try problem.capabilities.checkLabels?()
        guard workers >= 1 else {
            throw InputError(at: .workers, found: "\(workers)", expected: "at least 1")
        }
        var options = options
        options.epochs = try RunPlan(problem: problem, workers: workers, options: options).epochsOfRounds()
        RunDefaults.complete(&options, for: problem)
        var problem = problem
        if let share = options.stepRule.denseShare {
            guard let vary = problem.capabilities.withDenseShare else {
                throw InputError(
                    at: .denseShare, "needs \(Setting.hidden) and rows that stay sparse, as with \(Setting.sparse)")
            }
            problem = vary(share)
        }
        return try RunPlan(
            problem: problem, workers: options.algorithm.facts.isSerial ? 1 : workers, options: options
        ).varyingOrder()
    }

    /// Throws if `--compute-trace` is given, but the steps are too short to be timed individually.
    func refuseComputeTrace(inSharedMemory: Bool) throws(InputError) {
        let isLinear = capabilities.linear != nil
        guard options.keepsComputeTrace, inSharedMemory || isLinear && options.algorithm.facts.evaluates == .window
        else { return }
        throw InputError(
            at: .computeTrace,
            found: "\(options.algorithm.name) on " + (inSharedMemory ? "a model in shared memory" : "sparse rows"),
            expected: (isLinear ? "dense rows, or " : "") + Algorithm.namesThatTimeAnyRows.joined(separator: ", "))
    }

    /// Throws if an option is given in steps. Call this for runs in shared memory, whose workers count rows instead.
    func refuseSettingsInSteps(for algorithm: any TrainingAlgorithm) throws(InputError) {
        var options = options
        if options.algorithm.facts.ownSettings.contains(.steps) { options.steps = nil }
        guard let setting = options.settingInSteps else { return }
        let fallsLinearly = options.stepSize.annealing == .linear() && options.stepSize.power == .constant
        if setting == .stepSize, fallsLinearly, (algorithm as? any SharedAlgorithm)?.annealsLinearly == true { return }
        let value = setting == .stepSize ? "\(options.stepSize) with " : ""
        throw InputError(
            at: setting, found: "\(value)\(options.algorithm.name), which counts only epochs",
            expected: "an algorithm that has \(Setting.clock), such as minibatch-sgd or asgd")
    }

    /// Throws if the order of the updates is to be recorded or replayed, but the algorithm has no single order.
    func checkOrder(of algorithm: any MessageAlgorithm) throws(InputError) {
        guard options.recordsOrder || options.replay != nil else { return }
        // With several windows, each has its own order, and a worker may read one window before an update and another
        // one after it.
        if (algorithm as? any GradientServerAlgorithm)?.layout.windowCount == 1 { return }
        throw InputError(
            at: options.replay == nil ? .recordOrder : .replay, found: "\(Setting.algorithm) \(options.algorithm)",
            expected: "an algorithm with one server whose updates are atomic")
    }

    /// Throws if the algorithm cannot run in shared memory. That is the case if the problem cannot update its model in
    /// place, or if the clock is modelled.
    ///
    /// - `isLinear`: also require a linear model with one output on sparse rows.
    /// - `stepsAlongRows`: if false, models with hidden layers are accepted.
    func requireSharedMemory(
        for facts: AlgorithmFacts, isLinear: Bool = false, stepsAlongRows: Bool = true
    ) throws(InputError) {
        if isLinear { try refuseImportance() }
        guard let problem = capabilities.inPlace, problem.canStepInPlace || !stepsAlongRows else {
            throw InputError(
                at: .algorithm, found: "\(facts.name) on a model with hidden layers",
                expected: "hogwild, or an algorithm that sends messages, such as gradient-aggregation")
        }
        if isLinear && capabilities.linear == nil {
            throw InputError(
                at: .algorithm, found: "\(facts.name) for \(problem.summary.objective)",
                expected: "sparse rows and the loss logistic, hinge or squared, with \(Setting.hidden) none")
        }
        try requireNativeClock(for: facts)
    }

    /// Throws unless a host program's algorithm can run on this clock: virtual time, or MPI without injected faults.
    func requireClockOfHosts() throws(InputError) {
        if options.clock.kind.isVirtual { return }
        guard options.clock.processes != nil else {
            throw InputError(
                at: .clock, found: "\(options.clock.name) for \(options.algorithm.name)", expected: "virtual or mpi")
        }
        if !options.faults.isNone {
            throw InputError(at: .faults, "needs \(Setting.clock) virtual for \(options.algorithm.name)")
        }
    }

    /// Throws if the clock is modelled, which requires an algorithm that exchanges messages.
    func requireNativeClock(for facts: AlgorithmFacts) throws(InputError) {
        if options.clock.sendsMessages {
            throw InputError(
                at: .clock,
                found: "\(options.clock.name) for \(facts.name), whose workers send no messages",
                expected: "native, or an algorithm that sends messages, such as asgd:atomic=no")
        }
    }
}
