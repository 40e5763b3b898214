// Runs the staleness study for a Swift program, with the same plan as `relaxed staleness`. The caller's thread waits
// for it.

public import DataRows
package import Experiments
internal import Measurement
internal import Messaging
public import Platform
public import Preparation
internal import Reporting
internal import SwitchModel
public import Training

/// A study of staleness and its cost, by algorithm and number of workers. Nil stands for the command's default.
///
/// ```swift
/// var request = StalenessRequest(DataPlan(path: "clicks.libsvm"))
/// request.workers = [1, 8]
/// print(try request.run())
/// ```
public struct StalenessRequest: Sendable {
    /// The file, how to read it, and the model. A nil path stands for the bundled flights.
    public var data: DataPlan
    /// Your own problem, which replaces `data`.
    public private(set) var problem: (any MinibatchProblem)?
    /// The algorithms to compare. Each is studied at each number of workers.
    public var algorithms: [Algorithm]?
    /// Whether to study the algorithm that `relaxed train` would choose, too, as with `--with-train`.
    public var includesDefaultTraining = false
    /// The numbers of workers, N.
    public var workers: [Int]?
    /// The number of passes over the rows in each run. The default is reduced to fit the budget.
    public var epochs: Int?
    /// The number of rows in a minibatch.
    public var batchSize: Int?
    /// Default: each algorithm and N gets its best step size.
    public var stepSize: StepSize?
    /// The order in which workers visit their rows.
    public var order: RowOrder?
    /// The number of repeats at each N. Each compares the run with one worker, and with its twins. With 0, the study
    /// does not search for the rows needed either.
    public var repeats: Int?
    /// Whether to measure only tau and the speeds, with short runs and without tuning, as `--quick` does.
    public var isQuick = false
    /// The time to plan for, in seconds.
    public var budgetSeconds: Double?
    /// The seeds of the runs. Default: only the seed 1.
    public var seeds: [UInt64] = [1]
    /// The order in which workers are assigned to CPUs. Default: physical cores first.
    public var placement = PlacementPolicy.physicalFirst
    /// All other options of the runs, such as the clock, the optimizer, the codec and the stop rules. Their algorithm,
    /// epochs, batch size, step size, order and seed are ignored: the properties above set these.
    public var options = TrainingOptions()
    /// Changes the options for each N. Stragglers and faults need this, because they name ranks.
    public var adjust: (@Sendable (_ options: inout TrainingOptions, _ workers: Int) throws(InputError) -> Void)?
    /// For a study over MPI: the most ranks in each process. Every process must run the same request, and only process
    /// 0 gets records. The launcher places the processes, so `placement` is not used.
    public var ranksPerProcess: Int?
    /// For a sweep: the values that distinguish this request from the others, by name.
    public var swept: [String: String] = [:]
    /// The options of the command that makes the same study, for the record.
    var commandOptions: [String: String]?
    /// The clock of the budget, and the free memory. Tests can replace both.
    package var now: BudgetClock = realClock
    package var freeBytes: @Sendable () -> Int? = { availableMemoryBytes() }

    /// Creates a study of `data` with the defaults of `relaxed staleness`.
    public init(_ data: DataPlan) { self.data = data }

    /// A study of your own problem. Several threads compute its gradients at the same time.
    public init(problem: any MinibatchProblem) {
        data = DataPlan(path: nil)
        self.problem = problem
    }

    /// Makes all runs and their twins. When `stop` is requested, it returns what it has. Throws `InputError` if the
    /// request or the data is unusable.
    public func run(stop: StopRequest = StopRequest()) throws -> StalenessResult {
        try Self.run([self], stop: stop)
    }

    /// Makes the studies of a sweep as one. The first request sets the budget. `planned` gets the notes before the
    /// first run starts, such as that the study will take longer than its budget.
    public static func run(
        _ requests: [StalenessRequest], stop: StopRequest = StopRequest(), planned: ([String]) -> Void = { _ in }
    ) throws -> StalenessResult {
        guard !requests.isEmpty else {
            throw InputError(at: "the study", found: "no requests", expected: "one or more")
        }
        let group = requests[0].ranksPerProcess == nil ? nil : try SharedCPUs.joinedGroup(placedBy: .policy(.none))
        guard requests.allSatisfy({ $0.ranksPerProcess == requests[0].ranksPerProcess }) else {
            throw InputError(at: "ranksPerProcess", "must be the same in all requests of a study")
        }
        var variants = try requests.flatMap { try $0.variants(in: group) }
        for index in variants.indices { variants[index].hasOtherVariants = variants.count > 1 }
        // The other processes follow process 0 until it says that no more runs come, even after an error.
        defer { if let group, group.isLeader { _ = try? group.broadcast(ControlMessage(PreparedRun.Place?.none)) } }
        let plan = try ExperimentPlan(variants, resuming: nil)
        if group?.isLeader == false {
            try plan.follow(stop: stop)
            return StalenessResult([], of: [], wasStopped: false)
        }
        let experiment = plan.experiment { _ in requests[0].commandOptions }
        if let study = plan.study { try experiment.begin(study, stop: stop) }
        planned(experiment.notes.map(\.text))
        try experiment.run(stop: stop)
        return StalenessResult(experiment, wasStopped: stop.isRequested)
    }

