// Chooses the default options of a run, for the command and for programs.

public import DataRows
internal import Measurement
internal import Messaging

/// The kind of data, for choosing defaults. The models of host programs count as dense.
package enum RowKind: Sendable {
    case sparse, dense, ratings

    package init(of problem: any MinibatchProblem) {
        self =
            if problem is RatingsProblem {
                .ratings
            } else if problem.capabilities.sparseRows == nil {
                .dense
            } else {
                .sparse
            }
    }

    /// The kind that most files of this format give.
    package init(_ format: DataFormat) {
        self = if format == .ratings { .ratings } else if format.isDense { .dense } else { .sparse }
    }
}

/// The defaults that depend on the data, on N, or on the algorithms that are compared.
package struct RunDefaults: Sendable {
    private let kind: RowKind
    private let compared: [Algorithm]
    /// Values that the user has given, which override the defaults.
    package var batchSize, epochs: Int?
    package var order: RowOrder?
    /// Whether the step size is already set, so that `fit` leaves it alone.
    package var keepsStepSize = false

    package init(on kind: RowKind, comparing compared: [Algorithm]) {
        self.kind = kind
        self.compared = compared
    }

    package var usualEpochs: Int { kind == .ratings ? 20 : 5 }

    /// An epoch of an algorithm that reads all rows in each step is a single update, so it needs many.
    private func usualEpochs(of algorithm: Algorithm) -> Int { algorithm.facts.rowUse == .allRows ? 200 : usualEpochs }

    /// The batch size, before it is reduced for lack of rows.
    package func batchSize(of algorithm: Algorithm) -> Int { batchSize ?? algorithm.facts.batchSize(among: compared) }
    private func order(of algorithm: Algorithm) -> RowOrder { order ?? algorithm.facts.order(for: kind) }

    /// Returns `most`, or a smaller worker count if there are too few rows to give each worker a minibatch. A lack of
    /// rows never lowers the count below two, so that a parallel algorithm stays parallel.
    package func workers(of algorithms: [Algorithm], rows: Int, most: Int) -> Int {
        let rowsNeeded = algorithms.map { algorithm in
            max(batchSize(of: algorithm), algorithm.facts.isDataParallel ? order(of: algorithm).rowsPerBlock : 1)
        }
        return min(most, rows, max(2, rows / (rowsNeeded.max() ?? 1)))
    }

    /// Sets the order, the batch size, the epochs and the step size. `wanted` can replace the usual number of epochs.
    package func fit(
        _ options: inout TrainingOptions, rowsPerWorker: Int = .max,
        epochs wanted: (_ usual: Int, _ batchSize: Int) -> Int = { usual, _ in usual }
    ) {
        let usualBatchSize = batchSize(of: options.algorithm)
        options.order = order(of: options.algorithm)
        options.batchSize = batchSize ?? min(rowsPerWorker, usualBatchSize)
        options.derived.shareOfUsualBatch = Double(options.batchSize) / Double(usualBatchSize)
        options.epochs = epochs ?? wanted(usualEpochs(of: options.algorithm), options.batchSize)
        if keepsStepSize { return }
        let step =
            options.stepRule.optimizer.facts.ownStepSize.map { StepSize($0) }
            ?? options.algorithm.facts.stepSize(for: kind)
        options.stepSize = step.stretched(from: usualEpochs, to: options.epochs)
        options.derived.epochsOfStepSize = options.epochs
        options.derived.usualStepSize = options.stepSize
    }

    /// Sets enough rounds to measure staleness. With local steps, one update covers many rows, so the usual epochs
    /// would give each client only a few uploads.
    package func lengthenForStaleness(_ options: inout TrainingOptions, workers: Int) {
        guard epochs == nil, options.steps == nil, options.algorithm.hosted == nil,
            options.algorithm.facts.evaluates.countsUpdates
        else { return }
        options.rounds = options.rounds ?? max(200, 2 * workers)
    }

    /// Sets the defaults that depend on the length of the run. Call this after steps or rounds have been converted to
    /// epochs.
    static func complete(_ options: inout TrainingOptions, for problem: any MinibatchProblem) {
        // `take` clears the value, so that the step size is stretched only once.
        if options.steps != nil, options.replay == nil, let plannedEpochs = options.derived.epochsOfStepSize.take() {
            options.stepSize = options.stepSize.stretched(from: plannedEpochs, to: options.epochs)
        }
        if options.limitsEvaluation { limitEvaluations(&options, for: problem) }
        if let parts = options.derived.epochParts {
            options.evaluationsPerEpoch = parts
            options.stepsPerEvaluation = nil
        }
    }

    /// Sets the evaluation schedule from an `EvaluationBudget`.
    private static func limitEvaluations(_ options: inout TrainingOptions, for problem: any MinibatchProblem) {
        let summary = problem.summary
        let isHosted = problem.capabilities.isHosted
        // This estimates the cost of one feature value. A host program states no features, so it is then a row's cost.
        let parametersPerFeature = max(1, Double(problem.parameterCount) / Double(max(1, summary.train.features)))
        let valuesPerRow = isHosted ? 1 : Double(summary.train.nonzeros) / Double(problem.rowCount)
        let budget = EvaluationBudget(
            epochs: options.epochs, rows: problem.rowCount, heldOutRows: summary.test?.rows,
            rowWork: valuesPerRow * parametersPerFeature,
            startsAtZero: options.startParameters == nil && problem.startsAtZero)
        options.epochsPerEvaluation = budget.epochsPerEvaluation
        let comparesTimesToLoss = options.attached.probing.comparesTimesToLoss
        if comparesTimesToLoss, options.attached.maxComparedWorkers > 1, !isHosted {
            // Evaluate about five times, to find when a loss is reached. Workers pause after each epoch anyway, so this
            // does not change tau.
            options.epochsPerEvaluation = min(budget.epochsPerEvaluation, max(1, options.epochs / 5))
        }
        options.trainLoss = budget.trainLoss
        let needsExactLosses = comparesTimesToLoss && options.clock.kind.isVirtual
        options.samplesTrainingRows = budget.samplesTrainingRows && !needsExactLosses
        if options.pausesDelayClients { options.evaluationsPerEpoch = 0 }
    }
}

