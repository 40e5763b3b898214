// Defines the options of a training run, and declares their settings.

public import DataRows
package import Measurement
public import Messaging
package import Platform

/// All options of a run except its data and its placement.
public struct TrainingOptions: Sendable {
    /// Default: `hogwild`.
    public var algorithm: Algorithm
    /// The number of passes over the training rows. Default: 5.
    public var epochs = 5
    /// For algorithms with local steps: the number of rounds, each of which ends with an average or a server step. It
    /// replaces `epochs`.
    public var rounds: Int?
    /// The length of the run, as the average number of minibatches per worker. This replaces `epochs`, and cannot be
    /// combined with `rounds`.
    ///
    /// `steps`, `stepsPerEvaluation` and `StepRule.warmUpSteps` are all rounded to whole updates or rounds. Algorithms
    /// that only work in shared memory support none of the three, except that `hogwild` supports `steps`.
    public var steps: Int?
    /// B, the number of rows per gradient of one worker; gd and sgd ignore it.
    public var batchSize = 1
    /// The order in which workers visit their rows. Default: shuffled once.
    public var order: RowOrder = .shuffleOnce
    /// A variant of the row order. If set, its base order overrides `order`.
    public var orderVariant: OrderVariant?
    /// How the rows are divided among workers that exchange messages. If nil, each worker gets chunks that are spread
    /// evenly over the data, so that all workers have similar rows.
    public var partition: PartitionRule?
    /// A simpler view of `partition`. Setting it gives all workers about the same number of rows.
    public var partitioning: Partitioning? {
        get { partition?.base }
        set { partition = newValue.map { PartitionRule($0) } }
    }
    /// The step size and its schedule. Default: `auto`, and constant.
    public var stepSize = StepSize(nil)
    /// The initial parameters, with the intercept of a linear model last; nil for the problem's own.
    public var startParameters: [Float]?
    /// For dsgd: gives each worker a random initial model at this distance from the mean model. The distance must be
    /// above 0. If nil, all workers start from the same model.
    public var startSpread: Double?
    /// For gd: whether to use a line search, which halves each step until the loss decreases enough.
    public var searchesLine = false
    /// The seed of the run's random numbers. Default: 1.
    public var seed: UInt64 = 1
    /// Evaluations per epoch. With 0, only the initial and the final model are evaluated, and no rule stops the run by
    /// its loss.
    public var evaluationsPerEpoch = 1
    /// The number of epochs between evaluations, at least 1. It only applies if `evaluationsPerEpoch` is 1. The initial
    /// and the final model are always evaluated.
    public var epochsPerEvaluation = 1
    /// Steps between evaluations, in the unit of `steps`. It replaces `epochsPerEvaluation`, and needs an
    /// `evaluationsPerEpoch` of at most 1.
    public var stepsPerEvaluation: Int?
    /// When to compute the training loss if there are test rows. Without test rows, every evaluation computes it.
    public var trainLoss: EvaluationTimes = .ends
    /// Whether training losses before the last are computed on a sample of the rows: see `SampledRows`.
    public var samplesTrainingRows = false
    /// Whether to limit evaluations to a fifth of the training time. `EvaluationBudget` then sets
    /// `epochsPerEvaluation`, `trainLoss` and `samplesTrainingRows`.
    public var limitsEvaluation = false
    /// When to compute the squared norm of the gradient over the training rows.
    public var gradientNorm: EvaluationTimes = .never
    /// Stop when the loss is at most this value. The test loss is used if there are test rows.
    public var targetLoss: Double?
    /// Stop when the accuracy is at least this value, which must be in (0, 1]. The test accuracy is used if there are
    /// test rows.
    public var targetAccuracy: Double?
    /// Stop after this many seconds of training.
    public var maxSeconds: Double?
    /// Stop when the test loss has not improved for this many evaluations, and keep the best model.
    public var patience: Int?
    /// How staleness is recorded. Default: sampled.
    public var staleness: StalenessRecording = .sampled(every: nil)
    /// Whether measuring staleness is the purpose of the run. `hogwild` then defaults to one shared model, because
    /// replicas have no tau.
    public var needsStaleness = false
    /// With `staleness == .exact`, whether to also apply the default method to the same updates, for comparison.
    package var comparesStalenessMethods = false
    /// When to measure the cost of recording staleness. Default: never.
    public var recordingCost = RecordingCost.never
    /// Whether to log every update of asgd.
    public var keepsUpdateLog = false
    /// Whether to record the order of asgd's updates for a replay.
    public var recordsOrder = false
    /// The recorded order of updates to replay on one thread.
    public var replay: RecordedOrder?
    /// Whether to record the duration of each computation. This applies to workers that exchange messages under the
    /// native clock.
    public var keepsComputeTrace = false
    /// How many events to keep for a timeline. An event is a message or a computation. On real threads, it is a change
    /// of a thread's activity.
    public var keptEvents = 0
    /// What workers send to each other.
    public var exchange = ExchangeOptions()
    /// How workers step along gradients, if they compute them in vectors of their own.
    public var stepRule = StepRule()
    /// The optimizers that the setting `outer` of an algorithm can name.
    public var optimizerKinds = OptimizerKind.builtIn
    /// The clock of the run.
    public var clock = ClockOptions()
    /// Simulated faults: lost messages and stopped workers.
    public var faults = Faults.none
    package var derived = DerivedDefaults()
    package var attached = RunAttachments()

