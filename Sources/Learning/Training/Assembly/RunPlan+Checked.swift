// Completes and checks the options of a run, and refuses what its execution mode cannot do.

internal import DataRows
internal import Messaging
internal import Platform

extension RunPlan {
    /// The plan of a run, with its defaults filled in. Throws if an option is out of range. Options that the algorithm
    /// does not support are ignored.
    static func checked(
        _ problem: any MinibatchProblem, workers: Int, _ options: TrainingOptions
    ) throws(InputError) -> RunPlan {
        try options.check()
        try check(penalty: problem.summary.l2)
        try problem.capabilities.checkLabels?()
        guard workers >= 1 else {
            throw InputError(at: .workers, found: "\(workers)", expected: "at least 1")
        }
        var options = options
        options.epochs = try RunPlan(problem: problem, workers: workers, options: options).epochCount()
        RunDefaults.complete(&options, for: problem)
        var problem = problem
        if let share = options.stepRule.denseShare {
            guard let withDenseShare = problem.capabilities.withDenseShare else {
                throw InputError(
                    at: .denseShare, "needs \(Setting.hidden) and rows that stay sparse, as with \(Setting.sparse)")
            }
            problem = withDenseShare(share)
        }
        return try RunPlan(
            problem: problem, workers: options.algorithm.facts.isSerial ? 1 : workers, options: options
        ).varyingOrder()
    }

    /// Throws if `--compute-trace` is given, but the steps are too short to be timed individually.
    func refuseComputeTrace(inSharedMemory: Bool) throws(InputError) {
        let isLinear = capabilities.linear != nil
        let serverHoldsModel = options.algorithm.facts.evaluates == .window
        let hasShortSteps = inSharedMemory || (isLinear && serverHoldsModel)
        guard options.keepsComputeTrace, hasShortSteps else { return }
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
        let supportsLinearFall = (algorithm as? any SharedAlgorithm)?.annealsLinearly == true
        if setting == .stepSize, fallsLinearly, supportsLinearFall { return }
        let value = setting == .stepSize ? "\(options.stepSize) with " : ""
        throw InputError(
            at: setting, found: "\(value)\(options.algorithm.name), which counts only epochs",
            expected: "an algorithm that has \(Setting.clock), such as minibatch-sgd or asgd")
    }

    /// Throws if the order of the updates is to be recorded or replayed, but the algorithm has no single order.
    func checkOrder(of algorithm: any MessageAlgorithm) throws(InputError) {
        guard options.recordsOrder || options.replay != nil else { return }
        // A window holds a part of a server's model. With several windows, each has its own order, and a worker may
        // read one window before an update and another one after it.
        if (algorithm as? any GradientServerAlgorithm)?.layout.windowCount == 1 { return }
        throw InputError(
            at: options.replay == nil ? .recordOrder : .replay, found: "\(Setting.algorithm) \(options.algorithm)",
            expected: "an algorithm with one server whose updates are atomic")
    }

    /// Throws if real threads cannot follow the straggler model, or if the algorithm does not support the requested
    /// padding, stragglers or timeline.
    func checkThreads(_ mode: ExecutionMode) throws(InputError) {
        guard options.clock.isStrict else { return }
        let straggler = options.clock.straggler
        if !options.clock.sendsMessages && straggler.mayShorten {
            throw InputError(
                at: .straggler, found: "\(straggler.text), which can shorten a computation",
                expected: "factors of at least 1 (constant, factors, exponential), or \(Setting.clock) wall or virtual")
        }
        guard case .inPlace(let algorithm, _) = mode, !(algorithm is any LoggedAlgorithm) else { return }
        guard needsLogs else { return }
        let request =
            if hasStragglers { "stragglers" } else if paddedSeconds != nil { "\(Setting.compute)" } else { "timeline" }
        let clock = algorithm is any MessageAlgorithm ? "\(Setting.clock) wall or virtual, " : ""
        throw InputError(
            at: .algorithm, found: "\(options.algorithm.name), which has no \(request) in shared memory",
            expected: clock + "hogwild, or an algorithm that sends messages")
    }

    /// The number of epochs in the run. If its length is given in rounds or steps, a partial epoch counts as one.
    func epochCount() throws(InputError) -> Int {
        if let steps = options.steps, options.algorithm.facts.ownSettings.contains(.steps) {
            return epochs(inPlaceFor: steps)
        }
        let hasStepsOrRounds = options.steps != nil || (options.rounds != nil && options.algorithm.facts.takesRounds)
        guard hasStepsOrRounds,
            case .byMessages(let algorithm) = executionMode(of: try makeAlgorithm().made)
        else { return options.epochs }
        let steps = steps(of: algorithm)
        let epochs = Double(steps.total) * steps.rows / rowsPerEpoch
        let roundingError = 1e-9  // must not add an epoch
        let mostEpochs = 1e9
        return max(1, Int(min(mostEpochs, (epochs - roundingError).rounded(.up))))
    }

    /// The epochs in which even the worker with the fewest rows makes its `steps`.
    private func epochs(inPlaceFor steps: Int) -> Int {
        let blockLength = options.order.rowsPerBlock(dividing: rowCount, among: workers)
        let rows = (0..<workers).map {
            Partition(rowCount: rowCount, blockLength: blockLength, rank: $0, workers: workers).rowCount
        }
        let fewestRows = max(1, rows.min() ?? 1)
        let stepsPerEpoch = (Double(fewestRows) / Double(max(1, options.rowsPerUpdate))).rounded(.up)
        return max(1, Int((Double(steps) / stepsPerEpoch).rounded(.up)))
    }

    /// Throws if `l2`, the weight of the penalty norm(w)^2 / 2, is negative or not finite.
    static func check(penalty l2: Double) throws(InputError) {
        guard l2 >= 0, Float(l2).isFinite else {
            throw InputError(
                at: .l2, found: "\(l2)", expected: "a number that is not negative, finite as a float")
        }
    }
}
