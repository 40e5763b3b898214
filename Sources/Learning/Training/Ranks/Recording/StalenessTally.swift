// Summarises the staleness of the gradients in a run whose workers exchange messages. Runs on the coordinator's thread,
// in pauses and after the run.

internal import Measurement
internal import Messaging
internal import Platform
internal import SwitchModel

/// Adds up what the workers have recorded about their staleness.
final class StalenessTally {
    private let ranks: LocalRanks
    private let computing: [RankWorker]
    private let recording: RankRecording
    /// The reconstructed order of the updates of each window.
    private let orders: [UpdateOrder]
    private var overTime = StalenessOverTime()

    init(_ ranks: LocalRanks) {
        self.ranks = ranks
        computing = ranks.computing
        recording = ranks.plan.recording
        let hasOrders = recording.traceCapacity > 0 && ranks.plan.run.workers <= UpdateOrder.mostWorkers
        let windows = hasOrders ? ranks.plan.chunks : []
        orders = windows.map { _ in UpdateOrder(workers: ranks.plan.run.workers) }
    }

    /// Adds the updates of a segment to `orders` and to the staleness over time.
    func note(updates: UInt64) {
        if let order = ranks.plan.run.options.attached.appliedOrder, recording.traceCapacity > 0 { append(to: order) }
        for (index, order) in orders.enumerated() {
            order.merge(computing.compactMap { $0.observers[index].trace }, end: ranks.version(ofChunk: index))
        }
        if recording.isOn && recording.unused == nil {
            overTime.note(updates: updates, computing.flatMap { $0.observers.map(\.staleness) })
        }
    }

    /// Appends the segment's updates, in the order in which they reached the first window.
    private func append(to order: AppliedOrder) {
        let traces = computing.compactMap { $0.observers[0].trace }
        let end = ranks.version(ofChunk: 0)
        order.append(traces, end: end, withStaleness: ranks.plan.gradientServer?.delayed.isConstant == false)
        order.droppedMinibatches = computing.map { $0.recorder.droppedMinibatches ?? [] }
        // `UpdateOrder.merge` begins the traces' next segment, if there is such an order.
        if orders.isEmpty { for trace in traces { trace.begin(at: end) } }
    }

