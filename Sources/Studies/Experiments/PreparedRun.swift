// Checks and executes one run of an experiment. The main thread prepares it, and any one thread may execute it.

internal import Collectives
internal import DataRows
internal import Glibc
internal import Losses
package import Measurement
internal import Messaging
package import Platform
internal import Reporting
internal import Theory
public import Training

/// A run that has passed all checks. It knows its identity, length, ranks and memory.
public struct PreparedRun: Sendable {
    /// Information from the command that goes into the run's record.
    package struct Origin: Sendable {
        /// The command-line options that would start this run alone.
        package var options: [String: String]?
        /// The path of the saved model that the run continues.
        package var modelIn: String?
        package var network: RunRecord.Network?
        /// If set, the record uses this name for the training data.
        package var dataName: String?
        package var defaults: ChosenDefaults?
        package var notes: [Note] = []
        /// Defaults that apply only if the user gives no step size. A command that repeats the run with the pilot's
        /// step size must therefore list these values explicitly.
        package var pilotOnlyDefaults: [(setting: Setting, value: String)] = []
    }

    /// The objective and the rows on which the run will train.
    public private(set) var problem: any MinibatchProblem
    /// The options of the run. `options.epochs` always holds the run's length, even if the user gave the length in
    /// rounds.
    public internal(set) var options: TrainingOptions
    /// N, the number of workers.
    public private(set) var workers: Int
    package let identity: RunIdentity
    /// The name of the run's series in tables.
    public let label: String
    /// The number of workers and servers.
    public var ranks: Int { needs.ranks }
    /// The bytes that the run takes in addition to its problem.
    public var memoryBytes: Int { needs.bytes }

    package let needs: RunNeeds
    package let swept: [String: String]
    package let isTuned: Bool
    /// The threads that evaluate. For algorithms in shared memory they are also the workers.
    package private(set) var placement: Placement
    /// How the number of workers was chosen; nil unless a trial or an estimate has chosen it.
    package private(set) var workerChoice: RunRecord.WorkerChoice?
    /// Whether `workerChoice` is only an estimate, which a timing trial may still replace.
    private(set) var awaitsWorkers = false
    /// See `RunRequest.trialTiming`.
    let trialTiming: WorkerCountTrial.Timing?
    package var origin = Origin()
    /// Whether a host program supplies an algorithm, a codec, an optimizer or a schedule.
    package let hasHostedParts: Bool
    /// Whether this run uses one of them.
    let usesHostedParts: Bool
    package var callsHost: Bool { hasHostedParts || problem is HostedProblem }
    /// Identifies a run to the other MPI processes. `number` is its index among the variant's runs with N workers.
    package typealias Place = (variant: Int, workers: Int, number: Int)
    package var place: Place?

    /// The values that a sweep gave to this run (`swept`), and the options that only its algorithm got.
    package let varied: [String: String]
    /// The threads of this process's ranks; nil if they need none.
    let rankPlacement: Placement?
    /// The theorem that determined the step size.
    private var theory: RunRecord.Theory?
    /// The pending search for the step size; nil once the step size is known.
    private(set) var tuner: StepSizeTuner?
    /// The result of the search for the step size.
    private var tuning: StepSizeTuning?
    /// The staleness that a study has measured for this run's record, in a run of its own.
    var tauRun: TauRun?

    /// Whether a pilot, a search by short trial runs, has yet to find the step size.
    package private(set) var awaitsPilot = false
    let searchesMomentum: Bool
    let searchesDenseShare: Bool
    /// See `RunRequest.isDefaultTraining`.
    let isDefaultTraining: Bool
    var pilot: PilotResult?
    /// The initial step size to use if no pilot chooses one. Nil means `auto`.
    private let safeStepSize: Double?
    /// Set if the run continues a saved model: the factor on the step size that the pilot finds for a new model.
    let pilotStepFactor: Double?
    /// See `RunRequest.earlierRuns`.
    private let earlierRuns: (length: Double, share: Double)?

    // MARK: Preparing

