// Performs the operations that a host program's algorithm requests for one rank. The rank's thread uses this code.

internal import Messaging
internal import Platform

/// One rank of a `HostedAlgorithm`. `relaxed_operation` in relaxed.h describes each operation and its result.
final class HostedRank {
    private let algorithm: HostedAlgorithm
    private let worker: RankWorker
    private let backend: any HostedRankBackend
    private let exchange: HostedExchange
    /// The number of steps that this rank has begun.
    private var stepsBegun = UInt64(0)
    /// The number of the latest step, as the host sees it.
    private var step = UInt64(0)
    /// The version of the server's model (its window) at the latest pull.
    private var readVersion = UInt64(0)
    /// The number of gradients that this rank has computed.
    private var gradients = 0
    /// The number of gradients that this rank had computed at its latest push.
    private var pushedGradients = 0

    private var communicator: Communicator { link.communicator }
    private var link: any RankLink { backend.link }
    /// Whether this rank only answers a server, and has no steps of its own.
    private var isClient: Bool { algorithm.location.hasServerProgram && !worker.isServer }

    init(_ algorithm: HostedAlgorithm, _ worker: RankWorker, _ backend: any HostedRankBackend) {
        self.algorithm = algorithm
        self.worker = worker
        self.backend = backend
        exchange = HostedExchange(algorithm, backend.link, HostedExchange.RankState(algorithm, rank: worker.rank))
    }

    func run() throws { try backend.run(serve) }

    private func serve() throws {
        let start = HostCall.start(
            rank: worker.rank, workers: worker.workers, x: worker.x.memory(), gradient: worker.gradient.memory(),
            rows: worker.isServer ? 0 : worker.rowCount, weight: worker.isServer ? 0 : worker.sampler.weight,
            seed: algorithm.plan.options.seed, settings: algorithm.settings)
        let isCancelled = try !exchange.serve(from: exchange.ask(start), perform)
        // After an early end, other ranks may still wait for this one. `endsBefore` is .max until a rank asks to stop.
        if isCancelled || communicator.endsBefore != .max { worker.mayStrandPeers = true }
        try link.finish()
    }

    /// Performs one operation and returns its result; nil if the host's loop has ended.
    private func perform(_ operation: HostOperation) throws -> HostResult? {
        if isClient { exchange.step = algorithm.membership.newestStep }
        switch operation {
        case .nextStep:
            try exchange.require(!isClient, "nextStep", "the server")
            return try nextStep()
        case .gradient(let isRepeated):
            try exchange.require(!worker.isServer, "gradient", "a worker")
            try exchange.require(!isRepeated || gradients > 0, "repeatGradient", "a gradient before it")
            try computeGradient(isRepeated: isRepeated)
        case .descend(let stepSize): worker.descend(stepSize)
        case .compute(let seconds): try link.pass(seconds: seconds)
        case .pull:
            readVersion = try window("pull").pull(into: worker.x)
            return .version(readVersion)
        case .push(let gradient):
            try exchange.require(gradient.count == window("push").count, "push", "\(worker.x.count) floats")
            return try push(.gradient(gradient))
        case .pushOwn(let bytes, let content): return try push(.own(bytes: bytes, content: content))
        case .drawClients: return .numbers(algorithm.draw.clients(inRound: step))
        case .workerRows: return .numbers(worker.schedule.workerRows)
        case .recordStaleness(let tau):
            try exchange.require(
                !algorithm.location.hasWindow && tau >= 0, "recordStaleness", "a tau from 0, and no window")
            if worker.isServer {
                let client = try exchange.required(
                    exchange.latestSender, "recordStaleness", "a message of a worker before it")
                backend.record(staleness: tau, of: client)
            } else {
                worker.recordStaleness(UInt64(tau))
            }
        case .startTask: return .task(try backend.startTask(beside: exchange))
        case .awaitTask(let number): try link.awaitTask(number)
        case .leave:
            try exchange.require(!worker.isServer, "leave", "a worker")
            try backend.leave(exchange)
            if !algorithm.location.hasWindow { _ = try nextStep() }
            return nil
        default: return try exchange.perform(operation)
        }
        return .done
    }

    /// Begins the next step, and skips those in which this worker is absent. Returns `.absent` if the run is over.
    private func nextStep() throws -> HostResult {
        while true {
            let progress = try backend.progress(at: stepsBegun, gradients: gradients)
            // Check the model once before each pause for an evaluation, and at the end of the run.
            let mayEvaluate = progress >= worker.pauses.next
            if mayEvaluate { try checkModel() }
            let next = try worker.nextStep(at: progress)
            if next == nil && !mayEvaluate { try checkModel() }
            guard let next else { break }
            if let limit = algorithm.progress.gradientLimit, gradients >= limit { break }
            exchange.step = stepsBegun
            step = algorithm.location.hasWindow ? communicator.newestVersion : stepsBegun
            stepsBegun += 1
            if try backend.beginStep(exchange.step, exchange) { return .step(number: step, size: next.size) }
        }
        return .absent
    }

    /// Checks that this worker has the same model as the others. A worker that has been absent is exempt.
    private func checkModel() throws(InputError) {
        guard worker.stoppedSteps == 0, algorithm.membership.departureSteps[worker.rank] == nil else { return }
        try algorithm.consistencyCheck?.check(
            ModelConsistencyCheck.Sketch(of: worker.x, rank: worker.rank, after: stepsBegun))
    }

    /// Unlike `RankWorker.computeGradient`, this does not weight the gradient by the worker's rows. The host does that.
    private func computeGradient(isRepeated: Bool) throws {
        let minibatches = worker.minibatches
        let rows = algorithm.plan.options.batchSize
        algorithm.count.begun += 1
        // The first closure gives the cost of the computation: that of one minibatch.
        try worker.compute(steps: 1) { _ in
            1
        } body: { _ in
            if !isRepeated { worker.sampler.advance(rows: rows) }
            return minibatches.gradientOfChosenRows(by: minibatches.source!, at: worker.x, into: worker.gradient)
        }
        gradients += 1
        backend.note(gradients: gradients)
    }

    private func push(_ message: HostedPush) throws -> HostResult {
        defer { pushedGradients = gradients }
        switch try backend.push(message, to: window("push"), read: readVersion, gradients: gradients, exchange) {
        case .applied(let t):
            worker.recordUpdate(read: readVersion, t: t)
            return .pushed(tau: t - readVersion)
        case .dropped:
            for _ in pushedGradients..<gradients { worker.recordDropped() }
            algorithm.count.begun -= gradients - pushedGradients
            return .absent
        case .lost: return .absent
        }
    }

    private func window(_ operation: String) throws(InputError) -> Window {
        try exchange.require(algorithm.location.hasWindow, operation, "a model in a window")
        return communicator.window(.parameters, on: worker.server)
    }
}