    /// Summarises the staleness after `updates` steps. `isMean` is true if each worker has its own model, so that the
    /// run evaluates their mean.
    func summary(updates: UInt64, isMean: Bool) -> StalenessSummary {
        if recording.unused != nil { return .serial(updates: updates) }
        let exchange = ranks.plan.exchange
        let steps = ranks.plan.steps
        let recorders = computing.map { worker in StalenessRecorder(all: worker.observers.map(\.staleness)) }
        let sawNone = recorders.allSatisfy { $0.count == 0 }
        let isKnown = ranks.plan.counting == nil
        if !isKnown && sawNone { return StalenessSummary(method: .off, every: 0, recorders: recorders) }
        // Report a staleness of 0 only if it is certain. Workers with their own models can miss other workers' updates,
        // even if they recorded none.
        let isKnownToBeAlone = isKnown && recording.isAlone
        let cannotHaveMissed = sawNone && !isMean && !exchange.isAsynchronous
        if isKnownToBeAlone || cannotHaveMissed {
            return .serial(updates: updates)
        }
        if recording.isOn && sawNone && exchange.isInStep {
            return StalenessSummary(method: .inStep, every: 1, recorders: recorders)
        }
        if !recording.isOn || (sawNone && isMean) {
            return StalenessSummary(method: .off, every: 0, recorders: recorders)
        }
        let secondsInFlight = computing.flatMap(\.observers).reduce(0) { $0 + $1.secondsInFlight }
        let meanSecondsUnderWay = secondsInFlight / Double(recorders.reduce(0) { $0 + $1.count })
        // Exclude gradients that were collected for an unfinished update.
        for (worker, recorder) in zip(computing, recorders) { recorder.forget(worker.recorder.collected(at: updates)) }
        var summary = StalenessSummary(.staleness, method: .exact, every: 1, recorders: recorders)
        // If an update takes several gradients, all of them are in flight until it is applied. So multiply by their
        // number.
        summary.concurrencyMean =
            isMean ? nil : summary.concurrencyMean.map { $0 * Double(steps.areUpdates ? steps.gradients : 1) }
        summary.parts = recording.hasCauses ? parts(recorders) : nil
        summary.overTime = overTime.summary
        summary.successiveCorrelation = SuccessiveDelays.correlation(of: computing.map(\.recorder.successive))
        let neighbours = computing.flatMap { worker in
            worker.recorder.lags.sorted { $0.key < $1.key }.map { neighbour, lag in
                StalenessSummary.Neighbour(
                    worker: worker.rank, neighbour: neighbour, count: lag.count,
                    mean: Double(lag.sum) / Double(lag.count), max: lag.most)
            }
        }
        if !neighbours.isEmpty { summary.perNeighbour = neighbours }
        let chunks = ranks.plan.chunks
        if !orders.isEmpty {
            // Sum the matrices one at a time: with many windows and workers, they take hundreds of megabytes in all.
            var sum = orders[0].delayedBy
            for order in orders.dropFirst() {
                for (i, row) in order.delayedBy.enumerated() {
                    for (j, count) in row.enumerated() { sum[i][j] += count }
                }
            }
            summary.delayedBy = sum
            summary.delayedByCount = orders.reduce(0) { $0 + $1.covered }
            // Report the maximum only if the reconstructed order covers all updates. Otherwise it could be below the
            // mean, which does cover all.
            let isWhole = summary.delayedByCount == recorders.reduce(0) { $0 + $1.count }
            summary.concurrencyMax = isWhole ? orders.map(\.mostUnderWay).max() : nil
        }
        if chunks.count > 1 {
            summary.perServer = (0...chunks[chunks.count - 1].server).map { server in
                let serverChunks = chunks.indices.filter { chunks[$0].server == server }
                let all = StalenessRecorder(
                    all: computing.flatMap { worker in serverChunks.map { worker.observers[$0].staleness } })
                var distribution = StalenessSummary.Distribution(all)
                distribution.server = server
                return distribution
            }
            let spans = StalenessRecorder(all: computing.map(\.recorder.readSpan))
            summary.readSpan = StalenessSummary.Distribution(spans)
            summary.reads = spans.count
            summary.tornReads = spans.count - spans.count(of: 0)
        }
        if recording.hasModelledTimes, !isMean, summary.all.count > 0 {
            summary.meanSecondsUnderWay = meanSecondsUnderWay
        }
        let waits = LockWaits.summary(of: computing.map(\.recorder.lockWaits))
        if !waits.isEmpty { summary.lockWaits = waits }
        // With more workers than cores, a few long waits dominate the mean, and a sample cannot estimate it.
        if ranks.evaluators.placement.oversubscription <= 1 {
            summary.waitingForLock = LockWaits.meanMissed(
                of: computing.map(\.recorder.lockWaits), meanTau: summary.all.mean)
        }
        return summary
    }

    /// The mean staleness, split by its causes. Nil if the workers did not look for interruptions.
    private func parts(_ recorders: [StalenessRecorder]) -> StalenessParts? {
        // Without threads, nothing interrupts a worker.
        guard !ranks.plan.clock.hasThreads || computing.allSatisfy(\.recorder.interrupted.isKnown) else { return nil }
        let total = recorders.reduce((count: UInt64(0), sum: UInt64(0))) {
            let workerTotal = $1.total
            return ($0.count + workerTotal.count, $0.sum + workerTotal.sum)
        }
        let interrupted = computing.map(\.recorder.interrupted)
        return StalenessParts(
            count: total.count, sum: total.sum,
            interrupted: (interrupted.reduce(0) { $0 + $1.count }, interrupted.reduce(0) { $0 + $1.sum }))
    }
}
