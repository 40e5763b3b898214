// Runs the programs of the ranks in this process. The coordinator's thread calls this code, and the ranks run the
// algorithm's loop.

internal import Collectives
internal import Compression
internal import DataRows
internal import Losses
internal import Measurement
internal import Messaging
internal import Platform

/// The ranks of this process, their threads and the fabric that carries their messages.
final class LocalRanks: RankGroup {
    let plan: RankPlan
    let fabric: Fabric
    /// One `RankWorker` for each rank. For a rank of another process, it only holds the results that arrive here.
    let workers: [RankWorker]
    /// The rows of each worker, if `--partition` assigns them.
    let partitions: RowPartitions?
    let evaluators: WorkerTeam
    let stop: StopRequest
    let timeLimit = TimeLimit()
    /// Where the ranks run; nil if that is not known.
    let placement: Placement?
    /// The threads of the ranks; nil if one thread runs all of them.
    private(set) var threads: WorkerTeam?
    /// The modelled time of a minibatch. `begin` measures it unless the options give it.
    private(set) var compute: ComputeTime
    private(set) var schedule: RankSchedule?
    /// The number of rows of each worker. At first, the list has only the workers of this process.
    lazy var workerRows = workers[plan.localRanks].filter { !$0.isServer }.map(\.rowCount)
    private var run: PausableRun<Void>?
    private let evaluator: any ProblemEvaluator

    init(_ plan: RankPlan, threads: WorkerTeam?, evaluators: WorkerTeam, stop: StopRequest) throws(InputError) {
        self.plan = plan
        self.evaluators = evaluators
        self.stop = stop
        self.threads = plan.clock.hasThreads ? threads : nil
        compute = plan.clock.compute ?? ComputeTime()
        // Without given threads, `fill` starts them on the evaluators' cores.
        let fallback = plan.processes == nil ? evaluators : nil
        let team = plan.clock.hasThreads ? (threads ?? fallback) : nil
        // Servers that only own windows are passive: they run no program.
        let passiveRanks = plan.chunks.isEmpty ? 0 : max(0, plan.rankCount - plan.run.workers)
        placement = team?.placement.workers.count == plan.localRanks.count ? team?.placement : nil
        // Create the fabric first. With very many ranks, the kernel refuses to allocate their stacks, and that should
        // fail before the workers are allocated.
        fabric = try plan.clock.fabric(
            count: plan.rankCount, passive: passiveRanks,
            placement: placement, keptEvents: plan.recording.keptEvents, lanes: plan.counting?.lanes ?? 0)
        partitions = try plan.run.partitions()
        evaluator = try plan.run.makeEvaluator(team: evaluators, hasPartitions: partitions != nil)
        workers = try RankWorker.all(of: plan, partitions, placement: placement)
        for case (let worker, let log?) in zip(workers, fabric.threadLogs) {
            worker.slowdown = plan.run.slowdown(of: worker.rank, log)
            for sampler in worker.minibatches.samplers { sampler.slowdown = worker.slowdown }
        }
    }

    var local: LocalRanks { self }
    var isLeader: Bool { true }
    /// The workers without the servers.
    var computing: [RankWorker] { workers.filter { !$0.isServer } }

    /// The rank that has the window of a chunk of the model.
    func owner(ofChunk index: Int) -> Int { workers[0].owner(of: plan.chunks[index]) }

    /// The number of updates of the window that holds chunk `index`.
    func version(ofChunk index: Int) -> UInt64 {
        fabric.state(of: .parameters(chunk: index), on: owner(ofChunk: index)).version
    }

    func fill() throws(InputError) {
        // The ranks need their own team, because their threads stay blocked during pauses, while the evaluators run on
        // the same cores.
        if threads == nil && plan.clock.hasThreads { threads = try WorkerTeam(placement: evaluators.placement) }
    }

    func begin(segments: Int) throws -> RankSchedule { try begin(segments: segments) { _ in } }

