// Runs algorithms whose workers exchange messages, one segment at a time. The coordinator's thread; the ranks run the loops.

internal import Collectives
internal import Compression
internal import Datasets
internal import Measurement
internal import Messaging
internal import Objectives
internal import Platform
internal import SwitchModel
internal import Synchronization

/// The runner of algorithms whose workers exchange messages. A segment is the part of the run between two possible evaluations.
class FabricRunner: Runner {
    let algorithm: any MessageAlgorithm
    /// Computed once, because describing a compressed exchange creates a codec.
    let exchange: ExchangeShape
    let plan: RunPlan
    let stepSize: StepSize
    /// The number of ranks: usually N, plus any servers.
    let rankCount: Int
    /// The threads of the ranks; nil under the virtual clock, where one thread runs all ranks.
    private(set) var ranks: WorkerTeam?
    let evaluators: WorkerTeam
    let workers: [RankWorker]
    /// The rows of each worker, if `--partition` assigns them.
    let partitions: RowPartitions?
    /// One for each thread that measures how much the partitions differ.
    let partitionGradients: [any MinibatchGradients]
    /// Steps per epoch: iterations or, if the parameters are in a window, updates of that window.
    let stepsPerEpoch: Int
    let stop: StopRequest
    private let evaluator: any ProblemEvaluator
    /// x_0.
    private(set) var start: [Float] = []
    private(set) var kept: [Float] = []
    /// The gradient of the latest evaluation that asked for one.
    var gradient: [Double] = []
    let fabric: Fabric
    /// The chunks of the model and the vectors of their windows, if the model is in windows.
    private let windows: [(chunk: ModelChunk, vector: Vector)]
    /// The workers' models, if each is in a window of its own.
    private var replicas: [Vector] = []
    /// What is known about the order of each window's updates.
    let orders: [UpdateOrder]
    var overTime = StalenessOverTime()
    /// The number of steps at the end of each segment so far.
    private var evaluations: [UInt64] = []
    private var run: FabricRun<Void>?
    private var hasEndedWallWaits = false
    private(set) var schedule: RankSchedule?
    /// The workers' own models, all after the same step, if their mean is evaluated.
    private(set) var models: [[Float]] = []
    /// Those of `models` whose workers take part in the run at that step, and their mean.
    private var presentModels: [[Float]] = []
    private var mean: ModelMean?
    /// The seconds of one minibatch on a modelled clock, and whether they were measured here.
    private(set) var compute: (seconds: Double?, wasMeasured: Bool)

    init(
        _ algorithm: any MessageAlgorithm, _ plan: RunPlan, _ stepSize: StepSize, ranks: WorkerTeam?,
        evaluators: WorkerTeam, stop: StopRequest
    ) throws(InputError) {
        let options = plan.options
        exchange = algorithm.exchange
        try options.clock.checkWait(exchange, workers: plan.workers, ranks: algorithm.ranks(workers: plan.workers))
        self.algorithm = algorithm
        self.plan = plan
        self.stepSize = stepSize
        self.evaluators = evaluators
        self.stop = stop
        let count = algorithm.ranks(workers: plan.workers)
        rankCount = count
        self.ranks = options.clock.kind.isVirtual ? nil : ranks
        let processes = options.clock.processes
        let places = options.clock.kind.isVirtual ? nil : (ranks ?? (processes == nil ? evaluators : nil))?.placement
        let placement = places?.workers.count == processes?.ranks(among: count).count ?? count ? places : nil
        try Self.countLater(algorithm, exchange, plan, evaluators: evaluators.count)
        // Create the fabric before allocating the workers: with very many ranks, the kernel refuses the stacks.
        fabric = try Fabric(
            count: rankCount, clock: options.clock.kind, straggler: options.clock.straggler,
            placement: placement, keptEvents: options.keptEvents, processes: processes,
            passiveRanks: options.algorithm.facts.evaluates == .window ? max(0, count - plan.workers) : 0)
        partitions = try plan.partitions()
        evaluator = try Self.makeEvaluator(
            plan, team: evaluators, withGradient: partitions != nil || options.gradientNorm != .never)
        workers = try Self.makeWorkers(algorithm, plan, partitions, ranks: rankCount, placement: placement)
        if exchange.weighsModels, let weights = ModelWeights(plan, partitions) {
            for worker in workers { worker.modelWeights = weights }
        }
        partitionGradients = try Self.partitionGradients(plan, partitions, evaluators: evaluators.count)
        stepsPerEpoch = Self.stepsPerEpoch(algorithm, plan)
        var windows: [(ModelChunk, Vector)] = []
        if options.algorithm.facts.evaluates == .window {
            let chunks = workers[0].chunks
            for (index, chunk) in chunks.enumerated() {
                // Workers visit the windows in this order, and an update counts when it reaches the last one.
                let vector = try fabric.openWindow(
                    .parameters(chunk: index), on: workers[0].owner(of: chunk), count: chunk.range.count,
                    serverState: index == 0 ? algorithm.serverStateCount : 0, isCounted: index == chunks.count - 1,
                    lastVersion: UInt64(options.epochs.multiplied(by: stepsPerEpoch)),
                    isFair: (algorithm as? any GradientServerAlgorithm)?.layout.hasFairLock ?? true)
                // All workers read and write this window equally often.
                vector.place(onNodes: placement?.replicaNodes ?? [])
                windows.append((chunk, vector))
            }
        }
        self.windows = windows
        if options.algorithm.facts.evaluates == .windows {
            for worker in workers {
                replicas.append(
                    try fabric.openWindow(
                        .parameters, on: worker.rank, count: plan.problem.parameterCount, isCounted: false))
            }
        }
        for window in algorithm.ownWindows {
            try fabric.openWindow(window.name, on: window.owner, count: window.count, isCounted: false)
        }
        orders =
            workers[0].observers[0].trace == nil ? [] : windows.map { _ in UpdateOrder(workers: plan.workers) }
        compute =
            options.clock.straggler.isTrace
            ? (1, false) : (options.clock.computeSeconds, options.clock.computeWasMeasured)
    }

