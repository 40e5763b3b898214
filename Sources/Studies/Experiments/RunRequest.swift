// Describes the runs that a program asks for. One thread uses a request.

package import Measurement
internal import Messaging
public import Platform
package import Theory
public import Training

/// One series of an experiment: a run that is repeated with each seed.
public struct RunRequest {
    /// The objective and the rows on which all runs of the series train.
    public var problem: any MinibatchProblem
    /// N, the number of workers.
    public var workers: Int
    /// The algorithm and all other options. The runs differ only in their seeds.
    public var options: TrainingOptions
    /// The seeds, of which there must be at least one. One run is made per seed. That seed replaces all seeds in
    /// `options`, including the seeds of faults and stragglers.
    public var seeds: [UInt64]
    /// Whether to search for the best step size. The best one reaches the target soonest. If there is no target, the
    /// best one gives the lowest loss: see `tunesByHeldOutRows`.
    ///
    /// The search tries a constant schedule and a cosine schedule. If `options` sets a schedule other than the default,
    /// the search keeps that schedule.
    public var tunesStepSize = false
    /// The number of trials for tuning the step size, all with the lowest seed. Default: as many as the search needs,
    /// and four more for each further seed.
    public var tuningTrials: Int?
    /// Whether tuning holds out a quarter of the training rows and compares their loss. Otherwise it compares the
    /// training loss. Default: true for the library's problems, unless the run has a target.
    public var tunesByHeldOutRows: Bool {
        get { givenTuningByHeldOutRows ?? (problem is any SampledProblem && !options.hasTarget) }
        set { givenTuningByHeldOutRows = newValue }
    }
    /// Whether trials (a pilot) choose the step size, as in `relaxed train` without `--step-size`. Default: true if
    /// `options` have the step size that `TrainingOptions(_:for:workers:)` gave them.
    public var pilotsStepSize: Bool {
        get { givenPilot ?? (options.derived.usualStepSize == options.stepSize) }
        set { givenPilot = newValue }
    }
    /// The name of the series in tables. Default: the algorithm with its settings.
    public var label: String?
    /// The values that a sweep has given to this series, by name. Tables have a column for each name.
    public var swept: [String: String] = [:]
    /// How threads are pinned.
    public var placement = PlacementPolicy.physicalFirst

    private var givenPilot: Bool?
    package var givenTuningByHeldOutRows: Bool?
    /// Replaces `placement`.
    package var namedPlacement: PlacementRule?
    /// Options that only this algorithm got, by name. Records list them with `swept`.
    package var ownOptions: [String: String] = [:]
    /// The part of the run's identity that describes `problem`, if it is already known. Computing it takes a pass over
    /// the rows.
    package var problemIdentity: RunIdentity?
    /// The threads that evaluate the model. By default there is one for each worker. In virtual time, the default
    /// depends on the size of the data instead.
    package var team: Placement?
    /// With MPI: given the total number of ranks, places those that belong to this process. Nil without MPI.
    package var placeOwnRanks: ((Int) throws(InputError) -> Placement?)?
    /// The initial parameters, if they depend on the seed.
    package var startParameters: ((_ seed: UInt64) -> [Float])?
    /// The constants of the problem, if the step size is to come from the theorems.
    package var survey: ProblemSurvey?
    /// Whether tuning must keep the step size schedule in `options`. Nil means: keep the schedule unless it is the
    /// algorithm's default.
    package var namesSchedule: Bool?
    /// If set, a timing trial chooses the number of workers of a shared-memory algorithm, up to this many. If nil, the
    /// run uses `workers`.
    package var coresForWorkerTrial: Int?
    /// Tests set this to supply the speeds that a timing trial of layouts would otherwise measure.
    var trialTiming: WorkerCountTrial.Timing?
    /// Whether a staleness study tunes the step size by complete runs. The schedule in `options` must fall linearly.
    package var findsBestStep = false
    /// Whether the runs belong to a staleness study.
    package var isOfStudy = false
    /// Whether a host program supplies an algorithm, a codec, an optimizer or a schedule.
    package var hasHostedParts = false
    /// Whether `options` use one of them.
    package var usesHostedParts = false
    /// Whether the user has named no algorithm. The pilot then gets a smaller budget.
    package var isDefaultTraining = false
    /// Whether the pilot or the tuner also tries Nesterov momentum. The options must have plain SGD.
    package var searchesMomentum = false
    /// Whether they may change the factor on the steps of the dense layers, for a neural network on sparse rows.
    package var searchesDenseShare = false
    /// Set if the run continues a saved model. The pilot finds a step size for a new model, and the run multiplies that
    /// step size by this factor.
    package var pilotStepFactor: Double?
    /// For the earlier runs of a saved model that this run continues with a `Blend`: the sum of their step sizes per
    /// row, and their share of all rows.
    package var earlierRuns: (length: Double, share: Double)?
    /// The problem with held-out training rows, if several requests share it.
    package var heldOut: (any MinibatchProblem)?

