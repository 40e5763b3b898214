// Measures the cost of staleness with pairs of a run and its twin. Runs on the coordinator's thread.

internal import Datasets
internal import Measurement
internal import Messaging
internal import Objectives
internal import Platform

/// Makes the pairs of one finished run. The first pair has that run itself, and the others repeat it with other seeds.
struct TwinPairs {
    /// The fewest pairs that give an error. A time limit does not go below this.
    private static let fewest = 2
    /// A change of the loss by less than this share needs no closer look.
    private static let visibleChange = 0.005

    let passes: StudyPasses
    /// The finished run, without outputs and stop rules, and with numbers as its step sizes.
    let run: RunPlan
    let record: RunRecord
    /// The order of the finished run's updates.
    let order: AppliedOrder
    /// Whether the study has a run with one worker, so that the first pair need not time one.
    let hasSingleWorker: Bool

    /// A pair whose twin has not run yet.
    private struct Pending {
        let run: RunPlan
        let order: AppliedOrder
        let stale: RunRecord.Pair.Result
        let rowsPerSecondAlone: Double?
    }

    /// Makes as many pairs as `scope` asks for. `isCutShort` says whether `deadline` has prevented some. If a pair
    /// cannot be made, for example after a signal, the earlier ones are returned.
    func make(_ scope: StudyScope, deadline: UInt64?) -> (pairs: [RunRecord.Pair], isCutShort: Bool) {
        let start = monotonicNanoseconds()
        var pairs: [RunRecord.Pair] = []
        for count in scope.pairCounts where pairs.isEmpty || Self.needsMore(pairs) {
            while pairs.count < count {
                var more = pairs.isEmpty ? 1 : min(count - pairs.count, max(2, min(8, passes.team.count)))
                if let deadline, !pairs.isEmpty {
                    let now = monotonicNanoseconds()
                    let perPair = (now - start) / UInt64(pairs.count) + 1
                    let affordable = Int((deadline - min(deadline, now)) / perPair)
                    more = min(more, max(affordable, Self.fewest - pairs.count))
                    if more == 0 { return (pairs, true) }
                }
                let needsOrder = pairs.first.map(Self.showsOrder) ?? true
                guard let pending = try? (pairs.count..<pairs.count + more).map(timedRuns),
                    let made = try? withTwins(pending, needsOrder: needsOrder)
                else { return (pairs, false) }
                pairs += made
            }
        }
        return (pairs, false)
    }

    /// Whether the 95% interval is wider than 1 percent of the loss and half of the cost, on each side. The rule looks
    /// at the precision, not at whether the interval excludes 0. Stopping on that would find costs where there are none.
    static func needsMore(_ pairs: [RunRecord.Pair]) -> Bool {
        guard let cost = pairs.cost?.ratio.logarithm else { return false }
        // With several seeds, each begins with a single pair.
        guard let interval = cost.interval else { return abs(cost.value) > visibleChange }
        return interval.upperBound - cost.value > max(0.01, abs(cost.value) / 2)
    }

    /// Whether the order of the rows may explain a difference between the run and one worker. Otherwise the later pairs
    /// do not test the order.
    private static func showsOrder(_ first: RunRecord.Pair) -> Bool {
        first.stale.hasDiverged || [first].effectOfOrder.map { abs($0.ratio.value - 1) > visibleChange } ?? true
    }

    // MARK: The runs that are timed

    private func timedRuns(ofPair number: Int) throws -> Pending {
        let run = run.repetition(number)
        var order = order
        let hasDiverged = record.status == .diverged
        var stale = result(loss: hasDiverged ? nil : record.points.last?.loss, rowsPerSecond: record.samplesPerSecond)
        var updates = record.updates
        if number > 0 {
            order = AppliedOrder()
            let pass = try passes.make(run.changing { $0.appliedOrder = order }) { _ in true }
            stale = result(loss: pass.loss, rowsPerSecond: pass.rowsPerSecond)
            updates = pass.updates
        }
        if order.ranks.isEmpty && isAlone { order.appendUpdatesOfOneWorker(Int(updates)) }
        guard order.isComplete, !order.ranks.isEmpty else { throw CancellationError() }
        let alone = number == 0 && hasSingleWorker ? nil : speedAlone(run)
        return Pending(run: run, order: order, stale: stale, rowsPerSecondAlone: alone)
    }

