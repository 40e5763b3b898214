// Defines the options of a training run. Any thread may use these plain values.

public import DataRows
package import Measurement
public import Messaging
public import Platform

/// How staleness is recorded.
@_documentation(visibility: internal)
public enum StalenessRecording: Sendable, Equatable {
    case off
    /// Hogwild records time stamps for one update in `every`. The default is 127 for long runs with short updates, and
    /// 1 for other runs. ASGD always records every update.
    case sampled(every: Int?)
    /// Records every update. Under Hogwild, all updates then take longer by the same amount.
    case exact

    /// The default period. With a period of 127, workers stamp their updates in 1/127 of the time.
    static let defaultPeriod = 127
}

/// When to measure the cost of recording staleness. The measurement follows the run and does not count as training time.
@_documentation(visibility: internal)
public enum RecordingCost: Sendable {
    case never
    /// Measures the cost only if this takes at most a twentieth of the training time.
    case whereCheap
    /// Always measures the cost, which takes a few seconds.
    case always
}

/// When to compute a metric that takes a pass over all training rows.
@_documentation(visibility: internal)
public enum EvaluationTimes: String, CaseIterable, Sendable {
    case every
    /// For the initial model and the final one.
    case ends
    /// For the final model.
    case end
    case never
}

/// The models that the workers use in a control run of `StalenessStudy`. All their pages are touched before timing
/// starts.
enum ControlModels: Sendable {
    case shared
    /// Each worker has a model of its own, which is never merged.
    case oneForEachWorker
}

/// All options of a run except its data and its placement.
public struct TrainingOptions: Sendable {
    public var algorithm = Algorithm(Hogwild.self)
    public var epochs = 5
    /// For algorithms with local steps: the number of rounds, each of which ends with an average or a server step. It
    /// replaces `epochs`.
    public var rounds: Int?
    /// The length of the run, as the average number of minibatches per worker. This replaces `epochs`, and cannot be
    /// combined with `rounds`.
    ///
    /// `steps`, `stepsPerEvaluation` and `StepRule.warmUpSteps` are all rounded to whole updates or rounds. Algorithms
    /// that only work in shared memory support none of the three.
    public var steps: Int?
    /// If set, the first epoch is divided into this many equal parts, and the run ends after the first part.
    package var epochParts: Int?
    /// B, the number of rows per gradient of one worker; gd and sgd ignore it.
    public var batchSize = 1
    /// B divided by the algorithm's usual batch size. It is below 1 if the default was lowered for lack of rows.
    package var shareOfUsualBatch = 1.0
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
    /// The row groups of `by:COLUMN`, if the caller has already read them. By default they come from the problem's
    /// column.
    package var rowGroups: RowGroups?
    public var stepSize = StepSize(nil)
    /// The number of epochs for which the default `stepSize` was chosen; nil if the step size is not a default. If
    /// `steps` makes the run longer than this, the step size decays more slowly.
    package var epochsOfStepSize: Int?
    /// The default step size that `RunDefaults` chose; nil if it chose none.
    package var usualStepSize: StepSize?
    /// Whether the run continues a sweep of version 0.4 or earlier, and so needs that version's default settings.
    package var hasVersion04Defaults = false
    /// The initial parameters, with the intercept of a linear model last; nil for the problem's own.
    public var startParameters: [Float]?
    /// For dsgd: gives each worker a random initial model at this distance from the mean model. The distance must be
    /// above 0. If nil, all workers start from the same model.
    public var startSpread: Double?
    /// For gd: whether to use a line search, which halves each step until the loss decreases enough.
    public var searchesLine = false
    public var seed: UInt64 = 1
    /// Evaluations per epoch. With 0, only the initial and the final model are evaluated, and no rule stops the run by its loss.
    public var evaluationsPerEpoch = 1
    /// The number of epochs between evaluations, at least 1. It only applies if `evaluationsPerEpoch` is 1. The initial
    /// and the final model are always evaluated.
    public var epochsPerEvaluation = 1
    /// Steps between evaluations, in the unit of `steps`. It replaces `epochsPerEvaluation`, and needs an
    /// `evaluationsPerEpoch` of at most 1.
    public var stepsPerEvaluation: Int?