    func fill() throws(InputError) {
        if ranks == nil && !plan.options.clock.kind.isVirtual && plan.options.clock.processes == nil {
            // The ranks keep their threads during pauses, when other threads evaluate on the same cores.
            ranks = try WorkerTeam(placement: evaluators.placement)
        }
        start = try plan.startParameters()
        for x in workers.map(\.x) + replicas { x.begin(at: start) }
        if let spread = try StartSpread(plan) {
            // Each model depends on all others, including those of other processes.
            let all = try workers.map { worker throws(InputError) in
                fabric.localRanks.contains(worker.rank) ? worker.x : try Vector(count: start.count)
            }
            spread.scatter(all, around: start)
        }
        for (chunk, vector) in windows { vector.begin(at: start, from: chunk.range.lowerBound) }
        try collect()
        gatherModels(atEndOf: nil)
    }

    static func stepsPerEpoch(_ algorithm: any MessageAlgorithm, _ plan: RunPlan) -> Int {
        max(1, Int((Double(plan.rowCount) / rowsPerStep(algorithm, plan)).rounded()))
    }

    /// The number of rows whose gradients go into one step.
    private static func rowsPerStep(_ algorithm: any MessageAlgorithm, _ plan: RunPlan) -> Double {
        let countsUpdates = plan.options.algorithm.facts.evaluates.countsUpdates
        let gradients = countsUpdates ? algorithm.gradientsPerUpdate : plan.workers
        return Double(gradients) * Double(plan.options.batchSize)
    }

    // MARK: Segments

    func segmentsPerEpoch(evaluations: Int) -> Int { min(evaluations, stepsPerEpoch) }

    func train(
        segment: Int, of count: Int, _ state: inout TrainingState, _ progress: (TrainingProgress) -> Void
    ) throws -> SegmentEnd {
        let ranks = try begun(segments: count).schedule
        // On the native and the wall clock, workers make updates until all ranks have paused. The end of this segment
        // may have been passed in an earlier one.
        let last = ranks.segmentCount - 1
        if segment < last && ranks.end(ofSegment: segment) <= state.updates {
            evaluations.append(state.updates)
            return .goesOn
        }
        if !ranks.standsStill(atEndOf: segment) { return .goesOn }
        let begin = state.seconds
        let start = monotonicNanoseconds()
        let isVirtual = plan.options.clock.kind.isVirtual
        func show() {
            note(ranks.done.value.load(ordering: .relaxed), in: &state)
            if !isVirtual { state.seconds = begin + Double(monotonicNanoseconds() - start) / 1e9 }
            if stop.isRequested { endWallWaits() }
            progress(state.progress)
        }
        func proceed(_ order: Advance) throws -> Standstill {
            let standstill = try advance(order, whileWaiting: show)
            try collect()
            return standstill
        }
        var standstill = try proceed(Advance(segmentsPerEpoch: count, evaluated: segment))
        var seconds: Double?
        // If all updates have been made, or those in flight will be discarded, the run only has to end.
        while standstill == .paused, hasEndedWallWaits || segment < last && steps >= ranks.end(ofSegment: last) {
            seconds = seconds ?? ranks.reachedSeconds
            // Workers with models of their own would otherwise make more updates.
            let closes = plan.options.algorithm.facts.evaluates.countsUpdates
            standstill = try proceed(Advance(segmentsPerEpoch: count, evaluated: last, closesWindows: closes))
        }
        state.seconds = seconds ?? ranks.reachedSeconds
        note(steps, in: &state)
        evaluations.append(state.updates)
        noteStaleness(updates: state.updates)
        gatherModels(atEndOf: standstill == .paused ? segment : nil)
        if standstill == .overflowed || workers.contains(where: \.sawNonFinite) { return .notFinite }
        return standstill == .ended ? .over : .goesOn
    }

