// Exchanges gradients through a server that sees each of them, for `--byzantine` and `--aggregate`. The thread of each
// rank runs it.

internal import Collectives
internal import Messaging
internal import Platform

/// The workers send whole vectors to a dedicated server, which combines them by an `AggregationRule`. Other
/// collectives add vectors on the way, so that no rank could tell a wrong one from the others.
///
/// The rule itself takes no modelled time.
struct RobustExchange: Sendable {
    /// The `ownSettings` of algorithms that use this exchange.
    static let settings: Set<Setting> = [.byzantine, .aggregate]

    private let attack: ByzantineAttack?
    private let rule: any RobustRule
    private let poisoned: (any MinibatchProblem)?
    private let plan: RunPlan

    /// Nil if neither option is given.
    init?(_ plan: RunPlan) throws(InputError) {
        let exchange = plan.options.exchange
        guard let option = exchange.robustSetting else { return nil }
        if let other = plan.options.exchange.collective, other != AllReduceAlgorithm.parameterServer.rawValue {
            throw InputError(
                at: .collective, found: "\(other) with \(option)",
                expected: "parameter-server, where one rank sees each worker's vector")
        }
        let attack = exchange.attack
        try attack?.check(workers: plan.workers)
        rule = try (exchange.aggregate ?? .mean).make(workers: plan.workers, liars: attack?.liars ?? 0)
        poisoned = try attack?.poisoned(plan.problem)
        self.attack = attack
        self.plan = plan
    }

    /// The messages of a parameter server, with a note for the tables on the rule and the liars.
    var shape: ExchangeShape {
        let exchange = plan.options.exchange
        var shape = plan.shape(of: .parameterServer)
        shape.note =
            "the server aggregates by \(exchange.aggregate ?? .mean)"
            + (attack.map { "; lying workers: \($0)" } ?? "")
        return shape
    }

    func prepare(_ worker: RankWorker) throws(InputError) {
        // The workers' vectors, and the latest aggregate.
        if worker.isServer { return try worker.allocate(plan.workers + 1) }
        if let attack, let poisoned, worker.rank >= plan.workers - attack.liars {
            worker.minibatches.source = try poisoned.makeGradients(batchSize: plan.options.batchSize)
        }
    }

    /// Sends each worker's `vector` to the server, whose `gradient` becomes the aggregate. If the vectors are not
    /// gradients, `convert` turns each into one on arrival.
    func reduce(
        _ vector: Vector, of worker: RankWorker, step t: UInt64, over communicator: Communicator,
        convert: (Vector) -> Void = { _ in }
    ) throws {
        guard worker.isServer else { return try unsafe communicator.parameterServerReduce(vector.floats) }
        let (gradients, result) = (Array(worker.buffers[..<plan.workers]), worker.buffers[plan.workers])
        for (rank, g) in gradients.enumerated() { try communicator.receive(into: g, from: rank) }
        communicator.unpriced {
            for g in gradients { convert(g) }
            attack?.forge(gradients, step: t, seed: plan.options.seed)
            if !rule.apply(to: gradients, updating: result, scratch: worker.gradient) { worker.unconvergedSteps += 1 }
            worker.gradient.copy(from: result)
        }
    }
}
