// Exchanges gradients through a server that sees each of them, for `--byzantine` and `--aggregate`. The thread of each
// rank runs this code.

internal import Collectives
internal import Messaging
internal import Platform

/// A reducer in which workers send whole vectors to a dedicated server, which combines them by an `AggregationRule`.
/// Other collectives would not work: they add vectors on the way, so no rank could single out a wrong vector.
///
/// Applying the rule takes no modelled time.
struct RobustMean: Reducer {
    private let attack: ByzantineAttack?
    private let note: String
    private let rule: any RobustRule
    /// The problem with flipped labels, on which Byzantine workers train; nil without that attack.
    private let poisoned: (any MinibatchProblem)?
    private let plan: RunPlan
    /// The length of the vectors; nil if they are as long as the model.
    private var elements: Int?

    /// Throws if the attack is not possible, or if the rule gives no guarantee against it.
    init(_ aggregate: AggregationRule, against attack: ByzantineAttack?, for plan: RunPlan) throws(InputError) {
        try attack?.check(workers: plan.workers)
        rule = try aggregate.make(workers: plan.workers, liars: attack?.liars ?? 0)
        poisoned = try attack?.poisoned(plan.problem)
        self.attack = attack
        self.plan = plan
        note = aggregate.note(against: attack)
    }

    var terms: Int { 1 }
    var isExact: Bool { false }
    func ranks(workers: Int) -> Int { workers + 1 }

    /// The messages of a parameter server, with a note for the tables on the rule and the attack.
    var exchange: ExchangeShape {
        var shape = plan.shape(of: .parameterServer)
        shape.note = note
        return shape
    }

    func resized(to elements: Int) -> any Reducer {
        var resized = self
        resized.elements = elements
        return resized
    }

    func makeReduction(for worker: RankWorker) throws(InputError) -> any Reduction {
        if let attack, let poisoned, (plan.workers - attack.liars..<plan.workers).contains(worker.rank) {
            worker.minibatches.source = try poisoned.makeGradients(batchSize: plan.options.batchSize)
        }
        // Only the server needs buffers. Its gradient serves as scratch space, unless the vectors have another length.
        return try RobustReduction(
            rule: rule, attack: attack, seed: plan.options.seed,
            received: worker.makeVectors(worker.isServer ? plan.workers : 0, count: elements),
            result: worker.makeVector(count: worker.isServer ? elements : 0),
            scratch: worker.isServer && elements != nil ? worker.makeVector(count: elements) : worker.gradient)
    }
}

/// One rank's part in a `RobustMean`.
struct RobustReduction: Reduction {
    let rule: any RobustRule
    let attack: ByzantineAttack?
    let seed: UInt64
    /// On the server: the workers' vectors, and the latest aggregate.
    let received: [Vector]
    let result: Vector
    let scratch: Vector

    func reduce(
        _ vector: Vector, of worker: RankWorker, step t: UInt64, stepSize: Float, over communicator: Communicator
    ) throws {
        try aggregate(vector, of: worker, step: t, over: communicator) { _ in }
        if worker.isServer { communicator.unpriced { vector.copy(from: result) } }
        try unsafe communicator.parameterServerBroadcast(vector.floats)
    }

    func reduceToServers(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws {
        try aggregate(worker.gradient, of: worker, step: step.t, over: communicator) { _ in }
        if worker.isServer { communicator.unpriced { worker.gradient.copy(from: result) } }
    }

    func averageModels(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws {
        // The server still has the previous model x_t, so it converts each worker's new model into the direction of its
        // step.
        try aggregate(worker.x, of: worker, step: step.t, over: communicator) { model in
            model.add(-1, times: worker.x)
            model.scale(by: -1 / step.size)
        }
        if worker.isServer { worker.x.descend(step.size, along: result) }
        try unsafe communicator.parameterServerBroadcast(worker.x.floats)
    }

    /// Sends each worker's `vector` to the server, which applies `convert` to it and updates `result`.
    private func aggregate(
        _ vector: Vector, of worker: RankWorker, step t: UInt64, over communicator: Communicator,
        convert: (Vector) -> Void
    ) throws {
        guard worker.isServer else { return try unsafe communicator.parameterServerReduce(vector.floats) }
        for (rank, workerVector) in received.enumerated() { try communicator.receive(into: workerVector, from: rank) }
        communicator.unpriced {
            for workerVector in received { convert(workerVector) }
            attack?.forge(received, step: t, seed: seed)
            if !rule.apply(to: received, updating: result, scratch: scratch) { worker.unconvergedSteps += 1 }
        }
    }
}