    /// How the ranks are to continue.
    struct Advance {
        let segmentsPerEpoch: Int
        /// The number of segments at whose ends the run need not pause any more.
        let evaluated: Int
        var closesWindows = false
    }

    enum Standstill {
        case paused, ended
        /// A sum or a residual overflowed during an exchange. All ranks have ended.
        case overflowed
    }

    /// Lets the ranks run until they pause or end.
    func advance(_ order: Advance, whileWaiting: () -> Void) throws -> Standstill {
        let (run, schedule) = try begun(segments: order.segmentsPerEpoch)
        if order.closesWindows { fabric.closeWindows() }
        schedule.note(evaluated: order.evaluated)
        do {
            return try run.advance(whileWaiting: whileWaiting) ? .paused : .ended
        } catch CodecError.notFinite, CodecError.tooLarge {
            return .overflowed
        }
    }

    /// Brings `workers` and the windows up to date while the ranks stand still. Within one process they always are.
    func collect() throws(InputError) {}

    /// Ends ranks that have paused.
    func cancel() { run?.cancel() }

    /// A worker's own model: at the end of `segment` or, if that is nil, as it is now.
    func model(of worker: RankWorker, atEndOf segment: Int?) -> [Float] {
        segment.map { worker.pauses.takeModel(atEndOf: $0) } ?? worker.x.elements
    }

    /// Cuts all waits for the wall clock short, so that the ranks reach their next step, where they agree to end. What
    /// is in flight is discarded.
    private func endWallWaits() {
        guard case .wall = plan.options.clock.kind, !hasEndedWallWaits else { return }
        hasEndedWallWaits = true
        if plan.options.algorithm.facts.evaluates.countsUpdates { fabric.closeWindows() }
        fabric.endWallWaits()
    }

    /// Collects the models of the workers and computes their mean: at the end of `segment` or, if that is nil, as they are now.
    private func gatherModels(atEndOf segment: Int?) {
        guard plan.options.algorithm.facts.evaluates.isMean, plan.options.clock.evaluatesHere else { return }
        models =
            if replicas.isEmpty {
                workers.filter { !$0.isServer }.map { model(of: $0, atEndOf: segment) }
            } else { replicas.map(\.elements) }
        let absences = workers.filter { !$0.isServer }.map { $0.pauses.takeAbsence(atEndOf: segment) }
        let present = replicas.isEmpty ? Absence.participants(absences, after: steps) : Array(models.indices)
        presentModels = present.map { models[$0] }
        let weights = workers[0].modelWeights.map { weights in present.map { weights.values[$0] } }
        mean = ModelMean(of: presentModels, weights: weights, team: evaluators)
    }

    /// The number of steps of the model.
    private var steps: UInt64 {
        switch plan.options.algorithm.facts.evaluates {
        case .rank0: workers[0].ended
        case .mean: workers.reduce(.max) { $1.isServer ? $0 : min($0, $1.ended) }
        case .window: version(ofChunk: windows.count - 1)
        case .windows: fabric.updates
        }
    }

    /// The number of updates of a window.
    func version(ofChunk index: Int) -> UInt64 {
        fabric.state(of: .parameters(chunk: index), on: workers[0].owner(of: windows[index].chunk)).version
    }

    private func note(_ steps: UInt64, in state: inout TrainingState) {
        state.updates = steps
        state.epochs = Double(steps) * Self.rowsPerStep(algorithm, plan) / Double(plan.rowCount)
    }

