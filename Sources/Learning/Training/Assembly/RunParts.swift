// Makes all decisions about a run before it starts. The coordinator's thread uses this code.

internal import DataRows
internal import Messaging
internal import Platform
internal import SwitchModel

/// All decisions about a run, made before it allocates memory. The code that executes the run only uses the parts
/// chosen here, and does not branch on options, clocks or types.
struct RunParts {
    /// The run as its algorithm sees it. The rows have already been shuffled, if necessary.
    let run: RunPlan
    let step: ResolvedStepSize
    let workers: Workers
    /// Seconds spent moving the rows to a random order; nil if they were not moved.
    let shuffleSeconds: Double?
    /// The bytes that the algorithm reserved when it was created.
    private let algorithmBytes: Int
    /// Shuffling this many bytes of rows is slow, so `resolve` first checks that the run can start.
    private static let slowShuffleBytes = 64 << 20

    /// The workers, with the algorithm that they run.
    enum Workers {
        case inPlace(any SharedAlgorithm, any InPlaceProblem)
        case ranks(RankPlan)
        case replay(RankPlan, RecordedOrder)
    }

    /// Whether an update is a whole round of a server and its clients.
    var updatesAreRounds: Bool { if case .ranks(let plan) = workers { plan.hasRounds } else { false } }

    /// The settings of the algorithm whose values depend on the run.
    var chosenSettings: [String: String] {
        guard case .ranks(let plan) = workers, run.options.algorithm.facts.hasSetting("lock"),
            let lock = plan.serverAlgorithm?.layout.lock
        else { return [:] }
        return ["lock": lock.rawValue]
    }

    /// Tells a host program that the run begins. Call this before the first gradient or evaluation.
    func announceBeginning() { run.capabilities.host?.beginRun(announcing: beginning) }

    /// The request RELAXED_BEGIN of relaxed.h.
    private var beginning: HostCall {
        let options = run.options
        let makeSameSteps = options.algorithm.facts.evaluates == .rank0
        let hasRoundsOfServer = updatesAreRounds || options.algorithm.kind.isFederated
        let steps: HostCall.Steps = if hasRoundsOfServer { .ofClients } else if makeSameSteps { .same } else { .own }
        let columnNamesClients = options.partition?.groupColumn != nil
        return .begin(seed: options.seed, hasClients: columnNamesClients, steps: steps)
    }

    /// Checks the options, builds the algorithm and chooses the parts of the run. Throws if the run cannot work.
    ///
    /// With a `team`, the plan is for a real run: the team shuffles the rows, and MPI processes agree on their
    /// defaults. Without one, the plan only shows whether the run could start.
    static func resolve(
        _ problem: any MinibatchProblem, workers: Int, _ options: TrainingOptions, team: WorkerTeam? = nil
    ) throws(InputError) -> RunParts {
        var options = options
        if let places = team?.placement.workers, places.count == workers, !options.clock.sendsMessages {
            options.attached.places = places
        }
        let unshuffled = try RunPlan.checked(problem, workers: workers, options)
        if let team, unshuffled.movedBytes >= slowShuffleBytes {
            _ = try check(problem, workers: workers, options).layOut(team: team, ranks: nil, stop: StopRequest())
        }
        let start = monotonicNanoseconds()
        var run = try team.map(unshuffled.movingRows) ?? unshuffled
        let hasMovedRows = run.options.order != run.order
        let shuffleSeconds = hasMovedRows ? Double(monotonicNanoseconds() - start) / 1e9 : nil

        let (algorithm, bytes) = try run.makeAlgorithm()
        let mode = run.executionMode(of: algorithm)
        try refuseUnsupportedOptions(of: run, algorithm, mode)
        // Only to throw early if the given initial parameters cannot be used.
        if options.startParameters != nil { _ = try run.startParameters() }
        // The step size is computed from the rows in their original order, so that shuffling cannot change it.
        var step = try unshuffled.resolvedStepSize(of: algorithm)
        if team != nil { (run, step.size) = try run.agreeing(on: step.size) }
        if hasMovedRows && unshuffled.releasesRows { unshuffled.releaseRows(except: []) }
        return RunParts(
            run: run, step: step, workers: try Self.workers(of: run, mode, step.size), shuffleSeconds: shuffleSeconds,
            algorithmBytes: bytes)
    }

    private static func refuseUnsupportedOptions(
        of run: RunPlan, _ algorithm: any TrainingAlgorithm, _ mode: ExecutionMode
    ) throws(InputError) {
        try run.checkThreads(mode)
        if case .byMessages(let messageAlgorithm) = mode {
            try run.refuseComputeTrace(inSharedMemory: false)
            try run.checkOrder(of: messageAlgorithm)
        } else {
            try run.refuseComputeTrace(inSharedMemory: true)
            try run.refuseSettingsInSteps(for: algorithm)
        }
    }

    /// A plan that is only used to check a run and its memory, not to execute it.
    static func check(_ problem: any MinibatchProblem, workers: Int, _ options: TrainingOptions) throws(InputError)
        -> RunParts
    {
        var options = options
        options.attached.isCheck = true
        return try resolve(problem, workers: workers, options)
    }

    private static func workers(of run: RunPlan, _ mode: ExecutionMode, _ step: StepSize) throws(InputError) -> Workers
    {
        switch mode {
        case .inPlace(let algorithm, let problem): return .inPlace(algorithm, problem)
        case .byMessages(let algorithm):
            guard let order = run.options.replay, let server = algorithm as? any GradientServerAlgorithm else {
                return .ranks(try RankPlan(run, algorithm, step))
            }
            try order.check(server.plan, server.serverFacts, step)
            // A replay runs on a virtual clock on which nothing takes time. The algorithm keeps the original plan, so
            // it computes its gradients as in the recorded run.
            var options = run.options
            options.clock = ClockOptions()
            options.clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0))
            options.clock.computeSeconds = 0
            options.maxSeconds = nil
            options.keptEvents = 0
            return .replay(try RankPlan(run.with(options), algorithm, step), order)
        }
    }

    /// Makes the runner and its buffers without touching them. Also returns the expected peak memory of the process.
    ///
    /// `team` evaluates, and also trains in shared memory. `ranks` are the threads of ranks that exchange messages.
    /// Throws if the run does not fit into memory.
    func layOut(
        team: WorkerTeam, ranks: WorkerTeam?, stop: StopRequest
    ) throws(InputError) -> (runner: any Runner, peakBytes: Int) {
        let (runner, bytes) = try run.fitting { () throws(InputError) -> any Runner in
            try MemoryCount.add(run.movedBytes + algorithmBytes)
            switch workers {
            case .inPlace(let algorithm, let problem):
                return try InPlaceRunner(algorithm, InPlaceSetup(run, problem, step.size, team: team, stop: stop))
            case .ranks(let plan): return try plan.layOut(threads: ranks, evaluators: team, stop: stop)
            case .replay(let plan, let order):
                return ReplayRunner(try plan.layOut(threads: nil, evaluators: team, stop: stop), order)
            }
        }
        return (runner, MemoryEstimate(max(0, bytes)).peakBytes)
    }
}
