// Runs one rank of a host program's algorithm in an MPI process. The rank's thread uses this code.

internal import Messaging
internal import Platform

/// The backend for MPI. The ranks share no memory, so each attaches its gradient count to its messages, as a stamp.
final class ProcessRankBackend: HostedRankBackend {
    /// The cases of `HostedPush`, as a number in a message.
    fileprivate enum Kind: Int { case gradient, own }

    private let algorithm: HostedAlgorithm
    private let worker: RankWorker
    private let rank: ProcessRank
    /// The latest step of the run's schedule that this rank knows of.
    private var progress: UInt64 = 0
    /// The number of this rank's gradients, plus 1 for each step without a gradient.
    private var work = 0
    /// The work per step, averaged over all workers.
    private var workPerStep = 1.0
    var link: any RankLink { rank }

    init(_ algorithm: HostedAlgorithm, _ worker: RankWorker, _ communicator: Communicator) {
        self.algorithm = algorithm
        self.worker = worker
        rank = ProcessRank(communicator, origin: worker.run.beginSeconds)!
        // The server sends the staleness of this rank's messages as notes: see `record`.
        rank.readNotes(of: worker.server) { worker.recordStaleness(UInt64($0)) }
    }

    func run(_ program: () throws -> Void) throws {
        do { try program() } catch {
            if case FabricError.windowClosed = error { throw error }
            if case FabricError.cancelled = error { worker.mayStrandPeers = true }
            rank.communicator.withdraw(because: error)
            rank.finish()
            throw error
        }
    }

    func note(gradients: Int) { rank.stamp = gradients }

    func progress(at step: UInt64, gradients: Int) throws -> UInt64 {
        if algorithm.location.hasWindow { return progress }
        if algorithm.location.hasServerProgram {
            algorithm.count.computed = rank.stamps.values.reduce(0, +)
            return algorithm.progress.begin(step, of: worker.rank, gradients: gradients)
        }
        let newGradients = gradients - algorithm.count.evaluated
        work += max(step == 0 ? 0 : 1, newGradients)
        algorithm.count.evaluated = gradients
        if algorithm.countsSteps { return step }
        // All workers must pause and stop at the same steps, so they need the same estimate. Agreeing on it blocks
        // them, so they only do that when the step is a power of two.
        if step.nonzeroBitCount == 1 {
            let totalWork = try rank.share(work).reduce(0, +)
            workPerStep = Double(totalWork) / Double(worker.workers) / Double(step)
        }
        progress = max(progress, UInt64((Double(step) * workPerStep).rounded()))
        return progress
    }

    func beginStep(_ step: UInt64, _ exchange: HostedExchange) -> Bool { true }
    func leave(_ exchange: HostedExchange) throws { try exchange.require(false, "leave", "the virtual clock") }

    func startTask(beside exchange: HostedExchange) throws -> Int {
        try rank.start { number, lane in
            let taskExchange = HostedExchange(
                algorithm, lane, HostedExchange.RankState(algorithm, rank: worker.rank), task: number)
            taskExchange.shared.round = exchange.shared.round
            // Fetch the task's first operation now. Later the host may be computing, and cannot answer then.
            let first = taskExchange.resume(with: .done)
            // The task has its own count of rounds, so the main loop must skip the round that the task uses.
            if case .mix = first?.operation { exchange.shared.round += 1 }
            return { _ = try taskExchange.serve(from: first, taskExchange.perform) }
        }
    }

    func push(_ message: HostedPush, to window: Window, read: UInt64, gradients: Int, _ exchange: HostedExchange) throws
        -> PushOutcome
    {
        func submit(_ bytes: UnsafeRawBufferPointer, _ kind: Kind) throws -> PushOutcome {
            let receipt = try unsafe window.submit(
                bytes, byteCount: message.bytes, read: read, kind: kind.rawValue, stamp: gradients)
            progress = receipt.progress
            // The server's `handler` sends the number of schedule steps of the push in `part`, or -1 if it dropped it.
            let stepsOfPush = receipt.part
            if stepsOfPush < 0 { return .dropped }
            worker.countedStepSize = worker.stepSize(ofUpdate: progress - UInt64(stepsOfPush))
            return .applied(t: receipt.t)
        }
        switch message {
        case .gradient(let gradient): return try unsafe submit(UnsafeRawBufferPointer(gradient.floats), .gradient)
        case .own(_, let content):
            return try unsafe exchange.required(content, "push", "its content").withUnsafeBytes {
                try unsafe submit($0, .own)
            }
        }
    }

    func record(staleness: Int, of client: Int) { rank.send(note: staleness, to: client) }
}

extension HostedAlgorithm: SubmittingAlgorithm {
    /// Returns the handler that applies pushes on the server. It sets the outcome's `part` to the number of schedule
    /// steps that a push covers, or to -1 if the host drops the push.
    func handler(on server: RankWorker, _ schedule: RankSchedule) throws -> Submission.Handler {
        let gradient = try Vector(count: plan.problem.parameterCount)
        return { push in
            count.computed = max(count.computed, push.stamp)
            var outcome = Submission.Outcome()
            let steps = progress.push(of: push.sender, gradients: push.stamp) { step in
                let size = schedule.stepSize(ofUpdate: step)
                if ProcessRankBackend.Kind(rawValue: push.kind) == .gradient {
                    unsafe UnsafeMutableRawBufferPointer(gradient.floats).copyMemory(from: push.bytes)
                    serverOptimizer!.descend(push.x, along: gradient, size)
                } else {
                    let answer = unsafe host.ask(
                        .apply(
                            message: .init(bytes: push.bytes), of: push.sender, window: push.x.memory(), tau: push.tau,
                            stepSize: size))
                    outcome.isUpdate = answer?.drops != true
                }
                return outcome.isUpdate
            }
            outcome.progress = steps.upperBound
            outcome.part = outcome.isUpdate ? steps.count : -1
            outcome.closesWindow = steps.upperBound >= schedule.stepCount
            return outcome
        }
    }
}
