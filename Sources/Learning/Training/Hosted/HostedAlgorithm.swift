// Runs an algorithm whose training loop is written in a host program, such as Python. In virtual time one thread runs
// all ranks; with MPI each rank has its own process.

internal import Collectives
internal import Measurement
internal import Messaging
internal import Platform

/// An algorithm that a host program defines. Each rank asks the host for its next operation, performs it, and returns
/// the result. The model is with the workers, in a window (a server's vector that workers pull and push to), or with a
/// server that runs a loop of the host: see `location`.
///
/// If the host declares the settings `topology`, `period` and `participants`, they have the same meaning as in the
/// built-in algorithms. All settings reach the host as text.
struct HostedAlgorithm: RoundLeader, AdjustsAutomaticStep, CountingAlgorithm {
    /// A placeholder: each `HostedProgram` has facts of its own.
    static let facts = AlgorithmFacts(name: "own", summary: "your own algorithm", section: "")

    let plan: RunPlan
    let location: HostedModelLocation
    let host: HostLink.Instance
    /// The settings, in the text format that the request RELAXED_START passes to the host.
    let settings: String
    /// The communication graph; nil if the algorithm cannot use one. The same holds for `collective` and
    /// `serverOptimizer`.
    let graph: GraphSettings?
    let collective: PlainSum?
    let serverOptimizer: ServerOptimizer?
    /// Samples the clients of each round.
    let draw: ClientDraw
    /// The local steps between two exchanges.
    let period: Int
    let count = WorkCount()
    let progress: any HostedProgress
    let membership: HostedMembership
    let unreadOptions: UnreadOptions
    /// Nil unless the host promises that all workers have the same x.
    let consistencyCheck: ModelConsistencyCheck?
    /// Whether the run's length is given in the algorithm's own steps.
    let countsSteps: Bool

    init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        let algorithm = run.options.algorithm
        guard let program = algorithm.hosted else { preconditionFailure("\(algorithm) has no host") }
        try run.requireClockOfHosts()
        plan = run
        location = program.location
        host = program.link.makeInstance()
        let values = algorithm.values
        // Settings that were given as separate values may contain line breaks.
        let terminator = program.hasValues ? "\0" : "\n"
        self.settings = values.map { "\($0.key)=\($0.value)" + terminator }.joined()
        // Mark all settings as read, because the host interprets them.
        for key in values.keys { _ = settings.take(key) }

        var given = try NamedSettings(program.completed(algorithm.tree), at: settings.place)
        graph = values["topology"] == nil ? nil : try GraphSettings(&given, for: run)
        period = try given.integer("period", default: 1, in: 1...1_000_000)
        draw = try ClientDraw(&given, for: run)
        let options = run.options
        let workers = run.workers
        countsSteps = options.steps != nil || (options.rounds != nil && program.facts.takesRounds)
        progress =
            if location.hasWindow {
                WindowProgress(count, workers: workers, gradientLimit: options.rounds.map { [period] in $0 * period })
            } else if location.hasServerProgram {
                ServerProgress(count, perRound: countsSteps ? nil : draw.count * period)
            } else {
                SynchronousProgress(
                    count, workers: workers, countsSteps: countsSteps, waitsForAll: location.hasOwnModels)
            }
        membership = HostedMembership(workers: workers, faults: options.faults)
        unreadOptions = UnreadOptions(options)
        consistencyCheck = location == .rankZero ? ModelConsistencyCheck(of: algorithm.name) : nil
        serverOptimizer = location.hasWindow ? try ServerOptimizer(for: run) : nil
        // Without a modelled network the default is the ring, so that threads and processes give the same bits.
        let takesRing = options.exchange.collective == nil && !run.hasPorts
        collective =
            if location.hasServer {
                nil
            } else if takesRing {
                PlainSum(.flat(.ring), for: run)
            } else {
                try run.plainSum()
            }
        if let collective, collective.ranks(workers: run.workers) > run.workers {
            throw InputError(
                at: .collective, found: "\(collective.name) for \(algorithm.name)",
                expected: "a collective without a server, such as ring-allreduce")
        }
    }

    func ranks(workers: Int) -> Int { location.hasServer ? workers + 1 : workers }
    var stepsPerRound: Int {
        if location.hasWindow { return plan.workers * period }
        return location.hasServerProgram ? 1 : period
    }
    /// The number of tasks that a rank can run concurrently. Each needs a stack, which takes two of the 65,530 memory
    /// mappings that Linux allows by default. So all ranks and their tasks get at most 24,000 stacks together.
    var lanes: Int { max(0, min(8, 24_000 / plan.workers - 1)) }
    var serverEnds: Bool { location.hasServerProgram }
    var minibatchesPerRound: Int? { location.hasServerProgram ? draw.count * period : nil }
    func stepFacts(workers: Int) -> StepFacts { StepFacts(staleness: location.hasWindow ? Double(workers - 1) : 0) }

    /// The number of steps until a stop request has reached every rank. The host's loop is unknown, so this assumes
    /// that the loop communicates like the built-in algorithms. See `RankWorker.mayStrandPeers`.
    var stopLatency: UInt64? { location.hasWindow ? nil : UInt64((graph?.diameter ?? 1) * period) }

    var exchange: ExchangeShape {
        let elements = plan.problem.parameterCount
        let bytes = MemoryLayout<Float>.stride * elements
        var shape = collective == nil ? .server(elements: elements) : ExchangeShape(name: "own", bytes: bytes)
        shape.isAsynchronous = location.hasWindow
        if collective != nil { shape.period = period }
        shape.chosenCollective = collective?.exchange.chosenCollective
        return shape
    }

    func figures(of workers: [RankWorker]) -> [AlgorithmFigure] {
        guard let collective, unreadOptions.hasSummed else { return unreadOptions.figures }
        return unreadOptions.figures + [AlgorithmFigure("collectiveOfSums", collective.name, in: .exchange)]
    }

    func addFindings(to message: inout ControlMessage) {
        message.add(count.hasRaced)
        message.add(unreadOptions.readers)
        message.add(all: consistencyCheck?.takeSketches() ?? [])
    }

    func takeFindings(from message: inout ControlMessage) throws(InputError) {
        if message.take(Bool.self) { count.hasRaced = true }
        unreadOptions.merge(message.take())
        for sketch in message.takeAll(ModelConsistencyCheck.Sketch.self) { try consistencyCheck?.check(sketch) }
    }

    func run(_ worker: RankWorker, over communicator: Communicator) throws {
        let backend: any HostedRankBackend =
            VirtualRank(communicator).map { VirtualRankBackend(algorithm: self, worker: worker, rank: $0) }
            ?? ProcessRankBackend(self, worker, communicator)
        let rank = HostedRank(self, worker, backend)
        // A client only answers the server, which makes the pauses for evaluations.
        if location.hasServerProgram && !worker.isServer { return try communicator.withoutPauses(rank.run) }
        try rank.run()
    }
}

extension Algorithm {
    init(_ hosted: HostedProgram, given: [SettingTree.Entry]) {
        self.init(HostedAlgorithm.self, SettingTree(hosted.facts.name, given, syntax: Self.syntax), hosted: hosted)
    }
}
