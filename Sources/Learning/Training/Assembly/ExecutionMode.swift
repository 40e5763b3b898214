// Builds the algorithm of a run, and chooses its execution mode. The coordinator's thread uses this code.

internal import Measurement
internal import Messaging
internal import Platform

/// How the workers of a run share their updates.
enum ExecutionMode {
    /// Threads change one vector in shared memory.
    case inPlace(any SharedAlgorithm, any InPlaceProblem)
    /// Ranks run a program over a communicator.
    case byMessages(any MessageAlgorithm)
}

extension RunPlan {
    /// Decides whether the workers share memory or exchange messages.
    ///
    /// If an algorithm supports both modes, its `sharesMemory` decides. If `sharesMemory` is nil, any of these selects
    /// messages: several workers, `--partition`, dense rows, a modelled clock, steps that need extra vectors (as
    /// momentum does), a setting that chooses how gradients are summed, or a setting that is measured in steps.
    func executionMode(of algorithm: any TrainingAlgorithm) -> ExecutionMode {
        let messageAlgorithm = algorithm as? any MessageAlgorithm
        let mustShareMemory = messageAlgorithm == nil
        // `GradientProblem` adapts a problem that offers only whole gradients.
        let inPlace = capabilities.inPlace ?? (mustShareMemory ? GradientProblem(problem) : nil)
        if let shared = algorithm as? any SharedAlgorithm, let problem = inPlace {
            let dividesRows = workers > 1 || (options.partitioning != nil && options.algorithm.facts.canUse(.partition))
            let needsMessages =
                dividesRows || !problem.hasSparseSteps || options.clock.sendsMessages || !options.stepRule.isPlain
                || !reducerSettings.isEmpty || options.settingInSteps != nil
            let sharesByDefault = mustShareMemory || !needsMessages
            if shared.sharesMemory ?? sharesByDefault { return .inPlace(shared, problem) }
        }
        guard let messageAlgorithm else {
            preconditionFailure("\(options.algorithm) neither shares memory nor sends messages")
        }
        return .byMessages(messageAlgorithm)
    }

    /// The number of threads that the ranks need. Nil if workers update in place, for replays and under the virtual
    /// clock.
    func rankThreads() throws(InputError) -> Int? {
        guard case .byMessages(let algorithm) = executionMode(of: try makeAlgorithm().made), options.replay == nil,
            !options.clock.kind.isVirtual
        else { return nil }
        return algorithm.ranks(workers: workers)
    }

    /// Creates the algorithm, and returns it with the bytes that it has reserved. Throws if it does not support the
    /// run.
    func makeAlgorithm() throws(InputError) -> (made: any TrainingAlgorithm, bytes: Int) {
        // If the model cannot be changed straight from a row, the algorithm may have a variant with whole gradients.
        if !hasRowSteps, let fallback = (options.algorithm.type as? any SharedAlgorithm.Type)?.withoutRowSteps {
            return try fitting { () throws(InputError) in try options.algorithm.make(as: fallback, for: self) }
        }
        if capabilities.isHosted && options.algorithm.worksOnlyInPlace {
            let serialHint = options.algorithm.facts.isSerial ? ", or gradient-aggregation with one worker" : ""
            throw InputError(
                at: .algorithm, found: "\(options.algorithm.name), which steps in place on a built-in model",
                expected: "hogwild, or an algorithm that sends messages, such as asgd:atomic=no" + serialHint)
        }
        return try fitting { () throws(InputError) in try options.algorithm.make(for: self) }
    }

    /// Calls `body`, which reserves buffers for this run without touching them. Returns its result and the reserved
    /// bytes. Throws if they do not fit into memory.
    func fitting<Made>(
        _ body: () throws(InputError) -> Made
    ) throws(InputError) -> (made: Made, bytes: Int) {
        let train = problem.summary.train
        let isInPlace = options.algorithm.worksOnlyInPlace
        return try MemoryCount.layOut(
            at: train.name,
            isInPlace
                ? "\(train.features) features for \(workers) workers"
                : """
                a model of \(problem.parameterCount) parameters and minibatches of \(options.batchSize) rows for \
                \(workers) workers
                """, body)
    }
}
