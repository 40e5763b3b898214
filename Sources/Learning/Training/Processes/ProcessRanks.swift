// Joins the ranks of several processes into one group. The coordinator's thread of each process uses this code.

internal import Losses
internal import Measurement
internal import Messaging
internal import Platform
internal import SwitchModel

/// The ranks of a run across MPI processes. Process 0 runs the ordinary `TrainingRun`, and the others follow its
/// commands.
///
/// Every process has a `RankWorker` for every rank, but those for remote ranks have no buffers. Whenever the ranks
/// pause, process 0 fills these placeholders from the other processes' reports. It then builds the record as in a
/// single process.
final class ProcessRanks: RankGroup {
    private enum Command: UInt8 {
        case advance, evaluate
        /// Ends the ranks, and asks for the last report.
        case end
        /// Lets `follow` return.
        case leave
    }

    /// How the ranks of one process have stopped.
    private enum Outcome: UInt8 { case paused, ended, overflowed, failed }

    let local: LocalRanks
    private let layout: RankLayout
    private var plan: RankPlan { local.plan }
    private var fabric: Fabric { local.fabric }
    private var workers: [RankWorker] { local.workers }
    private var group: ProcessGroup { layout.group }
    private var hasBegun: Bool { local.schedule != nil }
    /// On process 0: the latest reports on the ranks of the other processes.
    private var reports: [Int: RankReport] = [:]
    /// For each process: the CPU seconds that its polling thread used while the ranks ran, and the elapsed seconds.
    private var polling: [(onCore: Double, real: Double)]
    /// The CPUs to which each process is bound; nil if the processes of each machine have the same CPUs.
    private var bindings: [[Int]]?
    private var workersPerCPU = 0.0

    init(_ local: LocalRanks, in layout: RankLayout) {
        self.local = local
        self.layout = layout
        polling = Array(repeating: (0, 0), count: layout.group.count)
        local.fabric.share(local.stop)
    }

    var isLeader: Bool { group.isLeader }

    /// Learns the row counts of all workers and the CPUs of all processes. Then frees the rows of remote workers, if
    /// the run allows it.
    func fill() throws(InputError) {
        var message = ControlMessage()
        message.add(all: local.workerRows)
        var messages = try group.share(message)
        local.workerRows = messages.indices.flatMap { messages[$0].takeAll(Int.self) }
        workersPerCPU = try layout.workersPerCPU(among: plan.run.workers, on: Affinity.ofCallingThread())
        bindings = try layout.bindings(on: Affinity.ofCallingThread())
        guard plan.run.releasesRows else { return }
        plan.run.releaseRows(except: workers[fabric.localRanks].flatMap(\.minibatches.samplers))
    }

    /// Begins the run, and installs on each local server the rule by which it applies gradients. Remote workers cannot
    /// supply that rule, because closures cannot be sent between processes.
    func begin(segments: Int) throws -> RankSchedule {
        try local.begin(segments: segments) { schedule in
            if let algorithm = plan.submitting,
                let server = workers[fabric.localRanks].first(where: \.isPassive)
            {
                fabric.setHandler(of: .parameters, on: server.rank, try algorithm.handler(on: server, schedule))
            }
            guard let algorithm = plan.serverAlgorithm else { return }
            for index in plan.chunks.indices where fabric.localRanks.contains(local.owner(ofChunk: index)) {
                try fabric.setRule(
                    ServerRule(algorithm, schedule, chunk: index), of: .parameters(chunk: index),
                    on: local.owner(ofChunk: index))
            }
        }
    }

    // MARK: Process 0

    func advance(_ order: Advance, whileWaiting: () -> Void) throws -> PauseReason {
        var message = ControlMessage(Command.advance)
        message.add(order)
        try group.broadcast(message)
        return try advanceTogether(order, whileWaiting: whileWaiting)
    }

    func collect() throws(InputError) { try exchangeReports(isLast: false) }

    func model(of worker: RankWorker, atEndOf segment: Int?) -> [Float] {
        reports[worker.rank]?.model ?? local.model(of: worker, atEndOf: segment)
    }

    func traffic(of rank: Int) -> Communicator.AllTraffic? {
        reports[rank]?.traffic ?? local.traffic(of: rank)
    }

    func coding(of worker: RankWorker) -> CodingTotals? {
        reports[worker.rank]?.coding ?? local.coding(of: worker)
    }