    /// The fabric's run and its schedule, which the first segment creates.
    private func begun(segments: Int) throws -> (run: FabricRun<Void>, schedule: RankSchedule) {
        if let run, let schedule { return (run, schedule) }
        if plan.options.clock.kind.isModel && compute.seconds == nil {
            compute = (try measuredComputeSeconds(), true)
            var clock = plan.options.clock
            clock.computeSeconds = compute.seconds
            try clock.checkWait(exchange, workers: plan.workers, ranks: rankCount)
        }
        let schedule = RankSchedule(
            stepsPerEpoch: stepsPerEpoch, segments: segments, stepSize: stepSize, computeSeconds: compute.seconds,
            stopLatency: algorithm.stopLatency, serverEnds: algorithm.serverEnds, workers: plan.workers,
            options: plan.options,
            evaluates: plan.options.algorithm.facts.evaluates, stop: stop,
            ownStepsPerEpoch: algorithm.countsOwnSteps
                ? max(1, stepsPerEpoch * algorithm.gradientsPerUpdate / plan.workers) : nil)
        if plan.options.clock.processes != nil, let algorithm = algorithm as? any GradientServerAlgorithm {
            for (index, window) in windows.enumerated() {
                let owner = workers[0].owner(of: window.chunk)
                guard fabric.localRanks.contains(owner) else { continue }
                try fabric.setRule(ServerRule(algorithm, schedule), of: .parameters(chunk: index), on: owner)
            }
        }
        let run = try FabricRun(fabric, on: ranks) { [algorithm, workers] communicator in
            let worker = workers[communicator.rank]
            let begin = try communicator.beginTogether()
            // A passive server runs no program.
            if worker.isServer && schedule.evaluates == .window { return }
            worker.begin(schedule, over: communicator, at: begin)
            do {
                try algorithm.run(worker, over: communicator)
            } catch FabricError.windowClosed {
                // The other workers have made the last updates of the run meanwhile.
            } catch FabricError.cancelled {
                // What happens after the last instant of the run is discarded.
                throw FabricError.cancelled
            } catch {
                worker.end()
                throw error
            }
            worker.end()
        }
        self.run = run
        self.schedule = schedule
        return (run, schedule)
    }

    /// The median time of one minibatch, computed by one worker alone on the first evaluation thread.
    private func measuredComputeSeconds() throws(InputError) -> Double {
        let sampler = try Self.sampler(plan, partitions, worker: 0)
        let times = Locked<[Double]>([])
        evaluators.run { [workers] rank in
            guard rank == 0 else { return }
            for _ in 0..<11 {
                let start = monotonicNanoseconds()
                _ = workers[0].minibatches.nextGradient(of: sampler, at: workers[0].x, into: workers[0].gradient)
                let end = monotonicNanoseconds()
                times.withLock { $0.append(Double(end - start) / 1e9) }
            }
        }
        // The first two find cold caches.
        return times.withLock { $0.dropFirst(2).sorted()[4] }
    }

    // MARK: The model

    /// The current parameters of the run's model.
    private var parameters: [Float] {
        switch plan.options.algorithm.facts.evaluates {
        case .rank0: return workers[0].x.elements
        case .window: return windows.flatMap { $0.vector.elements }
        case .mean, .windows: return mean?.values.map(Float.init) ?? []
        }
    }

    func keep() { kept = parameters }

    var hasChanged: Bool { parameters != start }
    var isFinite: Bool { parameters.allSatisfy(\.isFinite) }

    func figures(_ wanted: EvaluationFigures, ofKept: Bool) throws(InputError) -> ModelFigures {
        let found = try evaluate(ofKept ? kept : parameters, wanted)
        return ModelFigures(
            train: found.train, test: found.test, penalty: found.penalty,
            gradientNormSquared: wanted.contains(.gradient) ? gradient.reduce(0) { $0 + $1 * $1 } : nil,
            consensusDistance: ofKept ? nil : mean?.consensusDistance(of: presentModels, team: evaluators),
            bytesSent: ofKept ? nil : traffic.bytes)
    }

    typealias RowsEvaluation = (train: Evaluation?, test: Evaluation?, penalty: Double)

    func evaluate(_ x: [Float], _ wanted: EvaluationFigures) throws(InputError) -> RowsEvaluation {
        if wanted.contains(.gradient), gradient.isEmpty { gradient = [Double](repeating: 0, count: start.count) }
        return try evaluator.evaluate(x.span, wanted, gradient: &gradient)
    }

    /// f'(x), over all training rows.
    func gradient(at x: [Float]) throws(InputError) -> [Double] {
        _ = try evaluate(x, .gradient)
        return gradient
    }

