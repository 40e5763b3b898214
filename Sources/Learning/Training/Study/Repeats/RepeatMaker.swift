// Measures the excess loss of N workers and its parts, by repeating a run and the runs that it is compared with. Runs
// on the coordinator's thread.

internal import Measurement
internal import Messaging
internal import Platform

/// Makes the repeats of one finished run. Each has a seed and a shuffle of its own, so they are independent.
///
/// A repeat runs the N workers again, and compares them with one worker. If the algorithm allows it, they are also
/// compared with their twin, which makes the same updates on one thread without delays.
final class RepeatMaker {
    typealias Result = RunRecord.Repeat.Result

    private let passes: StudyPasses
    /// The plan and the record of the finished run.
    private let plan: RunParts
    private let record: RunRecord
    /// The most updates that a twin can follow; nil if there are no twins.
    private let mostOrderedUpdates: Int?
    private let length: RepeatLength
    private let runs: ComparedRuns
    /// The most twins that train at the same time.
    private let mostTwins: Int

    /// The histogram of tau of each repeat so far, as pairs of a tau and its count.
    private(set) var histograms: [[[UInt64]]] = []

    /// `run` is the finished run without its outputs and its rules on the loss.
    init(
        _ run: RunPlan, repeating plan: RunParts, _ record: RunRecord, _ scope: StudyScope, passes: StudyPasses
    ) throws {
        let length = try RepeatLength(of: plan.run, record) {
            let options = run.options.forOneWorker(on: run.problem)
            return try passes.make(RunPlan(problem: run.problem, workers: 1, options: options)).epochs
        }
        let unlimited = run.changing {
            $0.maxSeconds = nil
            $0.derived.epochParts = length.epochParts
        }
        let hasTwins = plan.hasTwin && record.staleness.counts == .staleness && scope.mostOrderedUpdates > 0
        self.passes = passes
        self.plan = plan
        self.record = record
        self.length = length
        mostOrderedUpdates = hasTwins ? scope.mostOrderedUpdates : nil
        runs = try ComparedRuns(unlimited, repeating: plan, searched: scope.searchedWithOneWorker, hasTwins: hasTwins)
        mostTwins = scope.callsHost ? 1 : .max
    }

    private var hasTwins: Bool { mostOrderedUpdates != nil }

    /// The most repeats that `make` should get at once, never more than 8. Each holds a copy of the rows and the order
    /// of its updates until its twins have trained.
    var mostAtOnce: Int {
        let orderBytes = Int(record.updates).multiplied(by: plan.orderBytesPerUpdate)
        let affordable = runs.run.spareModelBytes / max(1, runs.run.movedBytes + orderBytes)
        let onePerThread = max(2, passes.team.count)
        return hasTwins ? max(1, min(affordable, onePerThread, 8)) : 1
    }

    /// Makes the repeats with these numbers. Throws if a stop is requested, or if a run does not fit into memory.
    func make(_ numbers: Range<Int>) throws -> [RunRecord.Repeat] {
        // Skip the seed of the finished run if a stop rule could have ended that run.
        let staleRuns = try numbers.map { try makeStaleRun(length.includesFinishedRun ? $0 : $0 + 1) }
        return try hasTwins ? compareWithTwins(staleRuns) : staleRuns.map(compareWithOneWorker)
    }

    // MARK: The run itself

    /// One repeat of the run with N workers, whose gradients can be stale.
    private struct StaleRun {
        let runs: ComparedRuns
        let result: Result
        /// The order of its updates; empty without twins.
        let order: AppliedOrder
        /// The speed of one worker, timed right after the run. Nil without twins.
        var rowsPerSecondAlone: Double?
    }

    /// Number 0 has the seed of the finished run.
    private func makeStaleRun(_ number: Int) throws -> StaleRun {
        let runs = try runs.repetition(number, team: passes.team)
        let order = mostOrderedUpdates.map(AppliedOrder.init)
        let recordingRun = runs.run.changing { $0.attached.appliedOrder = order }
        let pass = try passes.make(recordingRun, epochs: length.epochs, evaluates: { _ in true })
        let result = result(of: pass)
        if pass.result.staleness.countsTau { histograms.append(pass.result.staleness.all.histogram) }
        guard let order else { return StaleRun(runs: runs, result: result, order: AppliedOrder()) }
        if plan.run.workers == 1 { order.extend(to: Int(pass.updates), workers: 1) }
        guard order.isComplete, !order.ranks.isEmpty else {
            throw InputError(at: "the run", "made more updates than its logs or the memory could hold")
        }
        // The twins must go on, or they would never meet a later step that is too large even without staleness.
        if result.hasDiverged { order.extend(to: length.updates(of: plan), workers: plan.run.workers) }
        let alone = try speedAlone(in: runs, after: pass.seconds)
        return StaleRun(runs: runs, result: result, order: order, rowsPerSecondAlone: alone)
    }

