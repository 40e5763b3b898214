// Summarises the staleness of the gradients in a run whose workers exchange messages. Runs on the coordinator's thread,
// in pauses and after the run.

internal import Measurement
internal import Messaging
internal import Platform
internal import SwitchModel

/// Adds up what the workers have recorded about their staleness.
final class StalenessTally {
    private let ranks: LocalRanks
    /// The workers without the servers.
    private let computing: [RankWorker]
    private let recording: RankRecording
    /// The reconstructed order of the updates of each window (a server's part of the model). Empty if the workers keep
    /// no traces of their updates, or if there are too many workers.
    private let orders: [UpdateOrder]
    private var stamps: StampMerge?
    private var overTime = StalenessOverTime()

    init(_ ranks: LocalRanks) {
        self.ranks = ranks
        computing = ranks.computing
        recording = ranks.plan.recording
        stamps = recording.stampCapacity > 0 ? StampMerge(computing, capacity: recording.stampCapacity) : nil
        let hasOrders = recording.traceCapacity > 0 && ranks.plan.run.workers <= UpdateOrder.mostWorkers
        let windows = hasOrders ? ranks.plan.chunks : []
        orders = windows.map { _ in UpdateOrder(workers: ranks.plan.run.workers) }
    }

    /// Adds the updates of a segment to `orders` and to the staleness over time.
    func note(updates: UInt64) {
        stamps?.merge(until: updates)
        if recording.startUp.afterPause > 0 {
            for worker in computing { worker.recorder.firstCountedVersion = updates + recording.startUp.afterPause }
        }
        if let order = ranks.plan.run.options.attached.appliedOrder, recording.traceCapacity > 0 { append(to: order) }
        for (index, order) in orders.enumerated() {
            order.merge(computing.compactMap { $0.observers[index].trace }, end: ranks.version(ofChunk: index))
        }
        if recording.isOn && recording.unused == nil {
            overTime.note(updates: updates, computing.flatMap { $0.observers.map(\.staleness) })
        }
    }

    /// Says how many updates tau leaves out for lack of memory; nil if there are none.
    var unstampedUpdates: AlgorithmFigure? {
        guard let count = stamps?.leftOut, count > 0 else { return nil }
        let text: FigureText =
            "tau leaves out \(.count(Int(count))) updates, whose time stamps did not fit into memory; more evaluations would include them"
        return AlgorithmFigure("unstampedUpdates", count, text: text, isRemark: true)
    }

    /// Appends the segment's updates, in the order in which they reached the first window. A `Twin` repeats that order.
    private func append(to order: AppliedOrder) {
        let traces = computing.compactMap { $0.observers[0].trace }
        let end = ranks.version(ofChunk: 0)
        let stepSizeDependsOnTau = ranks.plan.gradientServer?.delayed.isConstant == false
        order.append(traces, end: end, withStaleness: stepSizeDependsOnTau)
        order.droppedMinibatches = computing.map { $0.recorder.droppedMinibatches ?? [] }
        // Begin the traces' next segment here, unless `UpdateOrder.merge` will.
        if orders.isEmpty { for trace in traces { trace.begin(at: end) } }
    }

    /// Summarises the staleness after `updates` steps. `isMean` is true if each worker has its own model, so that the
    /// run evaluates their mean.
    func summary(updates: UInt64, isMean: Bool) -> StalenessSummary {
        // The clients of a synchronous server share one unused recorder, because they are never stale.
        if recording.unused != nil { return .serial(updates: updates) }
        let steps = ranks.plan.steps
        let recorders = computing.map { worker in StalenessRecorder(all: worker.observers.map(\.staleness)) }
        if let trivial = trivialSummary(recorders, updates: updates, isMean: isMean) { return trivial }
        let secondsInFlight = computing.flatMap(\.observers).reduce(0) { $0 + $1.secondsInFlight }
        let meanSecondsInFlight = secondsInFlight / Double(recorders.reduce(0) { $0 + $1.count })
        // Exclude gradients that were collected for an unfinished update.
        for (worker, recorder) in zip(computing, recorders) { recorder.forget(worker.recorder.collected(at: updates)) }
        let countsNeighbours = computing.contains { !$0.recorder.lags.isEmpty }
        var summary = StalenessSummary(
            countsNeighbours ? .neighbourAge : .staleness, method: .exact, every: 1, recorders: recorders)
        // Workers that step together record a count for their models, not for single gradients.
        let followsGradients = !isMean || steps.areUpdates
        // If an update takes several gradients, all are in flight until it is applied. So multiply by their number.
        summary.concurrencyMean =
            followsGradients ? summary.concurrencyMean.map { $0 * Double(steps.areUpdates ? steps.gradients : 1) } : nil
        summary.parts = recording.hasCauses ? parts(recorders) : nil
        summary.overTime = overTime.summary
        summary.successiveCorrelation = SuccessiveDelays.correlation(of: computing.map(\.recorder.successive))
        addNeighbourLags(to: &summary)
        if !orders.isEmpty { addWhoDelayedWhom(to: &summary, recorders) }
        if ranks.plan.chunks.count > 1 { addServersAndReads(to: &summary) }
        if recording.hasModelledTimes || stamps != nil, followsGradients, summary.all.count > 0 {
            summary.meanSecondsUnderWay = meanSecondsInFlight
        }
        addLockWaits(to: &summary)
        return summary
    }