    /// The runs of `request`, one for each seed. Throws if one of them cannot work, or if `stop` is requested.
    package static func all(of request: RunRequest, on machine: Topology, stop: StopRequest? = nil) throws
        -> [PreparedRun]
    {
        guard let first = request.seeds.first else { throw InputError(at: .seeds, found: "none", expected: "a seed") }
        func place(_ count: Int?) throws(InputError) -> Placement {
            try Placement(request.placementRule, workers: count, on: machine)
        }
        guard request.workers >= 1 else {
            throw InputError(at: .workers, found: "\(request.workers)", expected: "at least 1")
        }
        if let trials = request.tuningTrials, trials < 1 {
            throw InputError(at: Setting("tune"), "needs at least one trial")
        }
        // All seeds have the same number of workers.
        let trial = try request.coresForWorkerTrial.flatMap {
            try WorkerCountTrial(for: request.problem, options: request.options(seed: first), cores: $0, place: place)
        }
        let choice = try trial.map { trial in try Stage.choosingWorkers.time { try trial.choose(timesLayouts: false) } }
        let workers = choice?.workers ?? request.workers
        let givenTeam = workers == request.workers ? request.team : nil
        let isVirtual = request.options.clock.kind.isVirtual
        var team = try givenTeam ?? place(isVirtual ? machine.threads(evaluating: request.problem) : workers)
        if request.options.algorithm.facts.isSerial && !request.options.clock.kind.isModel {
            team = try team.startingAtFreeCPU(on: machine)
        }
        let identity = request.identity(hasChosenWorkers: choice != nil)
        var runs: [PreparedRun] = []
        for seed in request.seeds {
            // Checking thousands of runs takes seconds, so it must be possible to cancel.
            if stop?.isRequested == true { throw CancellationError() }
            var run = try PreparedRun(request, seed: seed, workers: workers, choice, identity, team: team, place: place)
            run.awaitsPilot = request.hasPilot
            // All seeds share the tuner of the first.
            if request.tunesStepSize { run.tuner = try runs.first?.tuner ?? run.makeTuner(for: request) }
            runs.append(run)
        }
        return runs
    }

    private init(
        _ request: RunRequest, seed: UInt64, workers: Int, _ choice: RunRecord.WorkerChoice?, _ series: RunIdentity,
        team: Placement,
        place: (Int?) throws(InputError) -> Placement
    ) throws {
        let problem = request.problem
        var options = request.options(seed: seed)
        if let choice { options.use(choice) }
        workerChoice = choice
        awaitsWorkers = choice?.estimates != nil
        trialTiming = request.trialTiming
        if let survey = request.survey {
            options.epochs = try TrainingRun.epochs(problem: problem, workers: workers, options: options)
            let theory = try survey.forecast(options, workers: workers).record
            options.stepSize = try StepSize(nil).resolved(automatic: theory.stepSize, for: problem.summary.train.name)
            self.theory = theory
        }
        var checked = options
        // The step size `auto` of many workers needs a slow estimate of the curvature, and a pilot would replace it.
        let pilotReplacesStep = request.hasPilot && request.pilotStepFactor == nil && !request.tunesStepSize
        if choice != nil, workers > 1, pilotReplacesStep {
            checked.stepSize.start = try? TrainingRun.firstStepSize(of: problem, workers: 1, options)
        }
        let needs = try RunNeeds(problem: problem, workers: workers, evaluators: team.workers.count, options: checked)
        options.epochs = needs.epochs
        if let count = needs.rankThreads {
            rankPlacement = if let placeOwn = request.placeOwnRanks { try placeOwn(count) } else { try place(count) }
        } else {
            rankPlacement = nil
        }
        var identity = series
        identity[.seed] = "\(seed)"
        identity[RunIdentity.methods] = MethodRevision.entry(of: request, needs)
        for (setting, value) in needs.resolved { identity[setting] = value }
        self.problem = problem
        self.options = options
        self.workers = workers
        self.identity = identity
        self.needs = needs
        placement = team
        isTuned = request.tunesStepSize || request.findsBestStep
        hasHostedParts = request.hasHostedParts
        usesHostedParts = request.usesHostedParts
        isDefaultTraining = request.isDefaultTraining
        safeStepSize = options.stepSize.start
        searchesMomentum = request.searchesMomentum
        searchesDenseShare = request.searchesDenseShare
        pilotStepFactor = request.pilotStepFactor
        earlierRuns = request.earlierRuns
        label = request.label ?? options.algorithm.description
        swept = request.swept
        varied = request.swept.merging(request.ownOptions) { swept, _ in swept }
    }

