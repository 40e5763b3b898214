// Lets an algorithm refuse a problem or a clock that it cannot use. The coordinator's thread uses this code.

internal import Messaging
internal import Platform

extension RunPlan {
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

    /// Whether the run's options force an algorithm that works on single rows to exchange messages instead of sharing
    /// memory.
    var rulesOutSingleRowsInPlace: Bool {
        options.batchSize > 1 || options.partitioning != nil || options.exchange.collective != nil
            || options.clock.sendsMessages || !options.stepRule.isPlain || !reducerSettings.isEmpty
            || options.settingInSteps != nil
    }
}
