// Decides how workers in shared memory use the run's optimizer. The coordinator's thread uses this code.

internal import Kernels
internal import Measurement
internal import Platform

/// The steps of `hogwild` or `sgd`, if they have an optimizer or are clipped.
struct InPlaceRule {
    /// Whose the optimizer's state is.
    enum State: String, CaseIterable { case shared, own }

    static let stateSetting = SettingFacts(
        "state", default: nil,
        "the optimizer's state: `shared` by all workers, or each worker's `own`. By default, they share that of Adagrad, Adam and lazy momentum, and keep other momentum to themselves"
    )

    /// Up to this many features in the rows of a minibatch, sparse gradients may take more memory than dense ones.
    private static let fewFeatures = 1 << 22

    private let run: RunPlan
    private var rule: StepRule

    /// Nil if the run's steps are plain, or if its algorithm has no optimizer in shared memory.
    init?(_ run: RunPlan) {
        self.run = run
        rule = run.options.stepRule
        // These algorithms do not support the run's weight decay, but only an optimizer's own.
        rule.weightDecay = 0
        let algorithm = run.options.algorithm
        guard rule.needsOptimizer || rule.clipNorm != nil, algorithm.worksOnlyInPlace,
            algorithm.facts.canUse(.optimizer)
        else { return nil }
    }

    /// Reads the setting `state`. Throws if the run has no such choice.
    static func checkState(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        guard run.options.algorithm.tree[stateSetting.key] != nil else { return }
        let state: State = try settings.choice(stateSetting.key)
        guard let steps = InPlaceRule(run), steps.rule.needsOptimizer else {
            throw InputError(
                at: settings.place, found: "state=\(state.rawValue) with plain SGD, which has no state",
                expected: "\(Setting.optimizer) or \(Setting.momentum)")
        }
        if state == .shared && !steps.canShareState {
            throw InputError(at: settings.place, found: "state=shared with your own optimizer", expected: "state=own")
        }
    }

    private var canShareState: Bool { rule.optimizer.facts.hasCoordinateRule }

    /// Nil for plain SGD.
    var state: State? {
        guard rule.needsOptimizer else { return nil }
        if let given = run.options.algorithm.tree[Self.stateSetting.key] { return State(rawValue: given.text) }
        // A lazy velocity moves a coordinate only when a row touches it. Own velocities would each get few such rows,
        // and so never deliver the last gradients of a rare feature.
        return (rule.optimizer.facts.isAdaptive || rule.optimizer.isLazy) && canShareState ? .shared : .own
    }

    /// The problem, if `AdagradStep` makes the steps.
    var linearRows: LinearProblem? {
        let isSimple = rule.optimizer.facts.sumsSquares && rule.clipNorm == nil && run.options.rowsPerUpdate == 1
        return isSimple ? run.capabilities.linear : nil
    }

    /// Whether a step changes only the coordinates that its rows touch.
    var skipsZeros: Bool { !rule.needsOptimizer || rule.hasSparseOptimizer }

    /// The problem, if a step reads and writes only the coordinates of its rows.
    var sparseRows: (any SparseRowProblem)? { obstacle == nil ? run.capabilities.sparseRows : nil }

    /// Whether each step follows from the derivatives of one sparse row, and needs no copy of the parameters.
    var stepsAlongRows: Bool {
        guard let problem = sparseRows else { return false }
        return run.options.rowsPerUpdate == 1 && problem.hasSparseGradients && run.options.attached.gradientProbe == nil
    }

    /// The option that makes the steps on sparse rows dense.
    private var obstacle: Setting? {
        if !skipsZeros { return rule.momentum != 0 ? .momentum : .optimizer }
        guard let problem = run.capabilities.sparseRows else { return .order }
        if !problem.hasSparseGradients && !run.spreadsPenaltyOverGradients { return .l2 }
        let features = run.options.rowsPerUpdate.multiplied(by: problem.largestRow.runs)
        return features > max(problem.parameterCount / 8, Self.fewFeatures) ? .batchSize : nil
    }

    /// The optimizers of all workers. At most one of the lists has elements.
    struct Optimizers {
        var builtIn: [CoordinateOptimizer] = []
        /// A user's own optimizers, which step only whole vectors.
        var own: [any Optimizer] = []
        /// The state that all workers use; nil if each has its own.
        var sharedState: SharedParameters?

        var adagrad: Adagrad? { builtIn.first?.rule as? Adagrad }
    }

    func makeOptimizers(workers: Int) throws(InputError) -> Optimizers {
        guard let state else { return Optimizers() }
        let isShared = state == .shared && run.options.attached.controlModels != .oneForEachWorker
        let made = try (0..<(isShared ? 1 : workers)).map { _ throws(InputError) in
            try rule.makeOptimizer(for: 0..<run.problem.parameterCount, isInPlace: true)
        }
        guard let builtIn = made as? [CoordinateOptimizer] else { return Optimizers(own: made) }
        guard isShared else { return Optimizers(builtIn: builtIn.map { run.keepingState(of: $0) }) }
        let sharing = (0..<workers).map {
            run.keepingState(of: CoordinateOptimizer(sharing: builtIn[0], rank: $0, workers: workers))
        }
        return Optimizers(builtIn: sharing, sharedState: builtIn[0].state)
    }

    /// The record's entries. A run of ranks has the momentum and the clipping in its `exchange`.
    var figures: [AlgorithmFigure] {
        var figures: [AlgorithmFigure] = []
        if let state, run.workers > 1 { figures.append(AlgorithmFigure("optimizerState", state.rawValue)) }
        let momentum = rule.appliedMomentum
        if momentum.mu != 0 {
            figures += [AlgorithmFigure("momentum", momentum.mu), AlgorithmFigure("nesterov", momentum.isNesterov)]
        }
        if let norm = rule.clipNorm { figures.append(AlgorithmFigure("clipNorm", norm)) }
        if let obstacle, run.hasLargeModel, run.capabilities.listedRows != nil {
            let note = run.noteOnDenseSteps(causedBy: obstacle)
            figures.append(AlgorithmFigure("denseStepsBy", obstacle.name, text: "\(note)", isRemark: true))
        }
        return figures
    }
}

extension RunPlan {
    /// Whether workers in shared memory can change the model straight from their rows, with a `RowStep`.
    var hasRowSteps: Bool {
        guard capabilities.inPlace?.canStepInPlace == true else { return false }
        guard let rule = InPlaceRule(self) else { return true }
        return rule.linearRows != nil
    }

    /// Whether workers in shared memory can train on replicas, whose merges are damped for plain SGD.
    var allowsReplicas: Bool { InPlaceRule(self) == nil }

    /// Whether workers that update a model in place need logs: for a timeline, or to be slowed down.
    var logsInPlace: Bool {
        needsLogs && options.algorithm.type is any LoggedAlgorithm.Type
    }
}
