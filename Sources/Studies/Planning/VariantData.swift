// Reads the data of a variant and prepares its runs. The main thread uses this code.

internal import Datasets
package import Experiments
internal import Measurement
internal import Messaging
internal import Objectives
package import Platform
package import Preparation
internal import Reporting
internal import Theory
internal import Training

/// A variant (one point of a sweep) with its loaded data and everything else that its runs share.
/// - A pilot is a short search for the step size, on a sample of the rows, before the run.
/// - A study is what `relaxed staleness` makes: runs with several worker counts N.
/// - The dense share is the factor on the step size of a neural network's dense layers, if its rows are sparse.
package struct VariantData {
    package private(set) var request: VariantRequest
    package private(set) var rows: any TrainingRows
    /// The index of this variant in the experiment.
    package internal(set) var number = 0
    let machine: Topology
    /// The cores that the defaults follow: those of this machine, or of the one that began a resumed record.
    var coresOfDefaults: Int
    /// The rows of each process, if each has a file of its own.
    private(set) var rowsByProcess: [ProblemSummary.Rows]?
    /// With `--partition by:COLUMN`: the rows of each worker. They determine the number of workers.
    let groups: RowGroups?
    /// In a staleness study on the native clock: the largest N. All runs derive their defaults from it.
    var largestWorkerCount: Int?
    /// How the budget of a staleness study shortens the runs.
    var shortening: ChosenDefaults.Shortening?
    /// The saved model that the runs continue.
    private(set) var start: StartingModel?
    /// The constants of the problem that `--step-size theory` needs.
    private var survey: ProblemSurvey?
    private var heldOut: (any MinibatchProblem)?
    /// The part of a run's identity that describes the data and the model.
    private var problemIdentity = RunIdentity()

    /// Uses rows that were already read.
    package init(_ request: VariantRequest, on machine: Topology, rows: any TrainingRows) {
        // If the partition column is missing, the run reports that later.
        self.init(request, machine, rows, try? rows.groups(of: request.data))
    }

    private init(_ request: VariantRequest, _ machine: Topology, _ rows: any TrainingRows, _ groups: RowGroups?) {
        self.request = request
        self.machine = machine
        self.rows = rows
        self.groups = groups
        coresOfDefaults = machine.defaultWorkerCount
        updateProblemIdentity()
    }

    /// Reads the rows with the threads of `team`. Checks that do not need the rows come first, because reading can take
    /// long.
    package init(_ given: VariantRequest, on machine: Topology, team: WorkerTeam) throws {
        // A retry starts from the copy of the model that an unfinished run began with.
        let mayRetry = given.stepSizeChoice == nil && given.purpose == .training
        var start = try given.modelIn.map { try mayRetry ? StartingModel.retrying($0) : StartingModel($0) }
        let request = try given.continuing(start)
        let input = try request.data.open(after: start?.reading)
        try start?.check(input)
        try start?.check(request.data)
        for algorithm in request.algorithms.running(on: RowKind(input.format)) {
            var options = try request.options(of: algorithm, on: RowKind(input.format))
            if let workers = request.workers?.first { try request.addClock(&options, workers, nil) }
            try options.check()
        }
        let rows = try request.data.read(input, like: start, team: team)
        start = (rows as? PreparedData)?.start ?? start
        try start?.check(rows)
        self.init(request, machine, rows, try rows.groups(of: request.data))
        self.start = start
        rowsByProcess = try checkDataOfProcesses()
        try prepareStepSizeInputs(team: team)
    }

    /// Shares the rows of `other`, whose request reads the data in the same way.
    init(_ request: VariantRequest, sharing other: VariantData, isSameModel: Bool, team: WorkerTeam) throws {
        self = other
        self.request = try request.continuing(start)
        try start?.check(request.data)
        if !isSameModel {
            rows = try rows.withModel(of: request.data, like: start)
            survey = nil
            heldOut = nil
            updateProblemIdentity()
        }
        try prepareStepSizeInputs(team: team)
    }

    private mutating func updateProblemIdentity() {
        problemIdentity = RunIdentity(
            of: rows.problem, groups: groups?.checksum ?? 0, needsDataChecksum: request.needsDataChecksum)
        // The checksum already covers the label column and the hold-out rule. Listing them separately makes error
        // messages and series names more specific.
        problemIdentity[.label] = rows.format == .csv ? rows.networkRecord?.label : nil
        problemIdentity[.holdOut] = request.data.holdOut.map {
            switch $0 {
            case .every(let count): "\(count)"
            case .share(let share): RunIdentity.number(100 * share) + "%"
            }
        }
    }

    /// Prepares the inputs of `--step-size theory` and of tuning on held-out rows, unless an earlier variant has done
    /// so.
    private mutating func prepareStepSizeInputs(team: WorkerTeam) throws {
        let seed = request.seeds.min() ?? 1
        if request.usesTheoreticalStepSize && survey == nil {
            survey = try ProblemSurvey(
                rows.problem, team: team, start: start?.parameters(for: rows, seed: seed), seed: seed)
        }
        // A nil `byHeldOutRows` leaves the choice open, so the rows may be needed.
        if let tuning = request.tuning, tuning.byHeldOutRows != false, heldOut == nil {
            heldOut = try RunRequest.holdingOut(rows.problem)
        }
    }

    // MARK: Defaults

    var kind: RowKind { RowKind(of: rows.problem) }
    var algorithms: [Algorithm] { request.algorithms.running(on: kind) }
    private var rowsOfAllProcesses: Int { rowsByProcess?.reduce(0) { $0 + $1.rows } ?? rows.rowCount }

    /// The defaults for training a built-in model without `--algorithm`; nil in all other cases.
    var automatic: AutomaticDefaults? {
        let choice = request.algorithms
        guard choice.named == nil, choice.purpose == .training, request.problem == nil else { return nil }
        // Sparse rows use minibatches only if an option rules out hogwild. As with dense rows, the batch size must then
        // be independent of the number of cores.
        let fixesGlobalBatch = kind == .dense || request.workers == nil && !request.clock.hasWorkersElsewhere
        return AutomaticDefaults(
            rows.problem, rows: rowsOfAllProcesses,
            hasGlobalBatch: fixesGlobalBatch && algorithms[0].facts.isDataParallel)
    }

    /// Whether a pilot finds the step size. A study tunes its own, except over MPI.
    var hasPilot: Bool {
        if case .pilot = request.stepSizeChoice { return true }
        let isTraining = request.algorithms.purpose == .training
        let isFullStudyOverMPI = request.clock == .mpi && !request.isQuick
        guard !request.hasGivenStep, isTraining || isFullStudyOverMPI else { return false }
        guard let ownProblem = request.problem else { return true }
        guard let hostedProblem = ownProblem as? HostedProblem else { return false }
        return hostedProblem.facts.stepSize == nil
    }

    /// Over MPI, a program's own code may rely on its process, and so must not run the trials of all ranks in process 0.
    private func hasPilot(for options: TrainingOptions) -> Bool {
        let spansProcesses = request.clock == .mpi && request.parts.areUsed(by: options)
        let keepsStepSize = spansProcesses || options.stepRule.optimizer.facts.hasGivenStepSize
        return hasPilot && (request.stepSizeChoice != nil || !keepsStepSize)
    }

    /// How a saved model is continued, if a pilot search chooses its step size by default; nil otherwise.
    var pilotedContinuation: Continuation? {
        guard hasPilot && request.stepSizeChoice == nil else { return nil }
        return request.algorithms.named == nil ? rows.continuation : rows.continuation?.forAnyAlgorithm
    }

    /// Whether `--tune` finds the step size of a training. A study has a search of its own.
    private var isTunedTraining: Bool { request.tuning != nil && request.algorithms.purpose == .training }

    /// Whether the search also tries momentum, which helps some neural networks and makes others overfit.
    /// Regression is excluded, because with the squared loss momentum brings the step size `auto` close to divergence.
    private var searchesMomentum: Bool {
        let isNetworkForClasses = rows.networkRecord?.hidden.isEmpty == false && rows.mayPredictClasses
        return isNetworkForClasses && kind == .dense && automatic != nil && !request.hasGivenOptimizer
    }

    /// The dense share of a network on sparse rows, if the user gives none. A search may still change it. A named
    /// algorithm with a given step size takes plain steps, as on dense rows.
    private var defaultDenseShare: Double? {
        let isPlain = request.stepSizeChoice != nil && automatic == nil && !hasPilot && !isTunedTraining
        guard request.commonOptions.stepRule.denseShare == nil, !isPlain else { return nil }
        return (rows.problem as? SparseNetworkProblem)?.defaultDenseShare
    }

    /// The options of each algorithm with N `workers`, for the first seed.
    func runOptions(workers: Int) throws(InputError) -> [TrainingOptions] {
        let replay = try request.replay.map { path throws(InputError) in try RecordedOrder(reading: path) }
        var defaults = request.defaults(on: kind)
        if let globalBatchSize = automatic?.globalBatchSize {
            // A worker's share, rounded to the nearest integer.
            defaults.batchSize = request.batchSize ?? max(1, (globalBatchSize + workers / 2) / workers)
        }
        let mostWorkers = request.workers?.max() ?? largestWorkerCount ?? workers
        let rowsPerWorker =
            algorithms.allSatisfy(\.facts.isSerial) ? rows.rowCount : max(1, rowsOfAllProcesses / mostWorkers)
        return try algorithms.map { algorithm throws(InputError) in
            var options = try request.options(of: algorithm, on: kind)
            var defaults = defaults
            if let size = batchSizeOfStudy, defaults.batchSize(of: algorithm) == 1,
                algorithm.facts.options.contains(.batchSize)
            {
                defaults.batchSize = min(size, rowsPerWorker)
            }
            defaults.fit(&options, rowsPerWorker: rowsPerWorker) { usual, batchSize in
                min(epochs(usual: usual, batchSize: batchSize), shortening?.epochs ?? .max)
            }
            // A study's budget may allow only one of `epochParts` parts of an epoch.
            options.derived.epochParts = algorithm.facts.takesRounds ? nil : shortening?.epochParts
            // A round of local steps can be longer than such a part, so the run's length is then given in steps.
            if let shortening, algorithm.facts.takesRounds {
                let trainedRows = shortening.epochs * rows.rowCount / max(1, shortening.epochParts ?? 1)
                options.steps = max(1, trainedRows / (workers * options.batchSize))
            }
            if request.purpose == .staleness { defaults.lengthenForStaleness(&options, workers: workers) }
            try options.completeDenseShare(with: defaultDenseShare)
            // The usual decay of a neural network on sparse rows suits no searched step size.
            let tunesNetwork = isTunedTraining && request.stepSizeChoice == nil && rows.problem is SparseNetworkProblem
            if hasPilot(for: options) || tunesNetwork, request.schedule == nil {
                options.useScheduleOfPilot(on: rows.problem)
            }
            options.replay = replay
            try request.addClock(&options, workers, rows.problem.parameterCount)
            if request.comparesUntimedCodec { options.waiveDeclaredCodecTime() }
            try options.check()
            return options
        }
    }

    /// The batch size that replaces a default of 1 in a study of a neural network. Single rows take up to ten times as
    /// long, and each would write all dense layers of a shared model.
    private var batchSizeOfStudy: Int? {
        if request.isExample && request.batchSize == nil { return ExampleStudy.batchSize }
        let isNetwork = rows.networkRecord?.hidden.isEmpty == false || rows.problem is SparseNetworkProblem
        let hasDefaultSteps = request.batchSize == nil && request.stepSizeChoice == nil
        return isNetwork && hasDefaultSteps && request.algorithms.purpose == .staleness ? 32 : nil
    }

    /// The same rows and settings for the preview of a study.
    var forPreview: VariantData {
        var other = self
        other.request = request.preview
        return other
    }

    /// The same rows and settings with another algorithm. Throws if that cannot use the settings.
    func with(_ algorithm: Algorithm, batchSize: Int) throws(InputError) -> VariantData {
        var other = self
        other.request.algorithms = try request.algorithms.naming(algorithm, clock: request.clock)
        other.request.batchSize = batchSize
        return other
    }

    /// The same variant, if the study measures only its tau and its speed. It searches for no step size.
    var onlyTimed: VariantData {
        var other = self
        other.request.isOnlyTimed = true
        other.request.tuning = nil
        // With a constant step size, its small minibatches would end worse than a constant prediction.
        other.request.stepSizeChoice = .given(request.schedule ?? StepSize(nil, annealing: .linear()))
        return other
    }

    /// The default number of epochs. It differs from `usual` if the data or a study needs another number of updates.
    private func epochs(usual: Int, batchSize: Int) -> Int {
        if request.algorithms.purpose == .training {
            let searchesStep = hasPilot || request.tuning != nil
            guard searchesStep, request.problem == nil, request.parts.optimizers.isEmpty else { return usual }
            // Named algorithms train as long as the default training would with their kind of steps.
            let hasMinibatches = request.algorithms.compared(on: kind).contains { $0.facts.batchSize > 1 }
            let defaults =
                automatic ?? AutomaticDefaults(rows.problem, rows: rowsOfAllProcesses, hasGlobalBatch: hasMinibatches)
            return defaults.epochs(usual: usual)
        }
        if request.isExample {
            let workers = min(largestWorkerCount ?? 1, cores)
            return ExampleStudy.epochs(rows: rows.rowCount, workers: workers, batchSize: batchSize)
        }
        return largestWorkerCount.map {
            rows.problem.epochsForStaleness(workers: min($0, cores), batchSize: batchSize, usual: usual)
        } ?? usual
    }

    // MARK: Runs

    /// Returns the checked runs with N `workers`, by algorithm and seed. The threads of `team` evaluate.
    package func series(workers: Int, team: Placement) throws -> [[PreparedRun]] {
        try groups?.require(workers: workers)
        if request.commonOptions.targetAccuracy != nil && !rows.mayPredictClasses {
            throw InputError(
                at: Setting("target-accuracy"), "needs a model that predicts classes; use \(Setting.targetLoss)")
        }
        return try runOptions(workers: workers).enumerated().map { index, options in
            try runs(ofAlgorithm: index, options, workers: workers, team: team)
        }
    }

    /// The runs of algorithm `index`, by seed.
    func runs(ofAlgorithm index: Int, _ options: TrainingOptions, workers: Int, team: Placement) throws -> [PreparedRun]
    {
        var runs = try runs(options, workers: workers, team: team)
        for seed in runs.indices {
            runs[seed].place = (number, workers, index * runs.count + seed)
            recordOrigin(&runs[seed])
        }
        return runs
    }

    /// The runs with which one worker would search for the step size of `run`. `number` is the index of its algorithm.
    func seriesWithOneWorker(like run: PreparedRun, algorithm number: Int, team: Placement) throws -> [PreparedRun] {
        // Options that name ranks, such as a straggler, may not suit one worker. `forOneWorker` removes them.
        let options = (try? runOptions(workers: 1)[number]) ?? run.options
        return try runs(options.forOneWorker(on: rows.problem), workers: 1, team: team)
    }

    /// The checked runs with `options`, one for each seed.
    private func runs(_ options: TrainingOptions, workers: Int, team: Placement) throws -> [PreparedRun] {
        try start?.requireRoom(for: rows, runs: request.seeds.count)
        let usual = runRequest(options, workers: workers, team: team)
        if findsBestSteps && options.algorithm.facts.rowUse != .allRows {
            // Tuning by complete runs needs a step size that falls linearly over the part of the epoch that is trained.
            var tuned = usual
            tuned.findsBestStep = true
            tuned.options.stepSize = StepSize(options.stepSize.start, annealing: .linear())
            tuned.options.derived.epochsOfStepSize = nil
            tuned.options.attached.annealedShare = 1 / Double(options.derived.epochParts ?? 1)
            // An algorithm whose step size cannot fall keeps its default.
            if let runs = try? PreparedRun.all(of: tuned, on: machine, stop: request.stop) { return runs }
        }
        let runs = try PreparedRun.all(of: usual, on: machine, stop: request.stop)
        guard request.isOnlyTimed, options.stepSize.start == nil else { return runs }
        // Nothing searches for its step size, and on single rows the noise of `auto` can undo all that it learns.
        return runs.map { $0.starting(at: StepSize.rounded($0.needs.stepSize / 4)) }
    }

    private func runRequest(_ options: TrainingOptions, workers: Int, team: Placement) -> RunRequest {
        var run = RunRequest(problem: rows.problem, workers: workers, options: options, seeds: request.seeds)
        run.options.attached.files = rowsByProcess
        run.options.attached.rowGroups = groups
        run.options.attached.maxComparedWorkers = largestWorkerCount ?? 1
        let includesOneWorker = request.workers?.contains(1) ?? true
        if request.purpose == .staleness, includesOneWorker {
            // Probes are extra evaluations that time the speed-up over one worker. That time varies much between runs,
            // and a program's own model may be slow to evaluate. So such a model gets them only with several seeds.
            let isAffordable = request.problem == nil || request.seeds.count >= StudyReport.seedsForTimeToLoss
            let isWorthwhile = isAffordable && !request.measuresOnlySpeed
            run.options.attached.probing = isWorthwhile ? .forSpeedUp : .forSpeedUpWithoutProbes
        }
        run.options.attached.isOnlyRun =
            algorithms.count == 1 && request.seeds.count == 1 && request.purpose == .training
            && !request.hasOtherVariants
        run.options.attached.takesFastestLock = request.purpose == .training && request.parts.isEmpty
        run.isOfStudy = request.purpose == .staleness
        run.problemIdentity = problemIdentity
        run.problemIdentity?["code"] = request.parts.fingerprint(of: options)
        run.namedPlacement = request.placement
        run.placeOwnRanks = request.placeOwnRanks
        run.team = team
        run.coresForWorkerTrial = coresForWorkerTrial
        run.tunesStepSize = request.tuning != nil
        run.tuningTrials = request.tuning?.trials
        run.givenTuningByHeldOutRows = request.tuning?.byHeldOutRows
        run.heldOut = heldOut
        run.namesSchedule = request.stepSizeChoice != nil
        run.pilotsStepSize = hasPilot(for: options)
        run.hasHostedParts = !request.parts.isEmpty
        run.usesHostedParts = request.parts.areUsed(by: options)
        run.isDefaultTraining = request.algorithms.named == nil && !run.usesHostedParts
        let isSearched = run.pilotsStepSize || isTunedTraining
        run.searchesMomentum = isSearched && searchesMomentum
        run.searchesDenseShare = isSearched && defaultDenseShare != nil && options.stepRule.denseShare != nil
        run.survey = request.usesTheoreticalStepSize ? survey : nil
        run.options.attached.scalesAsNeeded = request.data.scalesAsNeeded
        run.options.attached.returnsOptimizerState = request.savesModel && chosenOptimizer(of: options) != nil
        if let start { continueFrom(start, in: &run) }
        run.label = request.names.label
        run.swept = request.names.swept
        run.ownOptions = request.names.own
        return run
    }

    /// Makes `run` continue the saved model.
    private func continueFrom(_ start: StartingModel, in run: inout RunRequest) {
        let continuation = run.pilotsStepSize ? pilotedContinuation : nil
        run.startParameters = { start.parameters(for: rows, seed: $0) }
        run.pilotStepFactor = continuation?.stepShare
        run.options.attached.anchor = continuation?.anchor
        run.options.attached.blend = continuation?.blend
        run.earlierRuns = continuation?.earlierRuns(with: chosenOptimizer(of: run.options))
        // A study's runs must begin without an optimizer state, as the control runs that they are compared with do.
        guard request.purpose == .training, chosenOptimizer(of: run.options) != nil else { return }
        run.options.attached.optimizerState = start.optimizerState(for: rows)
        // Adagrad's saved sums already shorten the steps by the square root of the new file's share of all rows.
        if start.hasSumsOfSquares && run.options.stepRule.optimizer.facts.sumsSquares {
            run.pilotStepFactor = run.pilotStepFactor?.squareRoot()
        }
    }

    /// The optimizer that the user has chosen, if it has a state. Momentum that a pilot adds does not count, because the
    /// next pilot decides anew.
    private func chosenOptimizer(of options: TrainingOptions) -> String? {
        var options = options
        options.stepRule = request.commonOptions.stepRule
        return options.optimizerWithState
    }

    /// The rows that save the model of `run`.
    package func rows(saving run: PreparedRun) -> any TrainingRows {
        var rows = rows
        rows.savedOptimizer = chosenOptimizer(of: run.options)
        rows.savedPenalties = request.penalties == Penalties() ? nil : request.penalties
        return rows
    }

    /// Fills in `run.origin`, which the record stores: the saved model, the data name and the defaults.
    private func recordOrigin(_ run: inout PreparedRun) {
        run.origin.modelIn = start?.path
        run.origin.network = rows.networkRecord
        run.origin.dataName = rowsByProcess == nil ? nil : request.data.path
        run.origin.defaults = ChosenDefaults(
            cores: request.clock.hasWorkersElsewhere ? nil : coresOfDefaults, hasAutomaticAlgorithm: automatic != nil,
            shortening: shortening)
        if request.isOnlyTimed { run.origin.defaults?.isOnlyTimed = true }
        // List the defaults that apply only with a pilot. A command that repeats the run without one must give them.
        guard hasPilot else { return }
        if request.epochs == nil, run.options.steps == nil, run.options.epochs != request.defaults(on: kind).usualEpochs
        {
            run.origin.pilotOnlyDefaults.append((.epochs, "\(run.options.epochs)"))
        }
        // A saved model brings its own scales.
        if rows.format == .libsvm, kind == .sparse, request.data.scaling == nil, start == nil,
            request.data.hidden == nil,
            let scaling = (rows as? PreparedData)?.preparation.scaling, scaling != .unscaled
        {
            run.origin.pilotOnlyDefaults.append((.standardise, scaling.rawValue))
        }
    }
}

extension TrainingOptions {
    /// Makes `usual` the default dense share. Throws if one is given to a method that divides by the gradient's size,
    /// because scaling a part of the gradient then has no effect.
    fileprivate mutating func completeDenseShare(with usual: Double?) throws(InputError) {
        let algorithmNormalises = ["signed-momentum", "one-bit-adam", "lars"].contains(algorithm.facts.name)
        // Only adaptive optimizers such as Adam have a default step size of their own.
        let optimizerNormalises = stepRule.optimizer.facts.stepSize != nil
        if !algorithmNormalises && !optimizerNormalises {
            stepRule.denseShare = stepRule.denseShare ?? usual
        } else if stepRule.denseShare != nil {
            let name = algorithmNormalises ? algorithm.facts.name : stepRule.optimizer.facts.name
            throw InputError(at: .denseShare, "has no effect with \(name), which scales its steps itself")
        }
    }
}