    /// Ignores the defaults that `algorithm` has for the batch size, the row order and the step size.
    init(ignoringDefaultsOf algorithm: Algorithm) { self.algorithm = algorithm }

    /// The default options of `algorithm`: batch size, row order and step size.
    public init(_ algorithm: Algorithm) {
        self.algorithm = algorithm
        batchSize = algorithm.facts.batchSize
        order = algorithm.facts.order
        stepSize = algorithm.facts.stepSize
    }

    /// Replaces all seeds, including those of the faults and the stragglers.
    package mutating func reseed(_ seed: UInt64) {
        self.seed = seed
        faults = faults.seeded(seed)
        clock.straggler = clock.straggler.seeded(seed)
    }

    /// Whether a host program's code applies the step size, and so might ignore it.
    package var hasHostedSteps: Bool { algorithm.hosted != nil || stepRule.optimizer.facts.ownStepSize != nil }

    package var hasTarget: Bool { targetLoss != nil || targetAccuracy != nil }
    package var hasStopRule: Bool { hasTarget || patience != nil || maxSeconds != nil }

    /// Whether a setting needs particular evaluations. The run then does not limit its evaluations.
    package var asksForEvaluations: Bool {
        hasTarget || patience != nil || trainLoss != .ends || gradientNorm != .never || stepsPerEvaluation != nil
    }

    /// Whether the model is evaluated after `count` segments, assuming that the run continues. A segment is the
    /// training between two possible evaluations, usually an epoch.
    func isEvaluated(afterSegments count: Int) -> Bool {
        switch evaluationsPerEpoch {
        case 0: false
        case 1: stepsPerEvaluation != nil || count.isMultiple(of: epochsPerEvaluation)
        default: true
        }
    }

    /// Whether the model of `point` has the target loss or the target accuracy.
    package func isTarget(_ point: TrainingPoint) -> Bool {
        if let targetLoss, point.loss <= targetLoss { return true }
        guard let targetAccuracy, let accuracy = point.accuracy else { return false }
        return accuracy >= targetAccuracy
    }

    /// B, or 1 if the algorithm has no batch size.
    package var rowsPerUpdate: Int { algorithm.facts.options.contains(.batchSize) ? batchSize : 1 }
    /// Whether lock-free workers record time stamps of their updates, to measure staleness.
    var stampsUpdates: Bool { algorithm.facts.options.contains(.stalenessEvery) && staleness != .off }

    /// Reads `startSpread` from `equal` or `spread:R`.
    package static func startSpread(parsing text: String) throws(InputError) -> Double? {
        if text == "equal" { return nil }
        guard text.hasPrefix("spread:"), let radius = Double(text.dropFirst(7)), radius > 0, radius <= 1e9 else {
            throw InputError(
                at: .start, found: "\"\(text)\"", expected: "equal, or spread:R with R above 0 and at most 1e9")
        }
        return radius
    }

    /// The first given setting that is measured in steps; nil if there is none. Only algorithms that exchange messages
    /// support these.
    var settingInSteps: Setting? {
        if steps != nil { return .steps }
        if stepsPerEvaluation != nil { return .evaluateEvery }
        if stepRule.warmUpSteps > 0 { return .warmUpSteps }
        return stepSize.annealing != nil ? .stepSize : nil
    }

    /// The record's entries for the settings that are measured in steps, and for the optimizer.
    var figuresOfSteps: [AlgorithmFigure] {
        let counts = [("steps", steps), ("stepsPerEvaluation", stepsPerEvaluation)]
        return counts.compactMap { name, count in count.map { AlgorithmFigure(name, $0) } }
            + stepRule.figures(of: algorithm.facts)
    }
}