    /// Like `begin(segments:)`, but the first call passes the schedule to `prepare` before any rank starts.
    func begin(segments: Int, prepare: (RankSchedule) throws -> Void) throws -> RankSchedule {
        if let schedule { return schedule }
        // The first use reads this from the kernel's files. In a step, all ranks would wait for that.
        _ = CoreCache.bytes
        if plan.clock.compute == nil {
            compute = ComputeTime(seconds: try MinibatchTimer(self).medianSeconds(), wasMeasured: true)
            try plan.checkWait(computeSeconds: compute.seconds)
        }
        let schedule = RankSchedule(
            plan, segments: segments, computeSeconds: compute.seconds, stop: stop, workerRows: workerRows,
            timeLimit: timeLimit)
        try prepare(schedule)
        // If two ranks want a network port at the same time, the lower rank must win. Any computation puts the ranks in
        // that order. Without one, they have to begin in it.
        let needsOrder = compute.seconds == 0 && !plan.exchange.isAsynchronous
        run = try PausableRun(fabric, on: threads) {
            [algorithm = plan.algorithm, workers] communicator in
            let worker = workers[communicator.rank]
            for sampler in worker.minibatches.samplers { sampler.prepareFirstOrder() }
            if communicator.sharesMemory { worker.sparse?.allocateLists() }
            let startSeconds = try needsOrder ? communicator.beginInOrder() : communicator.beginTogether()
            if worker.isPassive { return }
            worker.begin(schedule, over: communicator, at: startSeconds)
            do {
                try algorithm.run(worker, over: communicator)
            } catch FabricError.windowClosed {
                // This is a normal end: other workers have made the last updates of the run.
            } catch FabricError.cancelled {
                // The run has ended, so this rank's unfinished work is discarded.
                throw FabricError.cancelled
            } catch {
                worker.end()
                throw error
            }
            worker.end()
            // The server must not exit, or its waiting clients would fail. It pauses until the run is cancelled.
            if schedule.isLedByServer {
                schedule.noteEndOfServer()
                try communicator.pause()
            }
        }
        self.schedule = schedule
        return schedule
    }

    func advance(_ instruction: Advance, whileWaiting: () -> Void) throws -> PauseReason {
        guard let run, let schedule else { preconditionFailure("the run has not begun") }
        if instruction.closesWindows { fabric.closeWindows() }
        schedule.note(evaluated: instruction.evaluated)
        do {
            let hasPaused = try run.advance(whileWaiting: whileWaiting)
            return hasPaused && !schedule.hasServerEnded ? .paused : .ended
        } catch CodecError.notFinite, CodecError.tooLarge {
            return .overflowed
        } catch FabricError.rankEnded where mayStrandPeers,
            FabricError.deadlock where mayStrandPeers,
            FabricError.cancelled where mayStrandPeers
        {
            return .ended
        }
    }

    /// Whether a rank has stopped early, so that an error in a rank that waits for it is a normal end of the run.
    private var mayStrandPeers: Bool { workers.contains(where: \.mayStrandPeers) }

    func collect() {}

    func model(of worker: RankWorker, atEndOf segment: Int?) -> [Float] {
        segment.map { worker.pauses.takeModel(atEndOf: $0) } ?? worker.pauses.parameters
    }

    func traffic(of rank: Int) -> Communicator.AllTraffic? { run?.traffic(of: rank) }
    func coding(of worker: RankWorker) -> CodingTotals? { CodingTotals(of: worker) }

    func evaluate(_ x: [Float], _ wanted: EvaluationFigures) throws(InputError) -> RowsEvaluation {
        var gradient = [Double](repeating: 0, count: wanted.contains(.gradient) ? x.count : 0)
        let evaluation = try evaluator.evaluate(x.span, wanted, gradient: &gradient)
        return RowsEvaluation(
            train: evaluation.train, test: evaluation.test, penalty: evaluation.penalty, gradient: gradient)
    }

    func end() { run?.cancel() }

    func complete(_ result: inout RunnerResult) {
        if let threads { result.placement.cpus = threads.pinnedCPUs() }
        if let threads, !plan.clock.sendsWindows { result.places = threads.placement.workers }
        result.computeTrace = computing.map(\.minibatches.seconds)
        result.timeline = fabric.timeline
        result.figures += RealDelays(paddedSeconds: plan.run.paddedSeconds, workers: delays).figures
    }

    /// Only ranks with a `Slowdown` time their computations, because that would slow the others down. But if workers
    /// never wait for each other, their numbers of steps show how fast they were.
    private var delays: [RealDelays.Worker] {
        let neverWait = plan.gradientServer != nil && plan.algorithm.largestStaleness == nil
        let infersSpeedFromSteps = neverWait && plan.run.paddedSeconds == nil
        return computing.map { worker in
            var delay = RealDelays.Worker(worker.slowdown)
            if infersSpeedFromSteps && worker.begun > 0 { delay.time = 1 / Double(worker.begun) }
            return delay
        }
    }

    func follow() { preconditionFailure("the run has only one process") }
}