    /// The summary of a run whose staleness is 0 by design, or was not measured. Nil for all other runs.
    private func trivialSummary(_ recorders: [StalenessRecorder], updates: UInt64, isMean: Bool) -> StalenessSummary? {
        let exchange = ranks.plan.exchange
        let sawNone = recorders.allSatisfy { $0.count == 0 }
        // The run can assume nothing about the staleness of a `CountingAlgorithm`.
        let isAlgorithmKnown = ranks.plan.counting == nil
        if !isAlgorithmKnown && sawNone { return StalenessSummary(method: .off, every: 0, recorders: recorders) }
        // Report a staleness of 0 only if it is certain. Workers with their own models can miss other workers' updates,
        // even if they recorded none.
        let isKnownToBeAlone = isAlgorithmKnown && recording.isAlone
        let cannotHaveMissed = sawNone && !isMean && !exchange.isAsynchronous
        if isKnownToBeAlone || cannotHaveMissed { return StalenessSummary.serial(updates: updates) }
        if recording.isOn && sawNone && exchange.isInStep {
            return StalenessSummary(method: .inStep, every: 1, recorders: recorders)
        }
        let isUnmeasured = !recording.isOn || (sawNone && isMean)
        return isUnmeasured ? StalenessSummary(method: .off, every: 0, recorders: recorders) : nil
    }

    private func addNeighbourLags(to summary: inout StalenessSummary) {
        let neighbours = computing.flatMap { worker in
            worker.recorder.lags.sorted { $0.key < $1.key }.map { neighbour, lag in
                StalenessSummary.Neighbour(
                    worker: worker.rank, neighbour: neighbour, count: lag.count,
                    mean: Double(lag.sum) / Double(lag.count), max: lag.most)
            }
        }
        if !neighbours.isEmpty { summary.perNeighbour = neighbours }
    }

    private func addWhoDelayedWhom(to summary: inout StalenessSummary, _ recorders: [StalenessRecorder]) {
        // Sum the matrices one at a time: with many windows and workers, they take hundreds of megabytes in all.
        var sum = orders[0].delayedBy
        for order in orders.dropFirst() {
            for (i, row) in order.delayedBy.enumerated() {
                for (j, count) in row.enumerated() { sum[i][j] += count }
            }
        }
        summary.delayedBy = sum
        summary.delayedByCount = orders.reduce(0) { $0 + $1.covered }
        // Report the maximum only if the reconstructed order covers all updates. Otherwise it could be below the mean,
        // which does cover all.
        let isWhole = summary.delayedByCount ?? 0 >= recorders.reduce(0) { $0 + $1.count }
        summary.concurrencyMax = isWhole ? orders.map(\.mostUnderWay).max() : nil
    }

    /// For a model in several windows: adds the staleness at each server, and how consistent the reads were.
    private func addServersAndReads(to summary: inout StalenessSummary) {
        let chunks = ranks.plan.chunks
        summary.perServer = (0...chunks[chunks.count - 1].server).map { server in
            let serverChunks = chunks.indices.filter { chunks[$0].server == server }
            let all = StalenessRecorder(
                all: computing.flatMap { worker in serverChunks.map { worker.observers[$0].staleness } })
            var distribution = StalenessSummary.Distribution(all)
            distribution.server = server
            return distribution
        }
        // A read's span is its newest window version minus its oldest. The read is torn unless the span is 0.
        let spans = StalenessRecorder(all: computing.map(\.recorder.readSpan))
        summary.readSpan = StalenessSummary.Distribution(spans)
        summary.reads = spans.count
        summary.tornReads = spans.count - spans.count(of: 0)
    }

    private func addLockWaits(to summary: inout StalenessSummary) {
        let waits = LockWaits.summary(of: computing.map(\.recorder.lockWaits))
        if !waits.isEmpty { summary.lockWaits = waits }
        // With more workers than cores, a few long waits dominate the mean, and a sample cannot estimate it.
        if ranks.evaluators.placement.oversubscription <= 1 {
            summary.waitingForLock = LockWaits.meanMissed(
                of: computing.map(\.recorder.lockWaits), meanTau: summary.all.mean)
        }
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
