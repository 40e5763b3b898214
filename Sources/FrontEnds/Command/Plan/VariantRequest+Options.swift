// Translates the options of `train` and `staleness` into typed values. Runs on the main thread.

import CommandOptions
import Compression
import Datasets
import Messaging
import Objectives
import Planning
import Platform
import Preparation
import SwitchModel
import Training

extension VariantRequest {
    /// `dataOptions` decide how rows are read, and `modelOptions` describe the model.
    private static let dataOptions = Set(Options.data.options.map(\.facts.name) + [Setting.objective.name])
    private static let modelOptions = Set(Options.model.options.map(\.facts.name))

    /// Fills the request from the options. Throws for values that cannot be parsed or combined.
    mutating func fill(from given: GivenOptions, _ output: OutputPlan) throws(InputError) {
        problem = console.host?.problem
        parts = console.parts
        stop = console.host?.stop
        if given.earlyStop != nil && problem == nil && !data.hasTestRows {
            throw InputError(at: .earlyStop, "needs test rows: \(Options.data.test) or \(Options.data.holdOut)")
        }
        stepSizeChoice = try Self.stepSizeChoice(given)
        tuning = given.tune.map { ($0.trials, $0.byHeldOutRows) }
        commonOptions = try Self.options(given, isQuiet: output.isQuiet, keptEvents: output.keptEvents)
        batchSize = given.batchSize
        epochs = given.epochs
        budget = given.budget
        now = console.budgetClock
        repeats = given.repeats
        isQuick = given.quick != nil
        jobs = given.jobs
        needsDetails = output.isDetailed || given.json != nil || console.host != nil
        order = given.order.flatMap(RowOrder.init)
        hasGivenOptimizer = given.optimizer != nil || given.momentum != nil
        penalties = Penalties(l2: given.l2, weightDecay: given.weightDecay)
        modelIn = given.modelIn
        savesModel = given.modelOut != nil
        replay = given.replay
        try fillWorkers(from: given)
        needsDataChecksum = given.json != nil || console.host != nil || hasOtherVariants
        fillSharingKeys(from: given)
    }

    /// Sets `keys`. Variants with equal options for rows share their data. If their options for the model are equal
    /// too, they also share their problem.
    private mutating func fillSharingKeys(from given: GivenOptions) {
        let texts = given.texts(without: [])
        var rowTexts = texts.filter { Self.dataOptions.contains($0.key) }
        // The reader groups the rows by this column.
        rowTexts[Setting.partition.name] = data.partition?.groupColumn
        // A neural network may get dense rows, and has standardised targets. Its widths do not affect the rows.
        rowTexts[Setting.hidden.name] = data.hidden == nil ? nil : ""
        let modelTexts = texts.filter { Self.modelOptions.contains($0.key) }
        let problemTexts = rowTexts.merging(modelTexts) { _, modelText in modelText }
        keys = (rows: AnyHashable(rowTexts), model: AnyHashable(problemTexts))
    }

    /// Sets the worker counts and all that concerns workers: the recording of staleness, the placement and the clock.
    private mutating func fillWorkers(from given: GivenOptions) throws(InputError) {
        workers = try purpose == .staleness ? given.workerCounts() : given.workerCount().map { [$0] }
        if purpose == .staleness && given.staleness == "off" {
            throw InputError(at: .staleness, found: "off", expected: "sampled or exact")
        }
        if purpose == .staleness && data.hasOwnFile && workers?.count != 1 {
            throw InputError(
                at: data.path ?? "", "needs one number of \(Options.run.workers): fewer workers would read fewer files")
        }
        let asksForRecording = given.staleness != nil && given.staleness != "off"
        requestsStalenessRecording =
            asksForRecording || given.stalenessEvery != nil || given.stalenessOut != nil
            || given.measureCost != nil
        hasStragglers = given.straggler != nil && given.straggler != "none"
        placement = try given.placementPolicy()
        clock = given.clockKind
        processes = given.processes
        if let processes {
            placeOwnRanks = { [placement] count throws(InputError) in try processes.place(ranks: count, by: placement) }
        }
        ranksOfNetwork = try given.ranksOfNetwork()
        addClock = { (options, workers, parameters) throws(InputError) in
            let seed = options.seed
            if let text = given.faults {
                options.faults = try Faults(parsing: text, ranks: workers, seed: seed, option: "\(Options.run.faults)")
            }
            options.clock = try given.clockOptions(
                workers: workers, computing: options.algorithm.facts.isSerial ? 1 : nil, seed: seed)
            // With --as-parameters, messages take as long as those of a model with that many parameters.
            guard let modelledParameters = given.asParameters, let parameters else { return }
            try given.checkNetwork(scale: Double(modelledParameters) / Double(parameters))
            try options.clock.price(parameters, as: modelledParameters)
        }
    }