    private var clock: ClockKind {
        if ranksPerProcess != nil { return .mpi }
        if options.clock.kind.isVirtual { return .virtual }
        return options.clock.kind.isModel ? .wall : .native
    }

    /// This request for the planning, followed by that of the default training if `includesDefaultTraining`.
    private func variants(in group: ProcessGroup?) throws(InputError) -> [VariantRequest] {
        var request = try variant()
        if let group, let ranksPerProcess {
            let layout = RankLayout(group, ranksPerProcess: ranksPerProcess)
            request.processes = layout
            request.data.processes = group
            request.placement = .policy(.none)
            request.placeOwnRanks = { count throws(InputError) in try layout.place(ranks: count, by: .policy(.none)) }
            request.commonOptions.clock.processes = layout
        }
        guard includesDefaultTraining else { return [request] }
        return [request, try request.ofDefaultTraining(given: givenSettings, isHosted: false)]
    }

    /// The settings in which `options` differ from the defaults, so that the algorithms can be checked against them.
    private var givenSettings: Set<Setting> {
        var given = options
        var usual = TrainingOptions()
        given.algorithm = Algorithm(GradientAggregation.self)
        usual.algorithm = given.algorithm
        let identities = [given, usual].map { options in
            var identity = RunIdentity()
            identity.add(options)
            return identity
        }
        return Set(RunIdentity.differences(among: identities)).subtracting([.epochs, .batchSize, .stepSize, .order])
    }

    private func check() throws(InputError) {
        func require(_ condition: Bool, _ place: String, _ problem: String) throws(InputError) {
            if !condition { throw InputError(at: place, problem) }
        }
        func isNilOrPositive(_ value: Int?) -> Bool { value.map { $0 > 0 } ?? true }
        try require(!seeds.isEmpty && Set(seeds).count == seeds.count, "seeds", "needs at least one, and each once")
        try require(algorithms?.isEmpty != true, "algorithms", "needs at least one")
        try require(
            workers.map { !$0.isEmpty && $0.allSatisfy { $0 > 0 } } ?? true, "workers", "needs positive numbers")
        try require(isNilOrPositive(epochs), "epochs", "needs a positive number")
        try require(isNilOrPositive(batchSize), "batchSize", "needs a positive number")
        try require((repeats ?? 0) >= 0, "repeats", "needs a number of at least 0")
        try require(budgetSeconds.map { $0 > 0 && $0 <= 1e9 } ?? true, "budgetSeconds", "needs a positive number")
        try require(isNilOrPositive(ranksPerProcess), "ranksPerProcess", "needs a positive number")
        try require(ranksPerProcess == nil || !options.clock.kind.isModel, "ranksPerProcess", "needs the native clock")
        try data.check()
    }

    private func variant() throws(InputError) -> VariantRequest {
        try check()
        let choice = try AlgorithmChoice(
            algorithms, focus: nil, given: givenSettings.union(clock == .mpi ? [.clock] : []), clock: clock,
            purpose: .staleness, isHosted: false, optimizer: options.stepRule.optimizer)
        var request = VariantRequest(data, choice, seeds: seeds, purpose: .staleness)
        request.workers = workers.map { Set($0).sorted() }
        request.problem = problem
        request.epochs = epochs
        request.batchSize = batchSize
        request.stepSizeChoice = stepSize.map { .given($0) }
        request.repeats = repeats
        request.isQuick = isQuick
        request.budget = budgetSeconds
        request.now = now
        request.freeBytes = freeBytes
        request.order = order
        request.placement = .policy(placement)
        request.clock = clock
        request.names.swept = swept
        // Requests with equal keys share their data and their problem.
        let source = problem == nil ? "\(data)" : "own"
        request.keys = (source, source)
        request.commonOptions = options
        request.commonOptions.limitsEvaluation = options.evaluationsPerEpoch == 1 && !options.asksForEvaluations
        if options.recordingCost == .never { request.commonOptions.recordingCost = .whereCheap }
        request.addClock = { [adjust] (options, workers, _) throws(InputError) in
            options.clock.kind = options.clock.kind.placingServers(after: workers)
            try adjust?(&options, workers)
        }
        try request.check()
        return request
    }
}

extension FabricClock {
    /// The same clock, on whose network the servers follow N `workers`.
    fileprivate func placingServers(after workers: Int) -> FabricClock {
        guard let cost = cost?.placingServers(after: workers) else { return self }
        return isVirtual ? .virtual(cost) : .wall(cost)
    }
}