    /// Gives the run its final number of workers and its layout.
    mutating func use(_ choice: RunRecord.WorkerChoice, on machine: Topology) throws(InputError) {
        workers = choice.workers
        workerChoice = choice
        awaitsWorkers = false
        options.use(choice)
        placement = try Placement(placement.rule, workers: choice.workers, on: machine)
    }

    private func makeTuner(for request: RunRequest) throws -> StepSizeTuner {
        var givenSchedule = options.stepSize
        givenSchedule.start = nil
        let constant = StepSize(nil)
        let decaying = canFollowCosine ? StepSize(nil, annealing: .cosine()) : givenSchedule
        let hasOneSchedule = request.keepsSchedule || decaying == constant
        var heldOut: (any MinibatchProblem)?
        do { heldOut = request.tunesByHeldOutRows ? try heldOutProblem(for: request) : nil } catch {
            // By default, a run that cannot spare rows is judged by its training loss.
            if request.givenTuningByHeldOutRows == true { throw error }
        }
        return StepSizeTuner(
            schedules: hasOneSchedule ? [givenSchedule] : [decaying, constant], variants: StepVariants(of: self),
            near: needs.stepSize, heldOut: heldOut, seeds: request.seeds.sorted(), trialCount: request.tuningTrials)
    }

    /// Whether the run could have a cosine schedule. Some algorithms switch from shared memory to messages to follow a
    /// schedule. They may then need threads that this run does not have.
    private var canFollowCosine: Bool {
        var annealed = options
        annealed.stepSize = StepSize(needs.stepSize, annealing: .cosine())
        let threads = placement.workers.count
        guard
            let annealedNeeds = try? RunNeeds(
                problem: problem, workers: workers, evaluators: threads, options: annealed)
        else { return false }
        return annealedNeeds.rankThreads == needs.rankThreads || annealedNeeds.rankThreads == threads
    }

    /// The problem on which the tuner's trials train, with a part of the training rows as test rows.
    private func heldOutProblem(for request: RunRequest) throws -> any MinibatchProblem {
        let place = "\(Setting("tune")) with by=held-out"
        if options.partition?.groupColumn != nil {
            throw InputError(at: place, "cannot be combined with \(Setting.partition) by:COLUMN")
        }
        guard let heldOut = try request.heldOut ?? RunRequest.holdingOut(problem) else {
            throw InputError(at: place, "needs a built-in model, and enough rows to hold some out")
        }
        var trial = options.forTuningTrial(on: heldOut)
        trial.stepSize.start = needs.stepSize
        try TrainingRun.check(problem: heldOut, workers: workers, evaluators: placement.workers.count, options: trial)
        return heldOut
    }

    /// A copy of this run that tries a candidate of the tuner.
    func trial(of candidate: StepSearch.Candidate) -> PreparedRun {
        var trial = self
        trial.problem = tuner?.heldOut ?? problem
        trial.options = options.forTuningTrial(on: trial.problem)
        trial.tuner = nil
        return tuner?.trying(candidate, in: trial) ?? trial
    }

    mutating func use(_ tuning: StepSizeTuning) {
        options.stepSize = tuner?.schedules.first { $0.description == tuning.schedule } ?? options.stepSize
        self = starting(at: tuning.stepSize, momentum: tuning.momentum, denseShare: tuning.denseShare)
        self.tuning = tuning
        tuner = nil
    }

    /// A copy of this run with the given initial step size; nil means `auto`. `momentum` is ignored unless a search
    /// may choose it. Without a `denseShare`, the run keeps its own.
    package func starting(at stepSize: Double?, momentum: Double? = nil, denseShare: Double? = nil) -> PreparedRun {
        var run = self
        if let denseShare { run.options.stepRule.denseShare = denseShare }
        run.options.stepSize.start = stepSize
        if searchesMomentum {
            run.options.stepRule.momentum = momentum ?? 0
            run.options.stepRule.isNesterov = momentum != nil
        }
        return run
    }

