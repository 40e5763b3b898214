// Adds up what the ranks of a run have exchanged. Runs on the coordinator's thread while the ranks are paused.

internal import Measurement
internal import Messaging

/// The messages, bytes and faults of all ranks.
struct ExchangeTally {
    let group: any RankGroup
    private var plan: RankPlan { group.local.plan }
    private var workers: [RankWorker] { group.local.workers }

    /// Creates the record of the run's exchanges. `models` are the workers' own models, if they have any.
    func record(of state: TrainingState, models: [[Float]]) -> RunRecord.Exchange {
        let coded = workers.compactMap(group.coding)
        var exchange = plan.exchangeRecord(
            steps: Int(state.updates), compute: group.local.compute, coding: coded,
            modelledSeconds: group.local.schedule?.modelledSeconds, worker: workers[0])
        exchange.note = plan.algorithm.warning(about: models) ?? plan.exchange.note
        exchange.meanExchange = plan.meanExchange(
            haveDiffered: state.points.contains { ($0.consensusDistance ?? 0) > 0 })
        let unconvergedSteps = workers.reduce(0) { $0 + $1.unconvergedSteps }
        if unconvergedSteps > 0 {
            let warning = "the aggregate had not converged in \(unconvergedSteps) of \(state.updates) steps"
            exchange.note = exchange.note.map { "\($0); \(warning)" } ?? warning
        }
        guard state.updates > 0 else { return exchange }
        let iterations = Double(state.updates)
        exchange.secondsPerIteration = state.seconds / iterations
        let dropped = dropped(in: state.updates)
        if plan.exchange.mayDrop || (plan.counting != nil && dropped > 0) {
            // A `CountingAlgorithm` counts the rows that have reached the model. For others, the updates imply them.
            let used =
                plan.counting == nil
                ? usedGradients(in: state.updates) : Double(plan.work.visited / plan.run.options.batchSize)
            exchange.droppedGradients = dropped
            exchange.droppedShare = Double(dropped) / (Double(dropped) + used)
        }
        exchange.faults = faultFigures
        let traffic = traffic
        exchange.bytesPerIteration = Double(traffic.bytes) / iterations
        exchange.messagesPerIteration = Double(traffic.messages) / iterations
        let uncompressedBytes = coded.reduce(0) { $0 + $1.uncompressedBytes }
        let encodedBytes = coded.reduce(0) { $0 + $1.encodedBytes }
        if encodedBytes > 0 {
            // Messages that bypass the codec, such as downloads of the model, have the ratio 1.
            let codedBytes = Double(coded.reduce(0) { $0 + $1.sentBytes })
            let codedShare = traffic.bytes > 0 ? min(1, codedBytes / Double(traffic.bytes)) : 1
            let ratioOfCodec = Double(uncompressedBytes) / Double(encodedBytes)
            exchange.compressionRatio = codedShare * ratioOfCodec + (1 - codedShare)
            let slowestCodecSeconds = coded.filter { $0.codedFloats > 0 }.map(\.codecSeconds).max()
            exchange.codecSecondsPerIteration = slowestCodecSeconds.map { $0 / iterations }
        }
        return exchange
    }

    /// The rows whose gradients have gone into the first `updates` updates. For a `CountingAlgorithm`, these are the
    /// rows of all gradients that it began and did not drop.
    func samples(in updates: UInt64) -> UInt64 {
        if plan.counting != nil { return UInt64(plan.work.begun) }
        if plan.federation != nil { return UInt64(plan.work.visited) }
        return UInt64(usedGradients(in: updates) * Double(plan.run.options.batchSize))
    }

    /// The gradients that went into no update, including those that were collected for an unfinished one.
    private func dropped(in updates: UInt64) -> UInt64 {
        workers.reduce(0) { $0 + $1.recorder.dropped + $1.recorder.collected(at: updates) }
    }

    /// The gradients that the first `updates` steps have averaged.
    private func usedGradients(in updates: UInt64) -> Double {
        // A synchronous step lacks the gradients that it drops. An update of a window waits for others instead.
        let missing = workers.reduce(0) { $0 + $1.stoppedSteps } + (plan.steps.areUpdates ? 0 : dropped(in: updates))
        let mostPerStep = plan.algorithm.gradientsTaken ?? plan.steps.gradients
        let arrived = Double(updates) * Double(plan.steps.gradients) - Double(missing)
        return max(0, min(arrived, Double(updates) * Double(mostPerStep)))
    }

    /// The effects of the injected faults; nil if the run injects none.
    private var faultFigures: RunRecord.Faults? {
        let options = plan.run.options
        if options.faults.isNone { return nil }
        let all = workers.compactMap { group.traffic(of: $0.rank) }
        return RunRecord.Faults(
            name: options.faults.description,
            messages: all.reduce(0) { $0 + $1.received.messages + $1.pushed.messages },
            lost: all.reduce(0) { $0 + $1.lost }, missing: all.reduce(0) { $0 + $1.missing },
            stoppedSteps: workers.reduce(0) { $0 + $1.stoppedSteps }, effect: options.algorithm.facts.underFaults)
    }

    /// The total bytes and messages that all ranks have sent.
    var traffic: (bytes: Int, messages: Int) {
        var total = (bytes: 0, messages: 0)
        for rank in 0..<plan.rankCount {
            guard let traffic = group.traffic(of: rank) else { continue }
            // In shared memory workers access a window in place, so nothing is sent.
            let transfers = [traffic.sent] + (plan.clock.sendsWindows ? [traffic.pushed, traffic.pulled] : [])
            total.bytes += transfers.reduce(0) { $0 + $1.bytes }
            total.messages += transfers.reduce(0) { $0 + $1.messages }
        }
        return total
    }
}