    /// If each process has its own file, the training metrics are averaged over the files.
    func evaluate(_ x: [Float], _ wanted: EvaluationFigures) throws(InputError) -> RowsEvaluation {
        let onTrainingRows = wanted.intersection([.training, .gradient, .sample])
        // `sample` is no metric: it only says on which rows to evaluate.
        let needsTrainingRows = !onTrainingRows.subtracting(.sample).isEmpty
        guard let rowShares = plan.run.sharesOfFiles, needsTrainingRows else {
            return try local.evaluate(x, wanted)
        }
        var message = ControlMessage(Command.evaluate)
        message.add(onTrainingRows.rawValue)
        message.add(all: x)
        try group.broadcast(message)
        var evaluation = try local.evaluate(x, wanted)
        let parts = try group.gather(ControlMessage(evaluation.train, gradient: evaluation.gradient))
        let mean = ControlMessage.mean(of: parts, weights: rowShares)
        (evaluation.train, evaluation.gradient) = mean
        return evaluation
    }

    func end() throws {
        try group.broadcast(ControlMessage(Command.end))
        try endTogether()
    }

    func complete(_ result: inout RunnerResult) throws {
        local.complete(&result)
        try group.broadcast(ControlMessage(Command.leave))
        // Only this process's pinning is known.
        result.placement.cpus += Array(repeating: nil, count: plan.rankCount - result.placement.cpus.count)
        if let bindings, result.placement.cpus.allSatisfy({ $0 == nil }) {
            let cpusOfRanks = (0..<plan.rankCount).map { bindings[layout.process(of: $0)] }
            result.placement = ("by-process", cpusOfRanks.map { $0.count == 1 ? $0[0] : nil })
        }
        let all = (0..<plan.rankCount).map { reports[$0] ?? report(of: workers[$0], hasModel: false, isLast: true) }
        result.computeTrace = zip(workers, all).filter { worker, _ in !worker.isServer }.map(\.1.computeSeconds)
        if plan.recording.keptEvents > 0 {
            result.timeline = RankActivity.timeline(of: all.map(\.events), seconds: local.schedule?.reachedSeconds ?? 0)
        }
        let computingRanks = plan.run.capabilities.isHosted ? nil : all
        result.figures +=
            ProcessFigures(layout, polling: polling, ranks: computingRanks, workersPerCPU: workersPerCPU).all
        if workersPerCPU > 1 && result.variesBy == .threads { result.staleness.takesTurns = true }
    }

    // MARK: The other processes

    /// Carries out the commands of process 0 until the run is over.
    func follow() throws {
        while true {
            var message = try group.receive(from: 0)
            switch message.take(Command.self) {
            case .advance:
                _ = try advanceTogether(message.take(), whileWaiting: {})
                try collect()
            case .evaluate:
                let wanted = EvaluationFigures(rawValue: message.take())
                let evaluation = try local.evaluate(message.takeAll(), wanted)
                try group.gather(ControlMessage(evaluation.train, gradient: evaluation.gradient))
            case .end: try endTogether()
            case .leave: return
            }
        }
    }

    // MARK: All processes

    /// Resumes the local ranks, and returns when the ranks of all processes have paused. Until then, other processes
    /// may still write to this process's windows.
    private func advanceTogether(_ order: Advance, whileWaiting: () -> Void) throws -> PauseReason {
        let before = (pollingSeconds: group.pollingSeconds, nanoseconds: monotonicNanoseconds())
        let outcome: Outcome
        var failure: (any Error)?
        do {
            _ = try begin(segments: order.segmentsPerEpoch)
            switch try local.advance(order, whileWaiting: whileWaiting) {
            case .paused: outcome = .paused
            case .ended: outcome = .ended
            case .overflowed: outcome = .overflowed
            }
        } catch {
            outcome = .failed
            failure = error
        }
        let outcomes = try group.share(ControlMessage(outcome)).map { $0.first(Outcome.self) }
        polling[group.process].onCore += group.pollingSeconds - before.pollingSeconds
        polling[group.process].real += Double(monotonicNanoseconds() - before.nanoseconds) / 1e9
        if outcomes.contains(.overflowed) {
            local.end()
            return .overflowed
        }
        if let failure { throw failure }
        // The failed process now sends its error, and `receive` throws it.
        if let failed = outcomes.firstIndex(of: .failed) { _ = try group.receive(from: failed) }
        // A server's clients never stop on their own, so the run is over when the server has ended.
        let serverRank = plan.run.workers
        if plan.pauses.pauser == .server && outcomes[layout.process(of: serverRank)] == .ended { return .ended }
        return outcomes.contains(.paused) ? .paused : .ended
    }

