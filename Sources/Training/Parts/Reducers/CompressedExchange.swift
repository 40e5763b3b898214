// Exchanges compressed gradients, for csgd, for ec-sgd and for sparse gradients. The coordinator's thread prepares the
// exchange, and the thread of each rank runs it.

public import Collectives
internal import Compression
internal import Measurement
internal import Messaging
public import Platform
internal import SwitchModel

/// A codec, and the collective that averages compressed vectors.
struct CompressedExchange: Sendable {
    let collective: CompressedCollective
    let codec: CodecConfiguration
    private let hasFeedback: Bool
    private let plan: RunPlan

    /// A lossless codec that shortens messages of sparse vectors.
    private static let sparseCodec = "nonzeros"

    /// Takes the codec and the collective from the run's options. Defaults: `codec` and the first of `collectives`.
    init(
        _ plan: RunPlan, codec standard: String, collectives: [CompressedCollective], insteadOfOthers: String = "",
        hasFeedback: Bool
    ) throws(InputError) {
        self.plan = plan
        self.hasFeedback = hasFeedback
        codec =
            if let codec = plan.options.exchange.codec { codec } else { try CodecConfiguration(parsing: standard) }
        collective = try plan.named(
            plan.options.exchange.collective, among: collectives, default: collectives[0], or: insteadOfOthers)
        // If the codec does not accept the length of the vector, this throws before the run.
        if collective == .natural { _ = try average(rank: 0) }
    }

    /// Sends sparse gradients without their zeros, by the named collective. Nil if the gradients are not sparse or must
    /// be sent whole, or if this collective cannot send compressed vectors.
    init?(ofSparse plan: RunPlan, _ collective: String) {
        guard plan.problem.hasSparseGradients, !plan.options.exchange.sendsZeros,
            let collective = CompressedCollective(rawValue: collective),
            let codec = try? CodecConfiguration(parsing: Self.sparseCodec)
        else { return nil }
        self.plan = plan
        self.collective = collective
        self.codec = codec
        hasFeedback = false
    }

    private func average(rank: Int) throws(InputError) -> CompressedAverage {
        try CompressedAverage(
            collective, codec: codec, hasFeedback: hasFeedback, elements: plan.problem.parameterCount, rank: rank,
            workers: plan.workers, seed: plan.options.seed, codecTime: plan.options.clock.codecTime)
    }

    func prepare(_ worker: RankWorker) throws(InputError) {
        worker.coded = try average(rank: worker.rank)
        // Omega in double precision, for `figures`.
        if hasFeedback && worker.rank == 0 { try MemoryCount.add(8, times: plan.problem.parameterCount) }
    }

    /// norm(Omega_t)^2 after the last step (Lemma 3.4.1). x is gamma Omega away from the sequence that follows plain SGD.
    func figures(of workers: [RankWorker]) -> [AlgorithmFigure] {
        guard hasFeedback else { return [] }
        var omega = [Double](repeating: 0, count: plan.problem.parameterCount)
        for worker in workers { worker.average?.addResiduals(to: &omega) }
        for other in workers.map(\.reported.residuals) where !other.isEmpty { omega = zip(omega, other).map(+) }
        let squares = omega.reduce(0) { $0 + $1 * $1 }
        guard squares.isFinite else { return [] }
        return [
            AlgorithmFigure(
                "omegaNormSquared", squares, in: .exchange,
                text: "error feedback carries |Omega|^2 = \(.number(squares, digits: 3)) after the last step")
        ]
    }

    /// The exchange as a whole. With `isPush`, it is only the part that sends gradients to the servers, followed by the
    /// programs in `then`.
    func shape(isPush: Bool = false, then rest: [any RankPrograms] = []) -> ExchangeShape {
        var shape = ExchangeShape(name: collective.rawValue, pattern: collective.pattern ?? .ringAllReduce)
        shape.bytes = (try? average(rank: 0).largestEncodedBytes) ?? 4 * plan.problem.parameterCount
        shape.varies = true
        shape.codec = codec.description
        shape.programs = { worker, coding in
            guard let average = worker?.average ?? (try? average(rank: 0)) else { return rest }
            let programs = average.programs(
                isPush: isPush, codecSecondsPerMegabyte: coding.secondsPerMegabyte, factors: coding.factors,
                isTypical: worker == nil)
            return [programs] + rest
        }
        return shape
    }

    func run(_ worker: RankWorker, over communicator: Communicator) throws {
        guard let average = worker.average else { preconditionFailure("rank \(worker.rank) was not prepared") }
        while let step = try worker.nextStep() {
            try worker.computeGradient()
            try unsafe average.average(
                worker.gradient.floats, step: step.t, stepSize: Double(step.size), over: communicator)
            worker.descend(step.size)
        }
    }
}

extension RankWorker {
    /// `coded`, if it averages vectors.
    var average: CompressedAverage? { coded as? CompressedAverage }
}

extension RunPlan {
    /// The choice with the name `name`, or the default if `name` is nil.
    func named<Choice: RawRepresentable<String>>(
        _ name: String?, among choices: [Choice], default standard: Choice, or: String = ""
    ) throws(InputError) -> Choice {
        guard let name else { return standard }
        guard let choice = choices.first(where: { $0.rawValue == name }) else {
            let error = InputError(
                at: "\(Setting.collective)", unknown: name, expected: choices.map(\.rawValue))
            throw InputError(
                at: error.place, found: "\(error.found) for \(options.algorithm.name)", expected: error.expected + or)
        }
        return choice
    }

    /// The choice that `--collective` names. Default: `standard`. Throws if it names anything else.
    public func collective(
        of choices: [AllReduceAlgorithm], default standard: AllReduceAlgorithm
    ) throws(InputError) -> AllReduceAlgorithm {
        try named(options.exchange.collective, among: choices, default: standard)
    }

    /// The AllReduce algorithm that `--collective` names.
    ///
    /// Default: the one in shared memory or, on a modelled clock, the ring. Throws if there is no collective with that
    /// name, and for the one in shared memory on a modelled clock.
    public func allReduce() throws(InputError) -> AllReduceAlgorithm {
        let isModel = options.clock.kind.isModel
        let found = try collective(of: AllReduceAlgorithm.allCases, default: isModel ? .ring : .direct)
        if found == .direct && isModel {
            throw InputError(
                at: .collective, found: "direct, which sends no messages, on a modelled clock",
                expected: "another collective, such as ring-allreduce")
        }
        return found
    }

    /// The exchange of x or a gradient, d floats, through `collective`.
    public func shape(of collective: AllReduceAlgorithm) -> ExchangeShape {
        .plain(collective.rawValue, collective.pattern, elements: problem.parameterCount, workers: workers)
    }
}
