// The algorithm whose loop a host program runs. One thread runs all its ranks, or each has a process.

internal import Collectives
internal import Measurement
internal import Messaging
internal import Platform

/// Each rank asks the host what to do next, does it, and tells the host the result.
///
/// The settings `topology`, `period` and `participants` mean what they do in the built-in algorithms, if the host
/// declares them. All settings reach the host as text.
struct HostedAlgorithm: RoundLeader, AdjustsAutomaticStep, CountingAlgorithm {
    /// One algorithm of a host.
    struct Program: Sendable {
        let facts: AlgorithmFacts
        let link: HostLink
        let home: HostedHome
        let fingerprint: String?
        /// Whether the host has given its settings as values, which may hold any character.
        let hasValues: Bool
        private let defaults: [SettingTree.Entry]

        init(_ part: HostedPart, _ link: HostLink, home: HostedHome, defaults: [SettingTree.Entry]) {
            self.link = link
            self.home = home
            self.defaults = defaults
            (fingerprint, hasValues) = (part.fingerprint, part.settings != nil)
            let hasRounds = home.hasServer || defaults.contains { $0.key == "period" }
            facts = AlgorithmFacts(
                name: part.shownName ?? part.name, summary: "your own algorithm", section: "",
                settings: defaults.map { SettingFacts($0.key, default: $0.value?.text, "") }, options: home.options,
                ownSettings: hasRounds ? [.rounds] : [], evaluates: home.evaluates, isRacing: home.hasWindow,
                underFaults: "such messages never arrive")
        }

        /// `tree` with the defaults of the settings that it lacks.
        func completed(_ tree: SettingTree) -> SettingTree {
            var whole = tree
            whole.entries += defaults.filter { tree[$0.key] == nil }
            return whole
        }
    }

    /// A placeholder: each `Program` has facts of its own.
    static let facts = AlgorithmFacts(name: "own", summary: "your own algorithm", section: "")

    let plan: RunPlan
    let home: HostedHome
    let host: HostLink.Instance
    /// As RELAXED_START has them.
    let settings: String
    /// These are nil if the algorithm cannot use them.
    let graph: GraphSettings?
    let collective: PlainSum?
    let serverOptimizer: ServerOptimizer?
    let draw: ClientDraw
    let period: Int
    let count = WorkCount()
    let progress: any HostedProgress
    let team: HostedTeam
    let unread: UnreadOptions
    /// Nil unless the host promises that all workers have the same x.
    let sameModels: SameModels?
    /// Whether the run's length is given in the algorithm's own steps.
    let countsSteps: Bool

    init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        let algorithm = run.options.algorithm
        guard let program = algorithm.hosted else { preconditionFailure("\(algorithm) has no host") }
        try run.requireClockOfHosts()
        plan = run
        home = program.home
        host = program.link.makeInstance()
        let values = algorithm.values
        self.settings = values.map { "\($0.key)=\($0.value)" + (program.hasValues ? "\0" : "\n") }.joined()
        for key in values.keys { _ = settings.take(key) }

        var given = try NamedSettings(program.completed(algorithm.tree), at: settings.place)
        graph = values["topology"] == nil ? nil : try GraphSettings(&given, for: run)
        period = try given.integer("period", default: 1, in: 1...1_000_000)
        draw = try ClientDraw(&given, for: run)
        let (options, workers) = (run.options, run.workers)
        countsSteps = options.steps != nil || options.rounds != nil && program.facts.takesRounds
        progress =
            if home.hasWindow {
                PushedGradients(count, workers: workers, quota: options.rounds.map { [period] in $0 * period })
            } else if home.hasLeader {
                ServedGradients(count, perRound: countsSteps ? nil : draw.count * period)
            } else {
                SteppedGradients(
                    count, workers: workers,
                    countsSteps: countsSteps,
                    waitsForAll: home.hasOwnModels)
            }
        team = HostedTeam(workers: workers, faults: options.faults)
        unread = UnreadOptions(options)
        sameModels = home == .rankZero ? SameModels(of: algorithm.name) : nil
        serverOptimizer = home.hasWindow ? try ServerOptimizer(for: run) : nil
        // The default is the same on every clock, so that real processes do what was simulated.
        let isDefault = options.exchange.collective == nil
        collective = home.hasServer ? nil : isDefault ? PlainSum(.flat(.ring), for: run) : try run.plainSum()
        if let collective, collective.ranks(workers: run.workers) > run.workers {
            throw InputError(
                at: .collective, found: "\(collective.name) for \(algorithm.name)",
                expected: "a collective without a server, such as ring-allreduce")
        }
    }

    func ranks(workers: Int) -> Int { home.hasServer ? workers + 1 : workers }
    var stepsPerRound: Int { home.hasWindow ? plan.workers * period : home.hasLeader ? 1 : period }
    /// Each lane has a stack, which takes two of the 65,530 mappings that Linux allows by default.
    var lanes: Int { max(0, min(8, 24_000 / plan.workers - 1)) }
    var serverEnds: Bool { home.hasLeader }
    var minibatchesPerRound: Int? { home.hasLeader ? draw.count * period : nil }
    func stepFacts(workers: Int) -> StepFacts { StepFacts(staleness: home.hasWindow ? Double(workers - 1) : 0) }

    /// Only a guess, which is right for the loops of the built-in algorithms: see `RankWorker.mayStrandPeers`.
    var stopLatency: UInt64? { home.hasWindow ? nil : UInt64((graph?.diameter ?? 1) * period) }

    var exchange: ExchangeShape {
        var shape = ExchangeShape(name: collective == nil ? "server" : "own", bytes: 4 * plan.problem.parameterCount)
        shape.isAsynchronous = home.hasWindow
        if collective != nil { shape.period = period }
        return shape
    }

    func figures(of workers: [RankWorker]) -> [AlgorithmFigure] { unread.figures }

    func addFindings(to letter: inout ControlMessage) {
        letter.add(count.hasRaced)
        letter.add(unread.readers)
        letter.add(all: sameModels?.takeSketches() ?? [])
    }

    func takeFindings(from letter: inout ControlMessage) throws(InputError) {
        if letter.take(Bool.self) { count.hasRaced = true }
        unread.merge(letter.take())
        for sketch in letter.takeAll(SameModels.Sketch.self) { try sameModels?.check(sketch) }
    }

    func run(_ worker: RankWorker, over communicator: Communicator) throws {
        let seat: any HostedRankBackend =
            VirtualRank(communicator).map { VirtualSeat(algorithm: self, worker: worker, rank: $0) }
            ?? ProcessSeat(self, worker, communicator)
        let rank = HostedRank(self, worker, seat)
        if home.hasLeader && !worker.isServer { return try communicator.withoutPauses(rank.run) }
        try rank.run()
    }
}