    private static func stepSizeChoice(_ given: GivenOptions) throws(InputError) -> StepSizeChoice? {
        if given.tune != nil && given.clockKind == .mpi {
            throw InputError(
                at: "\(Options.run.tune)",
                "cannot be combined with \(Options.clock.clock) mpi; tune on the virtual clock, and give its step size here"
            )
        }
        guard let text = given.stepSize else { return nil }
        if given.tune != nil, !text.hasPrefix("auto") {
            throw InputError(
                at: "\(Options.run.tune)",
                "cannot be combined with \(Options.run.stepSize) \(text); it can tune a schedule such as auto*cosine")
        }
        if text == "theory" { return .theory }
        if let hostPart = console.parts.stepSizes[text] { return .given(hostPart) }
        guard text.hasPrefix("pilot") else { return .given(try StepSize(parsing: text)) }
        return .pilot(schedule: text == "pilot" ? nil : try StepSize(parsing: text, calling: "pilot"))
    }

    private static func options(_ given: GivenOptions, isQuiet: Bool, keptEvents: Int) throws(InputError)
        -> TrainingOptions
    {
        var options = TrainingOptions()
        options.searchesLine = given.lineSearch != nil
        options.startSpread = try given.start.flatMap(TrainingOptions.startSpread(parsing:))
        options.rounds = given.rounds
        options.steps = given.steps
        options.stepsPerEvaluation = given.evaluateEvery
        options.orderVariant = given.order.flatMap(OrderVariant.init)
        options.evaluationsPerEpoch = given.evaluationsPerEpoch ?? 1
        options.trainLoss = given.trainLoss.flatMap(EvaluationTimes.init) ?? options.trainLoss
        options.gradientNorm = given.gradientNorm.flatMap(EvaluationTimes.init) ?? .never
        options.targetLoss = given.targetLoss
        options.targetAccuracy = given.targetAccuracy
        options.maxSeconds = given.maxSeconds
        options.patience = given.earlyStop
        options.limitsEvaluation =
            given.evaluationsPerEpoch == nil && given.trainLoss == nil && !options.asksForEvaluations
        options.staleness =
            switch given.staleness {
            case "off": .off
            case "exact": .exact
            default: .sampled(every: given.stalenessEvery)
            }
        // With `--quiet` and without `--json`, nobody would see the measured cost of recording.
        options.recordingCost =
            if isQuiet && given.json == nil { .never } else if given.measureCost == nil { .whereCheap } else { .always }
        options.keepsUpdateLog = given.updateLog != nil
        options.attached.updateLogPath = given.updateLog.map(console.file)
        options.recordsOrder = given.recordOrder != nil
        options.keepsComputeTrace = given.computeTrace != nil
        options.keptEvents = keptEvents
        options.optimizerKinds += console.parts.optimizers
        try options.stepRule.set(optimizer: given.optimizer, of: options.optimizerKinds, momentum: given.momentum)
        options.stepRule.isNesterov = given.nesterov != nil
        options.stepRule.weightDecay = given.weightDecay ?? 0
        options.stepRule.clipNorm = given.clipGradient
        options.stepRule.denseShare = given.denseShare
        options.stepRule.warmUpEpochs = given.warmUp ?? 0
        options.stepRule.warmUpSteps = given.warmUpSteps ?? 0
        options.exchange = try given.exchangeOptions()
        return options
    }
}

extension GivenOptions {
    /// The options about messages between workers.
    func exchangeOptions() throws(InputError) -> ExchangeOptions {
        var options = ExchangeOptions()
        options.collective = self.collective
        options.codec = try self.codec.map { text throws(InputError) in
            if let hostPart = console.parts.codecs[text] { hostPart } else { try CodecConfiguration(parsing: text) }
        }
        options.hasErrorFeedback = self.errorFeedback != nil
        options.allowsBias = self.allowBias != nil
        options.sendsZeros = self.denseMessages != nil
        options.attack = try self.byzantine.map(ByzantineAttack.init(parsing:))
        options.aggregate = try self.aggregate.map(AggregationRule.init(parsing:))
        options.layerwise = self.overlap != nil ? .overlapping : self.layerwise.map { _ in .afterGradient }
        return options
    }
}