    /// The losses of the workers' own models, which show how much the models differ.
    ///
    /// If no evaluations were requested, this evaluates only as many models as a tenth of the training time allows: see
    /// `EvaluationBudget`. After a signal it evaluates none, because the user waits for the end.
    private func workerLosses(_ status: RunStatus) throws(InputError) -> RunRecord.WorkerLosses? {
        let models = presentModels
        guard plan.options.algorithm.facts.evaluates.isMean, models.count > 1, status != .diverged,
            status != .interrupted
        else { return nil }
        let rows = plan.problem.summary.test?.rows
        let affordable = plan.options.epochs.multiplied(by: plan.problem.rowCount) / 5 / (rows ?? plan.problem.rowCount)
        let count = min(models.count, plan.options.limitsEvaluation ? max(2, affordable) : 64)
        var figures: EvaluationFigures = rows == nil ? .training : .heldOut
        if plan.options.samplesTrainingRows { figures.insert(.sample) }
        var losses: [Double] = []
        for k in 0..<count {
            // Includes the first and the last worker, which differ most if the rows are sorted.
            let model = models[k * (models.count - 1) / (count - 1)]
            let found = try evaluate(model, figures)
            losses.append((rows == nil ? found.train : found.test)?.loss ?? .nan)
        }
        return RunRecord.WorkerLosses(losses)
    }

    // MARK: The end

    func finish(_ state: TrainingState, _ status: RunStatus) throws -> RunnerResult {
        cancel()
        var result = result(state)
        let evaluation = monotonicNanoseconds()
        (result.partition, result.workerLosses) = (try partitionFigures(), try workerLosses(status))
        result.evaluationSeconds = Double(monotonicNanoseconds() - evaluation) / 1e9
        if let ranks { result.placement.cpus = ranks.pinnedCPUs() }
        if let ranks, !plan.options.clock.sendsMessages { result.places = ranks.placement.workers }
        result.figures = algorithm.figures(of: workers)
        if plan.options.keepsUpdateLog {
            // Exclude gradients that were collected for an unfinished update.
            result.updateLog = workers.flatMap { $0.log.dropLast(Int($0.recorder.collected(at: state.updates))) }
        }
        result.order = try recordedOrder()
        result.computeTrace = workers.filter { !$0.isServer }.map(\.minibatches.seconds)
        result.timeline = fabric.timeline
        return result
    }

    func checkpoint(_ state: TrainingState) -> RunnerResult? { plan.options.clock.processes.map { _ in result(state) } }
    func follow() throws {}

    /// The part of the result that is known in every pause.
    func result(_ state: TrainingState) -> RunnerResult {
        let options = plan.options
        let isVirtual = options.clock.kind.isVirtual
        let figures = exchangeFigures(of: state)
        // If virtual time uses measured durations, the seed does not determine it.
        let wasMeasured = compute.wasMeasured || figures.codecTime == CodecTime.measured.description
        return RunnerResult(
            parameters: kept,
            placement: ((ranks ?? evaluators).placement.policy.description, Array(repeating: nil, count: rankCount)),
            workers: plan.workers, batchSize: options.batchSize,
            samples: UInt64(Double(state.updates) * Self.rowsPerStep(algorithm, plan))
                - workers.reduce(0) { $0 + $1.stoppedSteps } * UInt64(options.batchSize),
            variesBy: !options.algorithm.facts.isRacing || plan.workers == 1 || isVirtual && !wasMeasured
                ? nil : isVirtual ? .measuredTime : .threads,
            hasExactTime: isVirtual && !wasMeasured, staleness: staleness(updates: state.updates), exchange: figures,
            updateLog: [])
    }

    /// The order of updates, if the run was asked to record it.
    private func recordedOrder() throws(InputError) -> RecordedOrder? {
        guard plan.options.recordsOrder, let algorithm = algorithm as? any GradientServerAlgorithm else { return nil }
        return try RecordedOrder(workers.flatMap(\.log), algorithm, plan, stepSize, evaluations: evaluations)
    }

    func traffic(of rank: Int) -> Communicator.AllTraffic? { run?.traffic(of: rank) }

    func coding(of worker: RankWorker) -> CodingTotals? { worker.coded.map(CodingTotals.init) }

    /// What all ranks have sent.
    var traffic: (bytes: Int, messages: Int) {
        (0..<rankCount).reduce((0, 0)) { sum, rank in
            guard let own = traffic(of: rank) else { return sum }
            // In shared memory workers access a window in place, so nothing is sent.
            let all = [own.sent] + (plan.options.clock.sendsMessages ? [own.pushed, own.pulled] : [])
            return (sum.0 + all.reduce(0) { $0 + $1.bytes }, sum.1 + all.reduce(0) { $0 + $1.messages })
        }
    }
}