    /// The run on which the pilot tries step sizes. If `pilotStepFactor` is set, this run starts from a new model
    /// instead of the saved one. The saved model may have been trained on the rows that the pilot holds out.
    var forPilot: PreparedRun {
        var run = self
        if pilotStepFactor != nil { run.options.startParameters = nil }
        return run
    }

    /// The initial step size of the run, given the step size `piloted` that the pilot has chosen. In the argument and
    /// in the result, nil means `auto`.
    func firstStepSize(piloted: Double?) -> Double? {
        guard pilotStepFactor != nil else { return piloted ?? safeStepSize }
        let size = stepShare(piloted: piloted) * (piloted ?? needs.stepSize)
        return StepSize.rounded(min(size, options.attached.anchor?.mostStepSize ?? size))
    }

    /// The share of a new model's step size with which the run continues a saved model.
    ///
    /// The length of a run is the sum of its step sizes per row. If the earlier runs were shorter, the result shortens
    /// this run to the geometric mean of both lengths, weighted by their shares of the rows.
    private func stepShare(piloted: Double?) -> Double {
        let factor = pilotStepFactor ?? 1
        guard let earlierRuns else { return factor }
        // A small or easy file can suit much larger steps than all rows together.
        let length = (piloted ?? needs.stepSize) * options.stepSizeSumPerRow(of: problem, workers: workers)
        return factor * pow(min(1, StepSize.rounded(earlierRuns.length / length)), earlierRuns.share)
    }

    mutating func use(_ result: PilotResult) {
        self = starting(
            at: firstStepSize(piloted: result.stepSize), momentum: result.momentum, denseShare: result.denseShare)
        pilot = result
        awaitsPilot = false
        pilot?.wasDiscarded = nil
    }

    /// Whether tuning or a pilot has yet to find the step size.
    var awaitsStepSize: Bool { tuner != nil || awaitsPilot }

    /// Whether the run is to get a tuned step size from outside, and has none.
    var lacksTuning: Bool { isTuned && tuner == nil && tuning == nil }

    /// Whether a search or a theorem chooses the step size.
    var searchesStepSize: Bool { isTuned || awaitsPilot || pilot != nil || theory != nil }

    /// The rows that the run is expected to train on. A stop rule usually ends it within 8 epochs.
    package var usualRows: Double {
        let rows = needs.plannedRows / Double(options.derived.epochParts ?? 1)
        return options.hasStopRule ? min(rows, 8 * Double(problem.rowCount)) : rows
    }

    /// Whether a pilot has changed the step size since the run was checked.
    var hasPilotedStepSize: Bool { pilot != nil && options.stepSize.start != safeStepSize }

    /// The loss of the parameters `x` on the training rows or on the test rows. Default: of the initial parameters.
    func loss(of x: [Float]? = nil, on rows: EvaluationFigures = .training, team: WorkerTeam) throws -> Double {
        let x = x ?? options.startParameters ?? problem.initialParameters(seed: options.seed)
        var gradient: [Double] = []
        let figures = try problem.makeEvaluator(team: team).evaluate(x.span, rows, gradient: &gradient)
        return (rows == .training ? figures.train : figures.test)?.loss ?? .nan
    }

    /// Whether the results are independent of the machine's load: the clock is virtual, and no real time is measured.
    var isIndependentOfLoad: Bool {
        let clock = options.clock
        let hasModelledCompute = clock.computeSeconds != nil || clock.straggler.isTrace
        return clock.kind.isVirtual && hasModelledCompute && clock.codecTime != .measured
    }

    // MARK: Making

