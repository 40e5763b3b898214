// Runs one rank of a host program's algorithm in virtual time, where one thread runs all ranks.

internal import Messaging

/// The backend for the virtual clock. The ranks share memory, so they use the algorithm's counts directly.
final class VirtualRankBackend: HostedRankBackend {
    private let algorithm: HostedAlgorithm
    private let worker: RankWorker
    private let rank: VirtualRank
    private var membership: HostedMembership { algorithm.membership }
    var link: any RankLink { rank }

    init(algorithm: HostedAlgorithm, worker: RankWorker, rank: VirtualRank) {
        self.algorithm = algorithm
        self.worker = worker
        self.rank = rank
    }

    func run(_ program: () throws -> Void) throws {
        membership.members[worker.rank] = worker
        defer { membership.end(on: rank) }
        try program()
    }

    func note(gradients: Int) { algorithm.count.computed += 1 }

    func progress(at step: UInt64, gradients: Int) -> UInt64 {
        algorithm.progress.begin(step, of: worker.rank, gradients: gradients)
    }

    func beginStep(_ step: UInt64, _ exchange: HostedExchange) throws -> Bool {
        let isAbsent = worker.isStopped || membership.departureSteps[worker.rank] != nil
        guard isAbsent else {
            membership.begin(step, on: rank)
            return true
        }
        let holdsEvaluatedModel = worker.rank == 0 && algorithm.location == .rankZero
        try exchange.require(!holdsEvaluatedModel, "nextStep", "a model other than that of an absent worker")
        if !worker.isStopped { worker.noteAbsence(at: step) }
        try membership.skip(step, on: rank)
        return false
    }

    func leave(_ exchange: HostedExchange) throws {
        membership.departureSteps[worker.rank] = exchange.step
        // A client that returned would end the whole run, so it stays suspended instead.
        while algorithm.location.hasServerProgram { try rank.suspend() }
        if algorithm.location.hasWindow { return }
        try exchange.require(membership.departureSteps.count < worker.workers, "leave", "another worker that stays")
        worker.pauses.absence.add(step: exchange.step)
    }

    func startTask(beside exchange: HostedExchange) throws -> Int {
        let number = rank.start { [algorithm, worker, shared = exchange.shared, step = exchange.step] number, lane in
            let taskExchange = HostedExchange(algorithm, lane, shared, task: number, step: step)
            let hasFinished = try taskExchange.serve(from: taskExchange.resume(with: .done), taskExchange.perform)
            if !hasFinished { worker.mayStrandPeers = true }
        }
        // With more workers, there are no stacks for tasks: see `HostedAlgorithm.lanes`.
        return try exchange.required(number, "startTask", "at most 12,000 workers")
    }

    func push(_ message: HostedPush, to window: Window, read: UInt64, gradients: Int, _ exchange: HostedExchange) throws
        -> PushOutcome
    {
        guard membership.passage(from: worker.rank, to: worker.server, at: exchange.step) == .arrives else {
            try rank.losePush(byteCount: message.bytes, to: worker.server)
            // A lost push still advances the schedule.
            _ = algorithm.progress.push(of: worker.rank, gradients: gradients) { _ in true }
            return .lost
        }
        var steps: Range<UInt64> = 0..<0
        let (t, isUpdate) = try window.post(byteCount: message.bytes) { (x: Vector, t: UInt64) in
            var isUpdate = true
            steps = algorithm.progress.push(of: worker.rank, gradients: gradients) { step in
                isUpdate = apply(message, to: x, tau: t - read, size: worker.stepSize(ofUpdate: step), exchange)
                return isUpdate
            }
            return isUpdate
        }
        if steps.upperBound >= worker.schedule.stepCount { rank.closeWindows() }
        return isUpdate ? .applied(t: t) : .dropped
    }

    /// Applies a push to the server's model `x`. Returns false if the host drops the message.
    private func apply(_ message: HostedPush, to x: Vector, tau: UInt64, size: Float, _ exchange: HostedExchange)
        -> Bool
    {
        worker.countedStepSize = size
        switch message {
        case .gradient(let gradient):
            algorithm.serverOptimizer!.descend(x, along: gradient, size)
            return true
        case .own(_, nil):
            return exchange.resume(with: .arrival(window: x.memory(), tau: tau, stepSize: size))?.drops != true
        case .own(_, let content?):
            let answer = unsafe content.withUnsafeBytes {
                unsafe algorithm.host.ask(
                    .apply(message: .init(bytes: $0), of: worker.rank, window: x.memory(), tau: tau, stepSize: size))
            }
            return answer?.drops != true
        }
    }

    func record(staleness: Int, of client: Int) { membership.members[client]?.recordStaleness(UInt64(staleness)) }
}