    private func endTogether() throws(InputError) {
        local.end()
        try exchangeReports(isLast: true)
    }

    private func report(of worker: RankWorker, hasModel: Bool, isLast: Bool) -> RankReport {
        RankReport(
            worker, traffic: local.traffic(of: worker.rank),
            activity: fabric.activities[worker.rank - fabric.localRanks.lowerBound], hasModel: hasModel, isLast: isLast)
    }

    private func exchangeReports(isLast: Bool) throws(InputError) {
        var message = ControlMessage()
        if !group.isLeader { addReport(to: &message, isLast: isLast) }
        for (process, var message) in try group.gather(message).enumerated().dropFirst() {
            try takeReport(of: process, from: &message, isLast: isLast)
        }
    }

    /// `takeReport` reads the same fields in the same order. `isLast` marks the report after the ranks have ended.
    private func addReport(to message: inout ControlMessage, isLast: Bool) {
        message.add(local.schedule?.reachedSeconds ?? 0)
        message.add(local.stop.isRequested)
        message.add(polling[group.process])
        // The windows need not be sent before the first step, because all processes still have the same ones.
        let isMidRun = !isLast && hasBegun
        if isMidRun { fabric.addWindows(to: &message) }
        message.add(plan.ownWork)
        plan.counting?.addFindings(to: &message)
        let hostState = isMidRun ? plan.run.capabilities.host?.exportState() : nil
        message.add(all: hostState ?? [])
        let localWorkers = workers[fabric.localRanks]
        for worker in localWorkers {
            let isEvaluated = plan.modelSource == (worker.isServer ? ActiveServerSource.self : WorkerMeanSource.self)
            report(of: worker, hasModel: !isLast && isEvaluated, isLast: isLast).add(to: &message)
            worker.addCounts(to: &message, isLast: isLast)
        }
        if isLast { message.add(all: localWorkers.residuals) }
    }

    private func takeReport(of process: Int, from message: inout ControlMessage, isLast: Bool) throws(InputError) {
        let seconds = message.take(Double.self)
        let ranks = layout.ranks(of: process, among: plan.rankCount)
        local.schedule?.note(reached: seconds, modelled: seconds)
        if message.take(Bool.self) { local.stop.request() }
        polling[process] = message.take()
        if !isLast && hasBegun { fabric.takeWindows(of: ranks, from: &message) }
        plan.workElsewhere.withLock { $0[process] = message.take(RankPlan.Work.self) }
        try plan.counting?.takeFindings(from: &message)
        let hostState = message.takeAll(UInt8.self)
        if !hostState.isEmpty { plan.run.capabilities.host?.importState(hostState) }
        for worker in workers[ranks] {
            let report = RankReport(from: &message)
            reports[worker.rank] = report
            if worker.isServer { _ = unsafe worker.x.floats.update(fromContentsOf: report.model) }
            worker.takeCounts(from: &message, isLast: isLast)
        }
        guard isLast else { return }
        // The residuals are summed over the process's ranks, and its first rank keeps that sum.
        let residuals = message.takeAll(Double.self)
        if !ranks.isEmpty { workers[ranks.lowerBound].reported.residuals = residuals }
    }
}

extension StopRequest: SharedStop {}

extension ControlMessage {
    /// Encodes the training metrics of one process.
    fileprivate init(_ train: Evaluation?, gradient: [Double]) {
        self.init(train?.loss)
        add(train?.accuracy)
        add(train?.sampledRows)
        add(all: gradient)
    }

    /// The weighted mean of the training metrics of all processes. AUC and R2 cannot be averaged, so they are omitted.
    fileprivate static func mean(of parts: [ControlMessage], weights: [Double]) -> (
        train: Evaluation?, gradient: [Double]
    ) {
        var train: Evaluation?
        var gradient: [Double] = []
        for (var part, weight) in zip(parts, weights) where weight > 0 {
            let loss: Double? = part.take()
            let accuracy: Double? = part.take()
            let sampled: Int? = part.take()
            if let loss {
                var sum = train ?? Evaluation(loss: 0)
                sum.loss += weight * loss
                sum.accuracy = accuracy.map { (sum.accuracy ?? 0) + weight * $0 }
                sum.sampledRows = sampled.map { (sum.sampledRows ?? 0) + $0 }
                train = sum
            }
            let partGradient = part.takeAll(Double.self)
            gradient =
                gradient.isEmpty
                ? partGradient.map { weight * $0 } : zip(gradient, partGradient).map { $0 + weight * $1 }
        }
        return (train, gradient)
    }
}
