// Chooses the parts of a run whose workers exchange messages.

internal import Measurement
internal import Messaging
internal import Platform

/// The plan of a run whose workers exchange messages: its algorithm, ranks, steps, clock and recording.
final class RankPlan: Sendable {
    let run: RunPlan
    let algorithm: any MessageAlgorithm
    /// Nil unless the workers push gradients to a server.
    let gradientServer: GradientServerFacts?
    /// The same algorithm, if its progress is measured by counting its gradients.
    let counting: (any CountingAlgorithm)?
    var submitting: (any SubmittingAlgorithm)? { algorithm as? any SubmittingAlgorithm }
    /// The problem, if the ranks take sparse steps.
    let listedRows: (any ListsGradients)?
    /// The problem, if gradients wait as a `SparseGradient` until they are applied.
    let sparseRows: (any SparseRowProblem)?
    /// The L2 penalty that dense gradients leave out, and that the step adds to their sum; 0 if there is none.
    let penaltyAfterSum: Float
    /// Nil unless the algorithm is federated.
    let federation: (any FederatedRounds)?
    /// Whether a step is a round of a server and its clients.
    let hasRounds: Bool
    let stepSize: StepSize
    /// Computed once, because describing a compressed exchange creates a codec.
    let exchange: ExchangeShape
    /// The number of ranks: usually N, plus any servers.
    let rankCount: Int
    /// The processes among which the ranks are divided; nil for this process alone.
    let processes: RankLayout?
    /// Where to find the model that is evaluated.
    let modelSource: any EvaluatedModelSource.Type
    /// The chunks of the model, one for each window of a server; empty without such windows.
    let chunks: [ModelChunk]
    let steps: StepCounts
    let clock: RankClock
    let pauses: PauseRule
    let recording: RankRecording
    /// The length of a worker's x and gradient: d, or 0 if it works on single coordinates.
    private let workerFloats: Int
    /// Nil if all workers start from x_0.
    let startSpread: StartSpread?
    /// Whether x must hold the initial model before `prepare`, as algorithms from other packages may expect. Built-in
    /// algorithms do not, so x stays untouched until the run is known to fit into memory.
    let preparesAtStart: Bool

    /// Throws if the ranks do not fit into the processes, or if a step would take hours on the wall clock.
    init(
        _ run: RunPlan, _ algorithm: any MessageAlgorithm, _ stepSize: StepSize, gradientServer: GradientServerFacts?,
        federation: (any FederatedRounds)?, isBuiltIn: Bool
    ) throws(InputError) {
        let options = run.options
        let d = run.problem.parameterCount
        let evaluates = options.algorithm.facts.evaluates
        self.run = run
        self.algorithm = algorithm
        self.stepSize = stepSize
        self.gradientServer = gradientServer
        self.federation = federation
        counting = algorithm as? any CountingAlgorithm
        listedRows = (algorithm as? any StepsSparsely)?.listedRows
        sparseRows = (algorithm as? any StoresGradients)?.sparseRows
        penaltyAfterSum = listedRows == nil ? Float(run.penaltyAfterSum) : 0
        hasRounds = federation != nil || (algorithm as? any RoundLeader)?.minibatchesPerRound != nil
        exchange = algorithm.exchange
        rankCount = algorithm.ranks(workers: run.workers)
        processes = options.clock.processes
        modelSource =
            switch evaluates {
            case .rank0: hasRounds ? ActiveServerSource.self : RankZeroSource.self
            case .mean: WorkerMeanSource.self
            case .window: ServerWindowSource.self
            case .windows: WindowMeanSource.self
            }
        chunks = evaluates == .window ? algorithm.chunks(parameters: d) : []
        steps = run.steps(of: algorithm, federation: federation).probed(for: run)
        clock = RankClock(options.clock)
        let isVirtual = options.clock.kind.isVirtual
        // In virtual time one thread runs all ranks, so one rank can pause them all. So can a server that all wait for.
        let hasSinglePauser = isVirtual || modelSource.pauser == .server
        pauses = PauseRule(
            pauser: hasSinglePauser ? modelSource.pauser : .everyRank,
            isAtEverySegment: isVirtual || (evaluates == .window && federation == nil),
            canBeMissed: !isVirtual || options.replay != nil)
        recording = RankRecording(
            run, exchange, steps, windows: chunks.count, isFederated: federation != nil,
            hasMutex: gradientServer?.hasMutex ?? false)
        let needsOwnVectors = gradientServer?.needsOwnVectors ?? true
        workerFloats = needsOwnVectors ? d : 0
        startSpread = try run.startSpread()
        preparesAtStart = !isBuiltIn
        if let processes { try run.check(algorithm, in: processes) }
        try checkWait(computeSeconds: options.clock.computeSeconds)
    }

