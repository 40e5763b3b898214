// Explains a finished run with extra runs: twins for the cost of staleness, a pass for the gradient error, and control
// runs for the speed. Runs on the coordinator's thread.

internal import Datasets
package import Measurement
internal import Messaging
internal import Objectives
package import Platform

/// The extra runs that `relaxed staleness` makes after a run. Each starts from an initial model, and none changes the
/// run's own results.
package struct StalenessStudy {
    /// The plan of the original run.
    private let plan: ResolvedPlan
    private let problem: any MinibatchProblem
    private let options: TrainingOptions
    private let passes: StudyPasses

    /// The arguments are those of `TrainingRun`. For twins, the run must have filled `options.appliedOrder`.
    package init(
        _ problem: any MinibatchProblem, workers: Int, _ options: TrainingOptions, team: WorkerTeam, ranks: WorkerTeam?,
        stop: StopRequest
    ) throws(InputError) {
        plan = try ResolvedPlan.resolve(problem, workers: workers, options)
        self.problem = problem
        self.options = options
        passes = StudyPasses(team: team, ranks: ranks, stop: stop)
    }

    /// Adds the results to the run's record, and returns notes on what the time limit has shortened. A result is absent
    /// if its runs do not fit into memory, or if a stop is requested before their end.
    @discardableResult package func explain(_ record: inout RunRecord, _ scope: StudyScope) -> [Note] {
        let deadline = scope.hasGivenPairs ? nil : scope.seconds.map { monotonicNanoseconds(in: $0) }
        let hasTau = record.staleness.counts == .staleness
        let explains = scope.explainsRun && plan.comparesGradients && hasTau
        let order = plan.hasTwin && hasTau && !scope.pairCounts.isEmpty ? options.appliedOrder : nil
        guard explains || order != nil || plan.isDisturbedBaseline, record.updates > 0, !passes.stop.isRequested,
            let run = try? runToRepeat(record)
        else { return [] }
        if plan.isDisturbedBaseline {
            record.undisturbedRowsPerSecond = try? passes.make(run.alone).rowsPerSecond
        }
        let sameSteps = run.changing { $0.use(plan.step.size) }
        if explains {
            record.gradientError = try? gradientError(of: sameSteps, record, mostSeconds: scope.seconds.map { $0 / 10 })
            record.controls = try? controls(of: run, record, mostSeconds: scope.seconds.map { $0 / 16 })
        }
        guard let order else { return [] }
        let pairs = TwinPairs(
            passes: passes, run: sameSteps, record: record, order: order, hasSingleWorker: scope.hasSingleWorker)
        let made = pairs.make(scope, deadline: deadline)
        record.pairs = made.pairs
        if made.pairs.isEmpty && !passes.stop.isRequested {
            return [
                Note("no twin of \(options.algorithm.name) could be trained, so the cost of its staleness is unknown")
            ]
        }
        guard made.isCutShort else { return [] }
        return [Note("\(Setting("budget")) left time for only \(made.pairs.count) pairs of \(options.algorithm.name)")]
    }

    /// The original run without its outputs and stop rules. Many rows are reordered once, for all passes.
    private func runToRepeat(_ record: RunRecord) throws(InputError) -> RunPlan {
        var options = options.withoutOutputs
        options.clock.computeSeconds = options.clock.computeSeconds ?? record.exchange?.computeSeconds
        // Repetitions train as long as a run that has stopped at its loss.
        if record.status == .targetReached || record.status == .stoppedEarly, record.seconds > 0 {
            options.maxSeconds = record.seconds
        }
        let run = RunPlan(problem: problem, workers: plan.run.workers, options: options)
        // With few blocks for each worker, repetitions would hardly differ unless each shuffles the rows itself. An order
        // variant may wrap the problem, so its passes reorder the rows, too.
        let isSmall = problem.rowCount < 4_096 * run.workers && problem.summary.train.nonzeros < 1 << 20
        return options.orderVariant == nil && !isSmall ? try run.movingRows(team: passes.team) : run
    }

    private func gradientError(of run: RunPlan, _ record: RunRecord, mostSeconds: Double?) throws
        -> RunRecord.GradientError?
    {
        // The probe must have the rows in the order in which the pass has them.
        let run = run.options.orderVariant == nil ? try run.movingRows(team: passes.team) : run
        let rows = try RunPlan.checked(run.problem, workers: run.workers, run.options)
        let probe = try rows.fitting { () throws(InputError) in try GradientProbe(for: rows) }.made
        // A run that diverged within its first epoch is followed only as far as it came.
        let hasEndedEarly = record.status == .diverged && record.points.last?.epoch ?? 0 < 1 && record.seconds > 0
        let limits = [run.options.maxSeconds, hasEndedEarly ? record.seconds : nil, mostSeconds.map { max(0.1, $0) }]
        let probed = run.changing {
            $0.gradientProbe = probe
            $0.staleness = .off
            $0.maxSeconds = limits.compactMap(\.self).min()
        }
        return try passes.make(probed, epochs: 1).end == .notFinite ? nil : probe.gradientError
    }

    private func controls(of run: RunPlan, _ record: RunRecord, mostSeconds: Double?) throws -> RunRecord.Controls? {
        // If there are more workers than cores, timings do not show the cost of sharing the model.
        guard let algorithm = plan.sharingOneModel, passes.team.placement.oversubscription <= 1,
            record.status != .diverged, record.updatesPerSecond > 0
        else { return nil }
        return try SpeedControls(
            passes: passes, run: run, stepSize: plan.step.size, record: record, remedies: algorithm.remedies(for: run),
            mostSeconds: mostSeconds ?? .infinity
        ).measure()
    }

    /// Estimates the real time of an epoch, from trials of about `seconds`.
    package func timeEpochs(in seconds: Double, needsOneWorker: Bool) throws -> EpochTimes {
        var options = options.withoutOutputs
        options.isTrial = true
        options.maxSeconds = seconds
        // The run will move its rows to a random order, and then read them in blocks.
        if options.order == .shuffleOnce { options.order = .blocks }
        func time(_ run: RunPlan) throws -> Double {
            let pass = try passes.make(run, epochs: 1)
            let share = Double(max(1, pass.result.samples)) / Double(problem.rowCount)
            return max(1e-9, pass.setUpSeconds + (pass.seconds - pass.setUpSeconds) / share)
        }
        let run = RunPlan(problem: problem, workers: plan.run.workers, options: options)
        let own = try time(run)
        return EpochTimes(own: own, alone: needsOneWorker && run.workers > 1 ? try time(run.alone) : own)
    }
}
