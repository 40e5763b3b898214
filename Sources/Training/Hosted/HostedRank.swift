// Does what the program of a host's algorithm asks of one rank. The thread of all ranks uses it.

internal import Messaging
internal import Platform

/// One rank of a `HostedAlgorithm`. `relaxed_operation` in relaxed.h describes each operation and its result.
final class HostedRank {
    private let algorithm: HostedAlgorithm
    private let worker: RankWorker
    private let link: VirtualRank
    private let exchange: HostedExchange
    /// The steps that it has begun, the host's number of the latest, and the version of the window at the latest pull.
    private var (begun, step, read) = (UInt64(0), UInt64(0), UInt64(0))
    private var gradients = 0

    private var communicator: Communicator { link.communicator }
    private var team: HostedTeam { algorithm.team }
    /// Whether it only answers a server, and has no steps of its own.
    private var isClient: Bool { algorithm.home.hasLeader && !worker.isServer }

    init(_ algorithm: HostedAlgorithm, _ worker: RankWorker, _ link: VirtualRank) {
        (self.algorithm, self.worker, self.link) = (algorithm, worker, link)
        exchange = HostedExchange(algorithm, link, HostedExchange.Rank(algorithm, rank: worker.rank))
    }

    func run() throws {
        team.members[worker.rank] = worker
        defer { team.end(on: link) }
        let start = HostCall.start(
            rank: worker.rank, workers: worker.workers, x: worker.x.memory(), gradient: worker.gradient.memory(),
            rows: worker.isServer ? 0 : worker.rowCount, weight: worker.isServer ? 0 : worker.sampler.weight,
            seed: algorithm.plan.options.seed, settings: algorithm.settings)
        let isAnswered = try exchange.serve(from: algorithm.host.ask(start), perform)
        if !isAnswered || communicator.endsBefore != .max { worker.mayStrandPeers = true }
        try link.finish()
    }

    /// Returns nil at the end of the program.
    private func perform(_ operation: HostOperation) throws -> HostResult? {
        if isClient { exchange.step = team.newestStep }
        switch operation {
        case .nextStep:
            try require(!isClient, "nextStep", "the server")
            return try nextStep()
        case .gradient:
            try require(!worker.isServer, "gradient", "a worker")
            try computeGradient()
        case .descend(let stepSize): worker.descend(stepSize)
        case .compute(let seconds): try communicator.compute(seconds: seconds, isStep: false) {}
        case .pull:
            read = try window("pull").pull(into: worker.x)
            return .version(read)
        case .push(let gradient):
            try require(gradient.count == window("push").count, "push", "\(worker.x.count) floats")
            return try push(bytes: 4 * gradient.count, gradient: exchange.load(gradient))
        case .pushOwn(let bytes): return try push(bytes: bytes, gradient: nil)
        case .drawClients: return .clients(algorithm.draw.clients(inRound: step))
        case .recordStaleness(let tau):
            try require(!algorithm.home.hasWindow && tau >= 0, "recordStaleness", "a tau from 0, and no window")
            let author = worker.isServer ? exchange.latestSender.flatMap { team.members[$0] } : worker
            try exchange.required(author, "recordStaleness", "a message of a worker before it").recordStaleness(
                UInt64(tau))
        case .startTask: return try startTask()
        case .awaitTask(let number): try link.awaitTask(number)
        case .leave:
            try leave()
            return nil
        default: return try exchange.perform(operation)
        }
        return .done
    }

    /// Skips the steps in which this worker is absent.
    private func nextStep() throws -> HostResult {
        let progress = algorithm.progress
        while true {
            let next = try worker.nextStep(at: progress.begin(begun, of: worker.rank, gradients: gradients))
            guard let next, gradients < progress.quota ?? .max else { break }
            (exchange.step, step) = (begun, algorithm.home.hasWindow ? communicator.newestVersion : begun)
            begun += 1
            guard worker.isStopped || team.leavers[worker.rank] != nil else {
                team.begin(exchange.step, on: link)
                return .step(number: step, size: next.size)
            }
            try require(
                worker.rank > 0 || algorithm.home != .rankZero, "nextStep",
                "a model other than that of an absent worker")
            if !worker.isStopped { worker.noteAbsence(at: exchange.step) }
            try team.skip(exchange.step, on: link)
        }
        return .absent
    }

    private func leave() throws {
        try require(!worker.isServer, "leave", "a worker")
        team.leavers[worker.rank] = exchange.step
        // The end of a client would end the run.
        while isClient { try link.suspend() }
        if algorithm.home.hasWindow { return }
        try require(team.leavers.count < worker.workers, "leave", "another worker that stays")
        worker.pauses.absence.add(step: exchange.step)
        _ = try nextStep()
    }

    private func startTask() throws -> HostResult {
        let number = link.start { [algorithm, worker, shared = exchange.shared, step = exchange.step] number, lane in
            let own = HostedExchange(algorithm, lane, shared, task: number, step: step)
            if try !own.serve(from: own.resume(with: .done), own.perform) { worker.mayStrandPeers = true }
        }
        return .task(try exchange.required(number, "startTask", "at most 12,000 workers"))
    }

    /// Unlike `RankWorker.computeGradient`, this leaves the weight of the worker's rows to the host.
    private func computeGradient() throws {
        let (minibatches, rows) = (worker.minibatches, algorithm.plan.options.batchSize)
        try worker.compute(steps: 1) { _ in
            1
        } body: {
            minibatches.nextGradient(rows: rows, by: minibatches.source!, at: worker.x, into: worker.gradient)
        }
        gradients += 1
        algorithm.count.computed += 1
    }

    /// Updates the window along `gradient`, or else as the host does.
    private func push(bytes: Int, gradient: Vector?) throws -> HostResult {
        let window = try window("push")
        guard team.passage(from: worker.rank, to: worker.server, at: exchange.step) == .arrives else {
            try link.losePush(byteCount: bytes, to: worker.server)
            _ = algorithm.progress.push(of: worker.rank, gradients: gradients)
            return .absent
        }
        var steps: Range<UInt64> = 0..<0
        let t = try window.push(byteCount: bytes) { (x: Vector, t: UInt64) in
            steps = algorithm.progress.push(of: worker.rank, gradients: gradients)
            let size = worker.stepSize(ofUpdate: steps.lowerBound)
            worker.countedStepSize = size
            if let gradient { return algorithm.serverOptimizer!.descend(x, along: gradient, size) }
            _ = exchange.resume(with: .arrival(window: x.memory(), tau: t - read, stepSize: size))
        }
        worker.recordUpdate(read: read, t: t)
        if steps.upperBound >= worker.schedule.stepCount { link.closeWindows() }
        return .pushed(tau: t - read)
    }

    private func window(_ operation: String) throws(InputError) -> Window {
        try require(algorithm.home.hasWindow, operation, "a model in a window")
        return communicator.window(.parameters, on: worker.server)
    }

    private func require(_ holds: Bool, _ operation: String, _ what: String) throws(InputError) {
        _ = try exchange.required(holds ? true : nil, operation, what)
    }
}