extension TrainingOptions {
    /// The default options of `relaxed train` for this algorithm, this problem and N `workers`.
    ///
    /// Pass `batchSize`, `epochs` and the `compared` algorithms here instead of setting them later, because other
    /// defaults depend on them.
    public init(
        _ algorithm: Algorithm, for problem: any MinibatchProblem, workers: Int, batchSize: Int? = nil,
        epochs: Int? = nil, compared: [Algorithm] = []
    ) {
        self.init(algorithm)
        var defaults = RunDefaults(on: RowKind(of: problem), comparing: compared + [algorithm])
        defaults.batchSize = batchSize
        defaults.epochs = epochs
        limitsEvaluation = true
        let activeWorkers = algorithm.facts.isSerial ? 1 : max(1, workers)
        defaults.fit(&self, rowsPerWorker: max(1, problem.rowCount / activeWorkers))
    }
}

extension AlgorithmFacts {
    /// Whether this is data-parallel SGD, which needs minibatches. In data-parallel SGD all workers contribute to each
    /// step, either on one model or on models that they average.
    public var isDataParallel: Bool { canRunAsRanks && !evaluates.countsUpdates && !isSerial }

    /// Only algorithms whose workers can exchange messages support `--clock`.
    private var canRunAsRanks: Bool { options.contains(.clock) }

    /// Whether each update uses a single row by default.
    var stepsAlongRows: Bool { automaticStep == .forRows && batchSize == 1 }

    /// The default batch size in a comparison of `algorithms`. For a fair comparison, all algorithms use the largest
    /// default batch size of the data-parallel ones. An algorithm keeps its own default if none is data-parallel, or if
    /// it does not support `--batch-size`.
    public func batchSize(among algorithms: [Algorithm]) -> Int {
        guard options.contains(.batchSize) else { return batchSize }
        return algorithms.filter(\.facts.isDataParallel).map(\.facts.batchSize).max() ?? batchSize
    }

    /// The default step size on data of this format.
    public func stepSize(on format: DataFormat) -> StepSize { stepSize(for: RowKind(format)) }

    package func stepSize(for kind: RowKind) -> StepSize {
        // If an algorithm has a fixed default step size, `auto` does not suit it.
        if stepSize.start != nil { return stepSize }
        if kind == .ratings { return StepSize(nil, decay: 0.9) }
        // Steps along minibatches of dense rows need no decay.
        let usesDenseMinibatches = kind == .dense && canRunAsRanks && !stepsAlongRows
        return usesDenseMinibatches ? StepSize(nil) : stepSize
    }

    fileprivate func order(for kind: RowKind) -> RowOrder { kind == .dense ? .shuffled : order }
}