    /// Whether the model is evaluated after `count` segments, assuming that the run continues.
    func isEvaluated(afterSegments count: Int) -> Bool {
        switch evaluationsPerEpoch {
        case 0: false
        case 1: stepsPerEvaluation != nil || count.isMultiple(of: epochsPerEvaluation)
        default: true
        }
    }
    /// When to compute the training loss if there are test rows. Without test rows, every evaluation computes it.
    public var trainLoss: EvaluationTimes = .ends
    /// Whether training losses before the last are computed on a sample of the rows: see `SampledRows`.
    public var samplesTrainingRows = false
    /// Whether to limit evaluations to a fifth of the training time. `EvaluationBudget` then sets `epochsPerEvaluation`, `trainLoss` and
    /// `samplesTrainingRows`.
    public var limitsEvaluation = false
    package var probing = Probing.forTarget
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
    public var staleness: StalenessRecording = .sampled(every: nil)
    /// Whether measuring staleness is the purpose of the run. `hogwild` then defaults to one shared model, because
    /// replicas have no tau.
    public var needsStaleness = false
    /// Whether `hogwild` and `buckwild` count tau only while all workers train, ignoring the time in which some are
    /// starting or have finished.
    package var countsTauWhileAllTrain = false
    /// The largest worker count among the runs that this run is compared with. All these runs record staleness with the
    /// method chosen for that count.
    package var maxComparedWorkers = 1
    /// Whether the run only measures the speed of its steps. It then does not shuffle the rows, and makes no other
    /// passes over them.
    var isTrial = false
    /// Whether the run is only set up to check that it could start.
    var isCheck = false
    /// The layout of `hogwild` that was chosen together with the number of workers; nil if an estimate is to choose it.
    var chosenLayout: ChosenLayout?
    /// Receives the gradients of sampled updates, when `StalenessStudy` measures the gradient error.
    var gradientProbe: GradientProbe?
    /// Receives the order of the updates, so that a twin can follow it.
    package var appliedOrder: AppliedOrder?
    /// The models that the workers of `hogwild` train in a control run of `StalenessStudy`; nil in other runs.
    var controlModels: ControlModels?
    /// With `staleness == .exact`, whether to also apply the default method to the same updates, for comparison.
    @_spi(Bench) public var comparesStalenessMethods = false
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
    /// The training rows of each process, if each has a file of its own.
    package var files: [ProblemSummary.Rows]?
    /// Whether nothing but this run reads the rows. A process may then free the rows of other processes.
    package var isOnlyRun = false
    /// Options of earlier releases. See the folder `Deprecated`.
    var former = FormerOptions()

    public init() {}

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

    /// Whether the model of `point` has the target loss or the target accuracy.
    package func isTarget(_ point: TrainingPoint) -> Bool {
        if let targetLoss, point.loss <= targetLoss { return true }
        guard let targetAccuracy, let accuracy = point.accuracy else { return false }
        return accuracy >= targetAccuracy
    }

    /// B, or 1 if the algorithm has no batch size.
    var rowsPerUpdate: Int { algorithm.facts.options.contains(.batchSize) ? batchSize : 1 }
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

    private func checkSteps() throws(InputError) {
        let warmUp = stepRule.warmUpSteps == 0 ? nil : stepRule.warmUpSteps
        let counts: [(setting: Setting, count: Int?, twin: Setting?)] = [
            (.steps, steps, rounds == nil ? nil : .rounds),
            (.evaluateEvery, stepsPerEvaluation, evaluationsPerEpoch > 1 ? .evaluationsPerEpoch : nil),
            (.warmUpSteps, warmUp, stepRule.warmUpEpochs > 0 ? .warmUp : nil),
        ]
        for case (let setting, let count?, let twin) in counts {
            if let twin { throw InputError(at: setting, "cannot be combined with \(twin)") }
            guard (1...1_000_000_000).contains(count) else {
                throw InputError(at: setting, found: "\(count)", expected: "1 to 1000000000")
            }
        }
    }

