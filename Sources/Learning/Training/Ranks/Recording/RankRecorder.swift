// Makes the result of a run whose workers exchange messages. Runs on the coordinator's thread while the ranks pause.

internal import Losses
internal import Measurement
internal import Platform

/// Collects what the ranks have recorded, segment by segment.
final class RankRecorder {
    let exchange: ExchangeTally
    private let group: any RankGroup
    private let staleness: StalenessTally
    private let partitions: PartitionSpread?
    private let logFile: UpdateLogFile?
    /// The number of steps at the end of each segment so far.
    private var segmentEnds: [UInt64] = []

    init(_ group: any RankGroup) throws(InputError) {
        self.group = group
        exchange = ExchangeTally(group: group)
        staleness = StalenessTally(group.local)
        let plan = group.local.plan
        logFile = plan.recording.logPath.map { UpdateLogFile(path: $0, hasChunks: plan.chunks.count > 1) }
        partitions = try PartitionSpread(group.local)
    }

    /// Call this at the end of each segment. `hasSteps` is false if the workers had already passed its end during an
    /// earlier segment.
    func endSegment(updates: UInt64, hasSteps: Bool) {
        segmentEnds.append(updates)
        if hasSteps { staleness.note(updates: updates) }
        // Later versions wait: their update may lack some gradients, or some parts of the model.
        writeUpdateLog { _, unwritten in unwritten.prefix { $0.write < updates }.count }
    }

    /// Moves the first `count` of the unwritten updates of each worker and window to the log file.
    private func writeUpdateLog(count: (RankWorker, _ unwritten: [UpdateLogFile.Versions]) -> Int) {
        guard let logFile else { return }
        let parts = group.local.workers.flatMap { worker in
            worker.observers.enumerated().map {
                (rank: worker.rank, chunk: $0, of: $1, count: count(worker, $1.unwritten))
            }
        }
        logFile.append(
            parts.map { UpdateLogFile.Updates(worker: $0.rank, chunk: $0.chunk, $0.of.unwritten.prefix($0.count)) })
        for part in parts { part.of.unwritten.removeFirst(part.count) }
    }

    /// The part of the result that is known in every pause. `kept` is the model that the run returns, and `own` has the
    /// workers' own models, if they have any.
    func result(_ state: TrainingState, kept: [Float], own: OwnModels?) -> RunnerResult {
        let ranks = group.local
        let plan = group.local.plan
        let exchangeRecord = exchange.record(of: state, models: own?.all ?? [])
        let batchSize = plan.run.options.batchSize
        let (variesBy, hasExactTime) = plan.variation(exchangeRecord)
        let policy = (ranks.threads ?? ranks.evaluators).placement.rule
        return RunnerResult(
            parameters: kept, placement: (policy.description, Array(repeating: nil, count: plan.rankCount)),
            workers: plan.run.workers, batchSize: batchSize,
            samples: exchange.samples(in: state.updates), variesBy: variesBy,
            hasExactTime: hasExactTime, staleness: staleness.summary(updates: state.updates, isMean: own != nil),
            exchange: exchangeRecord, updateLog: [])
    }

    /// The whole result, after the ranks have ended.
    func finalResult(
        _ state: TrainingState, _ status: RunStatus, start: [Float], kept: [Float], own: OwnModels?
    ) throws(InputError) -> RunnerResult {
        let workers = group.local.workers
        let plan = group.local.plan
        var result = result(state, kept: kept, own: own)
        result.figures = plan.algorithm.figures(of: workers)
        if let figure = staleness.unstampedUpdates { result.figures.append(figure) }
        let evaluationStart = monotonicNanoseconds()
        let bytesPerIteration = state.updates == 0 ? 0 : Double(exchange.traffic.bytes) / Double(state.updates)
        result.figures += CodecHarm(group).figures(bytesPerIteration: bytesPerIteration)
        let hasEndedNormally = status != .diverged && status != .interrupted
        if hasEndedNormally, let passes = ModelPasses(plan, workers).figure {
            result.figures.append(passes)
        }
        if plan.exchange.sendsRowFactors {
            let text: FigureText = "messages are lists of (row, factor): a row's gradient is the row times its factor"
            result.figures.append(AlgorithmFigure("sendsRowFactors", true, in: .exchange, text: text))
        } else if plan.exchange.sendsLists {
            let text: FigureText =
                plan.exchange.sharesModel
                ? "the workers share one model, and send lists of nonzeros to the owners of its cache lines"
                : "messages are lists of nonzeros"
            result.figures.append(AlgorithmFigure("sendsLists", true, in: .exchange, text: text))
        }
        try partitions?.add(to: &result, start: start, in: group)
        // Skip these evaluations if the run diverged, or after a signal, when the user wants it to end quickly.
        if hasEndedNormally { result.workerLosses = try losses(of: own?.present ?? []) }
        result.evaluationSeconds = Double(monotonicNanoseconds() - evaluationStart) / 1e9
        // Both logs exclude gradients that were collected for an unfinished update.
        writeUpdateLog { worker, unwritten in
            max(0, unwritten.count - Int(worker.recorder.collected(at: state.updates)))
        }
        result.updateLogFile = logFile
        if plan.recording.returnsLog {
            result.updateLog = workers.flatMap { $0.log.dropLast(Int($0.recorder.collected(at: state.updates))) }
        }
        if plan.recording.returnsOrder, let server = plan.gradientServer {
            result.order = try RecordedOrder(
                workers.flatMap(\.log), server, plan.run, plan.stepSize, evaluations: segmentEnds)
        }
        return result
    }

    /// The losses of some of the workers' own models, which show how much the models differ.
    private func losses(of models: [[Float]]) throws(InputError) -> RunRecord.WorkerLosses? {
        guard models.count > 1 else { return nil }
        let (mostModels, wanted) = group.local.plan.ownModelEvaluations
        let count = min(models.count, mostModels)
        let losses = try (0..<count).map { k throws(InputError) in
            // Pick evenly spaced workers, including the first and the last, whose models differ most on sorted rows.
            let evaluation = try group.evaluate(models[k * (models.count - 1) / (count - 1)], wanted)
            return (evaluation.test ?? evaluation.train)?.loss ?? .nan
        }
        return RunRecord.WorkerLosses(losses)
    }
}