    /// `seeds` defaults to the seed of the options.
    public init(problem: any MinibatchProblem, workers: Int, options: TrainingOptions, seeds: [UInt64]? = nil) {
        self.problem = problem
        self.workers = workers
        self.options = options
        self.seeds = seeds ?? [options.seed]
    }

    /// The options of the run with `seed`.
    func options(seed: UInt64) -> TrainingOptions {
        var options = options
        options.reseed(seed)
        // A request that says whether it names a schedule has its final one.
        if hasPilot, namesSchedule == nil, options.derived.usualStepSize == options.stepSize {
            options.useScheduleOfPilot(on: problem)
        }
        if let startParameters { options.startParameters = startParameters(seed) }
        return options
    }

    var placementRule: PlacementRule { namedPlacement ?? .policy(placement) }

    var hasPilot: Bool { pilotsStepSize && !tunesStepSize }

    /// Returns a copy of `problem` in which a quarter of the training rows are held out as test rows. Nil for an own
    /// problem, and if there are too few rows.
    package static func holdingOut(_ problem: any MinibatchProblem) throws(InputError) -> (any MinibatchProblem)? {
        try (problem as? any SampledProblem)?.sample(share: 1)
    }

    var keepsSchedule: Bool {
        let defaultSchedules: [StepSize?] = [options.algorithm.facts.stepSize, options.derived.usualStepSize]
        return namesSchedule ?? !defaultSchedules.contains(options.stepSize)
    }

    /// The identity of the series. If tuning, a pilot or a theorem will choose a value, the identity names that method
    /// instead of the value. Nil leaves a setting out, and an empty value marks a flag.
    func identity(hasChosenWorkers: Bool) -> RunIdentity {
        var identity = problemIdentity ?? RunIdentity(of: problem)
        // Parameters that a saved model lacks are initialised randomly. Use a fixed seed for them here, so that all
        // runs of the series get the same identity.
        let options = options(seed: 0)
        identity.add(options)
        identity[.workers] = options.algorithm.facts.isSerial || hasChosenWorkers ? nil : "\(workers)"
        identity[.placement] =
            options.clock.kind.isVirtual || placementRule == .policy(.physicalFirst) ? nil : "\(placementRule)"
        identity["tune"] = tunesStepSize ? Setting.stepSize.name : nil
        identity["trials"] = tunesStepSize ? tuningTrials.map { "\($0)" } : nil
        identity[RunIdentity.keepsSchedule] = tunesStepSize && keepsSchedule ? "" : nil
        identity["tune-by"] = tunesStepSize && tunesByHeldOutRows ? "held-out" : nil
        if hasPilot {
            identity[.stepSize] =
                (options.stepSize.start == nil ? "" : "pilot from ") + options.stepSize.description(calling: "pilot")
        }
        if hasPilot, let pilotStepFactor { identity[.stepSize]? += " x \(StepSize.rounded(pilotStepFactor))" }
        if findsBestStep { identity[.stepSize] = options.stepSize.description(calling: "best") }
        let search = tunesStepSize ? "tuned" : "pilot"
        if searchesMomentum { identity[.optimizer] = search }
        if searchesDenseShare { identity[.denseShare] = search }
        if survey != nil { identity[.stepSize] = "theory" }
        return identity
    }
}