// MARK: Declared settings

extension TrainingOptions {
    /// Settings marked `.updates` change the arithmetic of an update. Those marked `.course` change the run's schedule.
    static let declared: [DeclaredSetting] = declaredSteps + declaredEnds + declaredEvaluations

    private static let declaredSteps: [DeclaredSetting] = [
        DeclaredSetting(.algorithm, .updates, value: { $0.algorithm.canonicalValue(among: $0.optimizerKinds) }),
        DeclaredSetting(.batchSize, .updates, count: { $0.algorithm.facts.canUse(.batchSize) ? $0.batchSize : nil }),
        DeclaredSetting(.stepSize, .course, text: \.stepSize.description),
        DeclaredSetting(
            RunIdentity.shareOfUsualBatch, .course, off: 1,
            number: { $0.stepSize.start == nil ? $0.derived.shareOfUsualBatch : nil }),
        DeclaredSetting("stretches-step-size", .course, flag: \.stretchesStepSize),
        DeclaredSetting(.order, .updates, text: { $0.orderVariant?.rawValue ?? $0.order.rawValue }),
        DeclaredSetting(.partition, .updates, text: \.partition?.description),
        DeclaredSetting(.start, .updates, text: { $0.startSpread.map { "spread:" + RunIdentity.number($0) } })
            .limited(isForAll: true),
        DeclaredSetting(.modelIn, .updates, text: { $0.startParameters.map { RunIdentity.checksum(of: $0) } }),
        DeclaredSetting(.replay, .course, text: { $0.replay.map { RunIdentity.checksum(of: $0.bytes) } })
            .limited(to: [.recordOrder], isForAll: true),
        DeclaredSetting(.lineSearch, .updates, flag: \.searchesLine).limited(isForAll: false),
        DeclaredSetting(
            .faults, .updates, value: { $0.faults.isNone ? nil : .init(list: $0.faults.description, separator: "+") }),
    ]

    private static let declaredEnds: [DeclaredSetting] = [
        DeclaredSetting(.rounds, .course, count: \.usedRounds).limited(isForAll: true),
        // An algorithm that supports `--clock` runs as ranks, and ranks can count steps.
        DeclaredSetting(.steps, .course, count: \.steps).limited(to: [.clock], isForAll: true),
        DeclaredSetting(.epochs, .course, count: { $0.usedRounds == nil && $0.steps == nil ? $0.epochs : nil }),
        DeclaredSetting("epoch-parts", .course, count: \.derived.epochParts),
        DeclaredSetting(.targetLoss, .course, number: \.targetLoss),
        DeclaredSetting("target-accuracy", .course, number: \.targetAccuracy),
        DeclaredSetting(.maxSeconds, .course, number: \.maxSeconds),
        DeclaredSetting(.earlyStop, .course, count: \.patience),
    ]

    /// These decide which points a record has, and where a stop rule ends the run.
    private static let declaredEvaluations: [DeclaredSetting] = [
        DeclaredSetting(.trainLoss, .course, text: { $0.trainLoss == .ends ? nil : $0.trainLoss.rawValue }),
        DeclaredSetting(.gradientNorm, .course, text: { $0.gradientNorm == .never ? nil : $0.gradientNorm.rawValue }),
        DeclaredSetting(.evaluateEvery, .course, count: \.stepsPerEvaluation).limited(to: [.clock], isForAll: true),
        DeclaredSetting(.evaluationsPerEpoch, .course, count: \.givenEvaluationsPerEpoch),
        DeclaredSetting("epochs-per-evaluation", .course, off: 1, count: \.epochsPerEvaluation),
        DeclaredSetting("samples-training-rows", .course, flag: \.samplesTrainingRows),
        DeclaredSetting(.staleness, .course, text: \.staleness.nameUnlessSampled),
        DeclaredSetting(.stalenessEvery, .course, count: \.staleness.givenPeriod),
        DeclaredSetting("needs-staleness", .course, flag: { $0.needsStaleness && $0.stampsUpdates }),
    ]

    private var usedRounds: Int? { algorithm.facts.takesRounds ? rounds : nil }
    private var stretchesStepSize: Bool { steps != nil && derived.epochsOfStepSize != nil && stepSize.decay < 1 }

    /// `evaluationsPerEpoch` for the run's identity; nil if it is 1 and other settings imply that.
    private var givenEvaluationsPerEpoch: Int? {
        let isImplied = limitsEvaluation || asksForEvaluations
        return evaluationsPerEpoch == 1 && isImplied ? nil : evaluationsPerEpoch
    }
}