    /// Executes the run with its present step size.
    func makeOnce(
        team: WorkerTeam, stop: StopRequest, probesLoad: Bool, _ checkpoint: ((RunRecord) -> Void)?,
        _ progress: (TrainingProgress) -> Void
    ) throws -> TrainingResult {
        var options = options
        let takesPilotStepUnscaled = pilot != nil && (pilotStepFactor ?? 1) == 1
        options.attached.hasPilotedStep = options.replay?.hasPilotedStep ?? takesPilotStepUnscaled
        // The user has not given this step size, so an own loop may ignore it without a note.
        if pilot != nil { options.derived.usualStepSize = options.stepSize }
        // The other MPI processes wait for this message, and then call `follow`.
        var message = ControlMessage(place)
        message.add(pilot == nil ? nil : options.stepSize.start)
        message.add(pilot?.momentum)
        message.add(pilot?.denseShare)
        try options.clock.processes?.group.broadcast(message)
        let loadBefore = probesLoad ? loadOfOthers(on: team) : nil
        var result: TrainingResult
        do {
            let training = try Stage.preparing.time { try self.training(options, team: team, stop: stop) }
            if let checkpoint { training.checkpoint = { checkpoint(completed($0)) } }
            result = try training.run(progress: progress)
        }
        // A single look at the cores may catch a short disturbance.
        result.record.loadOfOthers = loadBefore.map { min($0, loadOfOthers(on: team) ?? $0) }
        result.record = completed(result.record)
        if options.attached.hasPilotedStep {
            let start = options.stepSize.start ?? needs.stepSize
            result.pilotedLength = start * options.stepSizeSumPerRow(of: problem, workers: workers)
        }
        return result
    }

    /// Returns `record` with the notes and with the choices that were made before the run.
    private func completed(_ record: RunRecord) -> RunRecord {
        var record = labelled(record)
        if let tauRun { record.adopt(tauRun) }
        record.theory = theory
        record.defaults = origin.defaults
        let pilotFigure = pilot?.figure(
            repeatedBy: optionsToRepeat(record).joined(separator: " "), share: stepShare(piloted: pilot?.stepSize))
        for case let figure? in [workerChoice?.figure, tuning?.figure, pilotFigure] { record.add(figure) }
        if awaitsStepSize { record.status = .interrupted }
        record.notes = origin.notes + notes(on: record) + record.warnings
        return record
    }

    /// The options with which a command repeats the run without a pilot. Empty if the run is tied to a saved model by
    /// an `Anchor` or a `Blend`, because a run with a given step size has neither.
    private func optionsToRepeat(_ record: RunRecord) -> [String] {
        if options.attached.anchor != nil || options.attached.blend != nil { return [] }
        var words = ["\(Setting.stepSize) '\(record.settings.stepSize)'"]
        words += origin.pilotOnlyDefaults.map { "\($0.setting) \($0.value)" }
        if let momentum = pilot?.momentum { words.append("\(Setting.momentum) \(momentum) \(Setting.nesterov)") }
        if let share = options.stepRule.denseShare, searchesDenseShare {
            words.append("\(Setting.denseShare) \(share)")
        }
        return words
    }

    private func notes(on record: RunRecord) -> [Note] {
        var notes = [pilot?.note].compactMap(\.self)
        let hasThreads = !options.clock.kind.isVirtual && options.clock.processes == nil && options.replay == nil
        for (worker, cpu) in zip(placement.workers, record.settings.cpus) where cpu == nil && hasThreads {
            if let lost = worker.cpu {
                notes.append(Note("CPU \(lost) went offline, so worker \(worker.rank) ran on any CPU"))
            }
        }
        if options.recordingCost == .always && record.staleness.counts == .mergeDelay {
            notes.append(
                Note(
                    "\(Setting.measureCost) has no effect: replicas count updates when they merge, which costs nothing; use layout=shared"
                ))
        }
        return notes
    }

    /// Joins the run that process 0 executes. Only the other MPI processes call this.
    package func follow(team: WorkerTeam, stop: StopRequest) throws {
        try training(options, team: team, stop: stop).follow()
    }

    /// Returns `record` with the run's identity, swept values and origin.
    package func labelled(_ record: RunRecord) -> RunRecord {
        var record = record
        record.identity = identity
        record.varied = varied.isEmpty ? nil : varied
        record.settings.options = origin.options
        record.modelIn = origin.modelIn
        record.network = origin.network
        if let name = origin.dataName { record.train.name = name }
        return record
    }

    func training(_ options: TrainingOptions, team: WorkerTeam, stop: StopRequest) throws -> TrainingRun {
        try TrainingRun(
            problem: problem, workers: workers, team: team, ranks: rankPlacement.map { try WorkerTeam(placement: $0) },
            options: options, stop: stop)
    }
}