    /// Throws if a value is out of range, with the name of its setting.
    public func check() throws(InputError) {
        func require(
            _ condition: Bool, _ setting: Setting, _ found: some CustomStringConvertible, _ expected: String
        ) throws(InputError) {
            if !condition { throw InputError(at: setting, found: "\(found)", expected: expected) }
        }
        if let refusal = former.commandLine.refusal { throw refusal }
        // The total number of evaluations or of visited rows must fit an Int, too.
        try require((1...1_000_000_000).contains(epochs), .epochs, epochs, "1 to 1000000000")
        try require((1...1_000_000_000).contains(rounds ?? 1), .rounds, rounds ?? 1, "1 to 1000000000")
        try require(
            (1...Int(Int32.max)).contains(batchSize), .batchSize, batchSize, "1 to \(Int32.max)")
        try require(
            (0...1_000_000).contains(evaluationsPerEpoch), .evaluationsPerEpoch, evaluationsPerEpoch,
            "0 to 1000000")
        try require(
            evaluationsPerEpoch > 0 || targetLoss == nil && patience == nil, .evaluationsPerEpoch,
            "0 with \(Setting.targetLoss) or \(Setting.earlyStop)", "at least 1")
        if let targetAccuracy {
            let setting = Setting("target-accuracy")
            try require(evaluationsPerEpoch > 0, .evaluationsPerEpoch, "0 with \(setting)", "at least 1")
            try require(targetAccuracy > 0 && targetAccuracy <= 1, setting, targetAccuracy, "above 0 and at most 1")
        }
        precondition(epochsPerEvaluation >= 1, "epochsPerEvaluation is \(epochsPerEvaluation)")
        try require(targetLoss?.isFinite ?? true, .targetLoss, targetLoss ?? 0, "a number")
        try require(
            maxSeconds.map { $0 > 0 && $0.isFinite } ?? true, .maxSeconds, maxSeconds ?? 0,
            "a positive number")
        try require((patience ?? 1) >= 1, .earlyStop, patience ?? 1, "at least 1")
        if case .sampled(let every?) = staleness {
            try require((1...1_000_000_000).contains(every), .stalenessEvery, every, "1 to 1000000000")
        }
        let own = stepRule
        try require(abs(own.momentum) < 1, .momentum, own.momentum, "above -1 and below 1")
        let optimizer = own.optimizer.facts
        try require(
            own.momentum == 0 || optimizer.hasSetting("momentum"), .momentum, own.momentum, "0 with \(optimizer.name)")
        let decay = own.weightDecay
        try require(
            decay >= 0 && Float(decay).isFinite, .weightDecay, decay, "at least 0, finite as a float")
        try require(
            own.clipNorm.map { $0 > 0 && $0.isFinite } ?? true, .clipGradient, own.clipNorm ?? 0,
            "above 0")
        let warmUp = own.warmUpEpochs
        try require(warmUp >= 0 && warmUp.isFinite, .warmUp, warmUp, "at least 0 epochs")
        try require(startSpread.map { $0 > 0 && $0 <= 1e9 } ?? true, .start, startSpread ?? 0, "above 0, at most 1e9")
        try checkSteps()
        try clock.checkTimes()
        let facts = algorithm.facts
        if !faults.isNone && !facts.options.contains(.faults) {
            let others = Algorithm.builtIn.map { $0.facts }.filter { $0.options.contains(.faults) }
            throw InputError(
                at: .faults, found: "\(faults) with \(algorithm.name), \(facts.underFaults)",
                expected: others.map(\.name).joined(separator: ", "))
        }
    }
}