    private var isAlone: Bool { record.settings.workers == 1 }

    /// Whether one worker could make the run instead. Some settings, such as a partition by a column, need several.
    private var hasOneWorker: Bool {
        !isAlone && run.options.partition?.groupColumn == nil
            && (try? ResolvedPlan.check(run.problem, workers: 1, run.alone.options)) != nil
    }

    /// The speed of one undisturbed worker, over a fifth of the epochs. A short run is repeated for longer, because cold
    /// caches would otherwise slow the single worker more than they slowed the run.
    private func speedAlone(_ run: RunPlan) -> Double? {
        // A trace gives each worker its own speed, so there is no undisturbed worker to compare with.
        if !hasOneWorker || run.options.clock.straggler.isTrace { return nil }
        let share = min(1, max(0.2, 0.2 / max(record.seconds, 1e-9)))
        let epochs = Int((share * Double(run.options.epochs)).rounded(.up))
        return try? passes.make(run.alone, epochs: epochs).rowsPerSecond
    }

    /// A missing `loss` means that a gradient was not finite.
    private func result(loss: Double?, rowsPerSecond: Double?) -> RunRecord.Pair.Result {
        let hasDiverged = loss.map { TrainingState.hasDiverged(to: $0, from: record.points[0].loss) } ?? true
        return RunRecord.Pair.Result(
            loss: loss, hasDiverged: hasDiverged, rowsPerSecond: rowsPerSecond == 0 ? nil : rowsPerSecond)
    }

    // MARK: The twins

    /// Trains the twin of each run. With `needsOrder`, a second twin has the same steps, but the rows in the order of one
    /// worker.
    private func withTwins(_ pending: [Pending], needsOrder: Bool) throws -> [RunRecord.Pair] {
        let ofOneWorker =
            hasOneWorker && needsOrder ? pending.map { (run: $0.run.alone, order: $0.order.byOneWorker) } : []
        let losses = try finalLosses(of: pending.map { ($0.run, $0.order) } + ofOneWorker)
        return pending.enumerated().map { index, one in
            let alone =
                ofOneWorker.isEmpty
                ? RunRecord.Pair.Result(loss: nil, hasDiverged: false, rowsPerSecond: one.rowsPerSecondAlone)
                : result(loss: losses[pending.count + index], rowsPerSecond: one.rowsPerSecondAlone)
            return RunRecord.Pair(
                stale: one.stale, twin: result(loss: losses[index], rowsPerSecond: nil),
                oneWorker: hasOneWorker ? alone : nil)
        }
    }

    /// Trains twins. They are not timed, so they run side by side, as far as the spare memory allows. A loss is nil if a
    /// gradient was not finite.
    private func finalLosses(of jobs: [(run: RunPlan, order: AppliedOrder)]) throws -> [Double?] {
        let (team, stop) = (passes.team, passes.stop)
        let evaluator = try run.problem.makeEvaluator(team: team)
        var losses: [Double?] = []
        while losses.count < jobs.count {
            let first = try passes.makeTwin(of: jobs[losses.count].run)
            let width = min(team.count, max(1, run.spareModelBytes / max(1, first.bytes)))
            let group = Array(jobs.dropFirst(losses.count).prefix(width))
            let twins = try [first.twin] + group.dropFirst().map { try passes.makeTwin(of: $0.run).twin }
            let areFinite = Locked(group.map { _ in false })
            team.run { [orders = group.map(\.order)] rank in
                guard rank < twins.count else { return }
                let isFinite = twins[rank].follow(orders[rank], stop: stop)
                areFinite.withLock { $0[rank] = isFinite }
            }
            if stop.isRequested { throw CancellationError() }
            for (twin, isFinite) in zip(twins, areFinite.withLock { $0 }) {
                losses.append(isFinite ? try loss(of: twin.parameters, evaluator) : nil)
            }
        }
        return losses
    }

    private func loss(of parameters: [Float], _ evaluator: any ProblemEvaluator) throws(InputError) -> Double? {
        var gradient: [Double] = []
        let found = try evaluator.evaluate(parameters.span, run.rowsOfLoss, gradient: &gradient)
        return (found.test ?? found.train)?.loss
    }
}