    var takesSparseSteps: Bool { listedRows != nil || sparseRows != nil }

    /// The length of a rank's x and gradient. It is 0 for federated clients, which borrow these buffers.
    func floats(isServer: Bool) -> Int { federation != nil && !isServer ? 0 : workerFloats }

    /// Counts of rows: `begun` covers all gradients that were started, and `visited` only those that reached the model.
    typealias Work = (begun: Int, visited: Int)
    /// The row counts that the other processes have reported.
    let workElsewhere = Locked<[Int: Work]>([:])

    /// The row counts of this process.
    var ownWork: Work {
        // Only a `CountingAlgorithm` counts the gradients that it begins.
        guard let count = counting?.count else { return (begun: 0, visited: Int(federation?.visitedRows ?? 0)) }
        return (count.begun * run.options.batchSize, count.evaluated * run.options.batchSize)
    }

    /// The row counts of all processes together.
    var work: Work {
        workElsewhere.withLock { all in all.values.reduce(ownWork) { ($0.begun + $1.begun, $0.visited + $1.visited) } }
    }

    /// The number of rows that have contributed to the model after `count` steps.
    func visitedRows(after count: UInt64) -> Double {
        let stepsHaveEqualRows = counting == nil && federation == nil
        return stepsHaveEqualRows ? Double(count) * steps.rows : Double(work.visited)
    }

    /// Scales `bytes` to the model size that `--as-parameters` simulates; nil without that option.
    func priced(_ bytes: Int) -> Double? {
        let clock = run.options.clock
        // Messages whose size does not depend on the model are not scaled.
        let fixed = counting?.count.fixedBytes ?? 0
        return clock.pricedParameters.map { _ in Double(bytes - fixed) * clock.messageScale + Double(fixed) }
    }

    /// The ranks of this process.
    var localRanks: Range<Int> { processes?.ranks(among: rankCount) ?? 0..<rankCount }

    /// Throws if a step would take more than an hour on the wall clock.
    func checkWait(computeSeconds: Double?) throws(InputError) {
        var clock = run.options.clock
        clock.computeSeconds = computeSeconds
        try clock.checkWait(exchange, workers: run.workers, ranks: rankCount)
    }
}

extension RunPlan {
    /// Nil if all workers start from x_0.
    func startSpread() throws(InputError) -> StartSpread? {
        guard let radius = options.startSpread, options.algorithm.facts.canUse(.start) else { return nil }
        guard workers > 1 else { throw InputError(at: "\(Setting.start) spread", "needs at least 2 workers") }
        return StartSpread(radius: radius, seed: options.seed)
    }

    /// Throws if the ranks of `algorithm` do not fit into the processes, or cannot train on a file for each process.
    func check(_ algorithm: any MessageAlgorithm, in layout: RankLayout) throws(InputError) {
        let count = algorithm.ranks(workers: workers)
        let name = options.algorithm.name
        if count > layout.capacity {
            let needed = layout.process(of: count - 1) + 1
            throw InputError(
                at: name,
                "needs \(count) ranks for \(workers) worker\(workers == 1 ? "" : "s"), but the processes have only "
                    + "\(layout.capacity); start \(needed) processes"
                    + (count > workers ? ", because a server is a rank, too" : ""))
        }
        guard options.attached.files != nil else { return }
        let readsOthers = (0..<count).contains { rank in
            algorithm.partitions(rank: rank, of: count, workers: workers).contains { $0 != rank }
        }
        if readsOthers || options.algorithm.facts.needsAllRows {
            throw InputError(at: name, "needs all rows in every process, so the name of the data cannot have %d")
        }
    }
}