    private func result(of pass: StudyPasses.Pass) -> Result {
        var result = result(loss: pass.loss)
        result.rowsPerSecond = pass.rowsPerSecond
        result.epochs = pass.epochs
        result.meanStaleness = pass.result.staleness.countsTau ? pass.result.staleness.all.mean : nil
        return result
    }

    /// A missing `loss` means that a gradient was not finite.
    private func result(loss: Double?) -> Result {
        let hasDiverged = loss.map { TrainingState.hasDiverged(to: $0, from: record.points[0].loss) } ?? true
        return Result(loss: loss, hasDiverged: hasDiverged)
    }

    /// A trace of computation times gives each worker its own speed, so no worker has the usual speed.
    private var hasUsualSpeed: Bool { !plan.run.options.clock.straggler.isTrace }

    // MARK: Without twins

    /// One timed run of one worker gives both its loss and its speed.
    private func compareWithOneWorker(_ stale: StaleRun) throws -> RunRecord.Repeat {
        let run = stale.runs.oneWorker(with: stale.runs.baseline)
        let pass = try passes.make(run, epochs: length.epochs, evaluates: { _ in true })
        var baseline = result(loss: pass.loss)
        baseline.epochs = pass.epochs
        let isComparable =
            stale.result.hasDiverged || baseline.hasDiverged
            || RunRecord.areEquallyLong(stale.result.epochs ?? 0, pass.epochs)
        return RunRecord.Repeat(
            stale: stale.result, twin: nil,
            oneWorker: Result(loss: nil, hasDiverged: false, rowsPerSecond: hasUsualSpeed ? pass.rowsPerSecond : nil),
            baseline: isComparable ? baseline : nil)
    }

    // MARK: With twins

    /// Trains up to three twins for each run: that of the run itself, one worker with the same step sizes, and one
    /// worker with its own (the baseline). Twins that would be equal are trained only once.
    private func compareWithTwins(_ staleRuns: [StaleRun]) throws -> [RunRecord.Repeat] {
        var jobs: [TwinJob] = []
        /// Returns the index of the new job.
        func add(_ run: RunPlan, _ order: AppliedOrder) -> Int {
            jobs.append(TwinJob(run: run, order: order))
            return jobs.count - 1
        }
        let jobIndices = staleRuns.map { stale in
            let runs = stale.runs
            let twin = add(runs.run, stale.order)
            let oneWorker =
                runs.run.workers == 1
                ? nil : add(runs.oneWorker(with: runs.withSameSteps), stale.order.byOneWorker(keepsStepSizes: true))
            // The order lists the staleness only if step sizes depend on it.
            let hasSameSteps = runs.baseline.stepSize == runs.withSameSteps.stepSize && stale.order.staleness.isEmpty
            let baseline =
                hasSameSteps
                ? (oneWorker ?? twin)
                : add(runs.oneWorker(with: runs.baseline), stale.order.byOneWorker(keepsStepSizes: false))
            return (twin: twin, oneWorker: oneWorker, baseline: baseline)
        }
        let results = try passes.finalLosses(of: jobs, mostAtOnce: mostTwins).map(result(loss:))
        return zip(staleRuns, jobIndices).map { stale, job in
            var oneWorker = job.oneWorker.map { results[$0] }
            oneWorker?.rowsPerSecond = stale.rowsPerSecondAlone
            return RunRecord.Repeat(
                stale: stale.result, twin: results[job.twin], oneWorker: oneWorker, baseline: results[job.baseline])
        }
    }

    /// The speed of one worker, over a fifth of the epochs. A short run is repeated for longer, because cold caches
    /// would otherwise slow the single worker more than they slowed the run.
    private func speedAlone(in runs: ComparedRuns, after seconds: Double) throws -> Double? {
        guard runs.run.workers > 1, hasUsualSpeed else { return nil }
        let leastShare = 0.2
        let leastSeconds = 0.2
        // The floor of a nanosecond avoids a division by 0.
        let share = min(1, max(leastShare, leastSeconds / max(seconds, 1e-9)))
        let epochs = Int((share * Double(min(length.epochs, plan.run.options.epochs))).rounded(.up))
        return try passes.make(runs.oneWorker(with: runs.withSameSteps), epochs: epochs).rowsPerSecond
    }
}
