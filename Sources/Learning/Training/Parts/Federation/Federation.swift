// Holds the parts that all federated algorithms share. Runs on the threads of the clients and of the server.

internal import DataRows
internal import Messaging
public import Platform
internal import Synchronization

/// The common parts of federated algorithms: the clients' local training, their uploads, and the server's step along
/// their mean change.
public final class Federation: FederatedRounds, @unchecked Sendable {
    // Sendable: only one thread at a time uses the server's optimizer, ordered by messages or by a lock.

    /// The settings of the server's step.
    static let settings =
        OuterStep.settings + [
            SettingFacts("server", default: "sgd", "another name of `outer`"),
            SettingFacts("server-step", default: nil, "another name of `outer-step`"),
            SettingFacts("server-momentum", default: nil, "`momentum` or `beta1` of the outer optimizer. Default: 0.9"),
            SettingFacts(
                "beta2", default: nil, "with `outer=adam`: how much of the mean square a round keeps. Default: 0.99"),
            SettingFacts(
                "epsilon", default: nil, "with `outer=adam`: added to the root of the mean square. Default: 0.001"),
        ]

    /// With these settings, Adam is FedAdam (Reddi et al. 2021).
    private static let outerDefaults = OuterStep.Defaults(
        adam: ["beta2": "0.99", "epsilon": "1e-3", AdamMoments.biasCorrection.key: "no"],
        names: ("server", "server-step", "server-momentum"), forwarded: ["beta2", "epsilon"])

    let local: LocalTraining
    let uplink: Uplink
    let outer: OuterStep
    private let optimizer: any OuterOptimizer
    /// The number of client updates that the server combines in one step.
    let clientsPerRound: Int
    let plan: RunPlan
    private let mean: any ClientMean
    /// The rows that clients have trained on, for the server's next step and for all its steps so far. Relaxed:
    /// messages or a lock order the writers, and other threads only display the count.
    private let waitingRows = PaddedCounter()
    private let usedRows = PaddedCounter()

    /// `seats` is the number of clients that train at the same time. Each uploads `parts` vectors. `takesProx` enables
    /// the setting `prox`. `damping` lowers the default size of the server's step: see `OuterStep`.
    init(
        _ settings: inout NamedSettings, for run: RunPlan, clientsPerRound: Int, seats: Int, parts: Int = 1,
        takesProx: Bool = true, damping: Float? = nil
    ) throws(InputError) {
        self.clientsPerRound = clientsPerRound
        plan = run
        mean = try run.clientMean(of: clientsPerRound)
        local = try LocalTraining(&settings, for: run, seats: seats, takesProx: takesProx)
        uplink = try Uplink(for: run, seats: seats, parts: parts)
        outer = try OuterStep(&settings, Self.outerDefaults, damping: damping, for: run)
        optimizer = try outer.makeOptimizer(for: 0..<run.problem.parameterCount)
    }

    /// The local steps that a client with an average number of rows makes in a round.
    private var stepsOfAverageClient: Int { local.steps(of: max(1, plan.rowCount / plan.workers)) }

    var exchange: ExchangeShape {
        var shape = uplink.exchange
        shape.note = plan.options.exchange.robustNote
        shape.weighsModels = true
        shape.coding?.localSteps = stepsOfAverageClient
        return shape
    }

    /// The same for synchronous rounds, in which this many `vectors` can be in flight.
    func exchange(ofRoundsWith vectors: Int) -> ExchangeShape {
        var shape = exchange
        // Any client may be drawn, and messages go both ways.
        shape.pairs = 2 * plan.workers
        shape.mostUnderWay = vectors
        return shape
    }

    /// Adds a client's model change `delta` to the server's next step. `rows` is the number of rows that the client
    /// has. The change is multiplied by `factor`, and has `weight` in the mean.
    func add(_ delta: Span<Float>, of client: Int, rows: Int, weight: Float, factor: Float = 1) {
        mean.add(delta, of: client, weight: weight, factor: factor)
        count(rows: rows)
    }

    /// Counts the training of a client with this many rows for the server's next step.
    func count(rows: Int) { waitingRows.value.add(UInt64(local.visited(of: Double(rows))), ordering: .relaxed) }

    /// Moves x along the mean of the changes that were added.
    func step(_ x: Vector, round: UInt64, by worker: RankWorker) {
        optimizer.move(x, by: mean.finish(round: round, by: worker), outer.size)
        countStep()
    }

    /// Counts the waiting rows as used. Call this after each step of the server.
    func countStep() { usedRows.value.add(waitingRows.value.exchange(0, ordering: .relaxed), ordering: .relaxed) }

    /// Whether the clients follow their gradients alone, and the server adds a multiple of their mean change.
    var hasPlainSteps: Bool { !local.hasProx && outer.isPlain }

    /// The average number of minibatches that all clients of a round compute together.
    var minibatchesPerRound: Double { Double(clientsPerRound) * Double(stepsOfAverageClient) }

    /// The number of rows that the clients of a round visit, on average.
    var rowsPerRound: Double {
        Double(clientsPerRound) * local.visited(of: Double(plan.rowCount) / Double(plan.workers))
    }

    /// The number of rows that were visited in all completed rounds. Any thread may read it at any time.
    var visitedRows: UInt64 { usedRows.value.load(ordering: .relaxed) }
}

extension AlgorithmFacts {
    /// Returns `AlgorithmFacts` with the defaults for a federated algorithm. With `isAsynchronous`, the model is in the
    /// server's window.
    public static func federated(
        name: String, summary: String, section: String, settings: [SettingFacts], isAsynchronous: Bool = false
    ) -> AlgorithmFacts {
        let options = Set<AlgorithmOption>.steps.subtracting([.computeTrace]).union([.clock, .denseMessages])
        return AlgorithmFacts(
            name: name, summary: summary, section: section, settings: settings,
            options: options.union(isAsynchronous ? [.stalenessOut, .updateLog] : []),
            evaluates: isAsynchronous ? .window : .rank0, isRacing: isAsynchronous
        ).averagingModels()
    }
}
