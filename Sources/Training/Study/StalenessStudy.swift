// Explains a finished run with short extra passes. The passes measure the gradient error, and time control runs to find
// what limits the speed. Runs on the coordinator's thread.

package import Measurement
internal import Messaging
internal import Objectives
package import Platform

/// An algorithm whose workers race on one shared model, and that supports `TrainingOptions.controlModels`.
protocol SharingOneModel {
    /// Alternative algorithms that share less memory, the most promising first.
    func remedies(for run: RunPlan) -> [Algorithm]
}

/// The extra passes that `relaxed staleness` makes after its run with the most workers. Each starts from the run's
/// initial model, and does not change the run's own results.
package struct StalenessStudy {
    /// A control run ends after this many epochs, or after this share of the original run's time.
    private static let (controlEpochs, controlShare) = (3, 0.25)
    /// The minimum length of a control run. A shorter one would mostly measure the start of its threads.
    private static let shortestSeconds = 0.002

    /// The plan of the original run.
    private let plan: ResolvedPlan
    private let problem: any MinibatchProblem
    private let options: TrainingOptions
    private let team: WorkerTeam
    private let ranks: WorkerTeam?
    private let stop: StopRequest

    /// The arguments are those of `TrainingRun`.
    package init(
        _ problem: any MinibatchProblem, workers: Int, _ options: TrainingOptions, team: WorkerTeam, ranks: WorkerTeam?,
        stop: StopRequest
    ) throws(InputError) {
        plan = try ResolvedPlan.resolve(problem, workers: workers, options)
        self.problem = problem
        self.options = options
        self.team = team
        self.ranks = ranks
        self.stop = stop
    }

    /// Adds the results to the run's record. A result is absent if its pass does not fit into memory, or if a stop is
    /// requested before its end.
    package func explain(_ record: inout RunRecord) {
        guard plan.comparesGradients, record.staleness.counts == .staleness, record.updates > 0, !stop.isRequested,
            let run = try? runToRepeat(record)
        else { return }
        record.gradientError = try? gradientError(of: run, record)
        // If there are more workers than cores, timings do not show the cost of sharing the model.
        guard plan.sharingOneModel != nil, team.placement.oversubscription <= 1,
            record.status != .diverged, record.updatesPerSecond > 0,
            var controls = try? controls(of: run, record)
        else { return }
        if controls.isSharingCostly { controls.remedy = remedy(for: run, record) }
        record.controls = controls
    }

    /// The original run without its outputs and stop rules. Its rows are reordered once, for all passes.
    private func runToRepeat(_ record: RunRecord) throws(InputError) -> RunPlan {
        var options = options.withoutOutputs
        options.clock.computeSeconds = options.clock.computeSeconds ?? record.exchange?.computeSeconds
        let run = RunPlan(problem: problem, workers: plan.run.workers, options: options)
        // An order variant may wrap the problem, so in that case each pass reorders the rows itself.
        return options.orderVariant == nil ? try run.movingRows(team: team) : run
    }

    /// The options of `run` with the original run's step size. `auto` cannot be used, because it depends on N and on
    /// the row order.
    private func sameSteps(as run: RunPlan) -> TrainingOptions {
        var options = run.options
        options.stepSize = plan.step.size
        options.epochsOfStepSize = nil
        return options
    }

    // MARK: The gradient error

    private func gradientError(of run: RunPlan, _ record: RunRecord) throws -> RunRecord.GradientError? {
        let rows = try RunPlan.checked(run.problem, workers: run.workers, run.options)
        let probe = try rows.fitting { () throws(InputError) in try GradientProbe(for: rows) }.made
        var options = sameSteps(as: run)
        options.gradientProbe = probe
        options.staleness = .off
        // A stop rule may have ended the run within its first epoch.
        if record.status != .completed && record.points.last?.epoch ?? 0 < 1 { options.maxSeconds = record.seconds }
        return try pass(run.with(options), on: team, epochs: 1).end == .notFinite ? nil : probe.gradientError
    }

    // MARK: The speed

    /// Times four control runs, each of which differs from the next in one respect. The original run cannot replace the
    /// fourth control run, because its time includes page faults and cache misses after evaluations.
    private func controls(of run: RunPlan, _ record: RunRecord) throws -> RunRecord.Controls {
        func secondsPerUpdate(_ models: ControlModels, measuresTau: Bool, on team: WorkerTeam) throws -> Double {
            var options = sameSteps(as: run)
            options.isTrial = true
            options.controlModels = models
            options.epochs = max(options.epochs, Self.controlEpochs)
            options.maxSeconds = max(Self.shortestSeconds, Self.controlShare * record.seconds)
            if !measuresTau { options.staleness = .off }
            let control = RunPlan(problem: run.problem, workers: team.count, options: options)
            return try Double(team.count) / pass(control, on: team, epochs: Self.controlEpochs).warmUpdatesPerSecond
        }
        return RunRecord.Controls(
            aloneSeconds: try secondsPerUpdate(.oneForEachWorker, measuresTau: false, on: firstWorker()),
            privateSeconds: try secondsPerUpdate(.oneForEachWorker, measuresTau: false, on: team),
            measuringSeconds: try secondsPerUpdate(.oneForEachWorker, measuresTau: true, on: team),
            sharedSeconds: try secondsPerUpdate(.shared, measuresTau: true, on: team),
            runSeconds: Double(team.count) / record.updatesPerSecond)
    }

    /// A team of one thread on the CPU of the first worker.
    private func firstWorker() throws(InputError) -> WorkerTeam {
        guard let cpu = team.placement.workers[0].cpu else { return try WorkerTeam(placement: .unpinned(workers: 1)) }
        return try WorkerTeam(placement: Placement(.explicit([cpu]), workers: 1, on: .ofThisMachine()))
    }

    /// Times the first alternative algorithm that can run; nil if there is none.
    func remedy(for run: RunPlan, _ record: RunRecord) -> RunRecord.Controls.Remedy? {
        for remedy in plan.sharingOneModel?.remedies(for: run) ?? [] {
            if let found = try? trial(of: remedy, run, record) { return found }
        }
        return nil
    }

    /// Times `remedy` in place of the run's algorithm. Returns nil if the remedy diverges, or if its workers also end
    /// up sharing one model.
    ///
    /// A short trial would be unfair to the remedy: copying the model takes time at the start, and the copies merge
    /// less often as the step size falls. So the trial runs all epochs, but for at most half of the original run's
    /// time.
    private func trial(of remedy: Algorithm, _ run: RunPlan, _ record: RunRecord) throws -> RunRecord.Controls.Remedy? {
        var options = run.options
        options.algorithm = remedy
        options.isTrial = true
        options.maxSeconds = max(Self.shortestSeconds, record.seconds / 2)
        let trial = try pass(run.with(options), on: team, epochs: .max)
        let loss = trial.end != .over ? try finalLoss(of: trial.result.parameters, run.problem) : nil
        guard trial.result.staleness.counts == .mergeDelay, loss?.isFinite != false else { return nil }
        return RunRecord.Controls.Remedy(
            algorithm: remedy.description, updatesPerSecond: trial.updatesPerSecond, loss: loss)
    }

    private func finalLoss(of parameters: [Float], _ problem: any MinibatchProblem) throws(InputError) -> Double? {
        var gradient: [Double] = []
        let found = try problem.makeEvaluator(team: team).evaluate(
            parameters.span, problem.summary.test == nil ? .training : .heldOut, gradient: &gradient)
        return (found.test ?? found.train)?.loss
    }

    // MARK: Passes

    private struct Pass {
        /// The updates and the seconds until the end of each epoch, or until the time limit.
        let totals: [(updates: UInt64, seconds: Double)]
        /// How the last of these epochs ended.
        let end: SegmentEnd
        let result: RunnerResult

        var updatesPerSecond: Double { totals.last.map { Double($0.updates) / $0.seconds } ?? 0 }

        /// The speed without the first epoch, which warms the caches. If too few updates followed that epoch, this is
        /// the overall speed.
        var warmUpdatesPerSecond: Double {
            guard let first = totals.first, let last = totals.last, 5 * last.updates > 6 * first.updates else {
                return updatesPerSecond
            }
            return Double(last.updates - first.updates) / (last.seconds - first.seconds)
        }
    }

    /// Trains for the first `epochs` of `run`. Throws if a stop is requested, or if no update is made.
    private func pass(_ run: RunPlan, on team: WorkerTeam, epochs: Int) throws -> Pass {
        let plan = try ResolvedPlan.resolve(run.problem, workers: run.workers, run.options, team: team)
        let runner = try plan.layOut(team: team, ranks: ranks, stop: stop).runner
        try runner.fill()
        var state = try TrainingState(options: run.options, hasHeldOutRows: false) { _, _ in ModelFigures(penalty: 0) }
        var end = SegmentEnd.goesOn
        var totals: [(updates: UInt64, seconds: Double)] = []
        for epoch in 0..<min(epochs, runner.segmentCount(perEpoch: 1, epochs: plan.run.options.epochs))
        where end == .goesOn {
            end = try runner.train(segment: epoch, of: 1, &state) { _ in }
            totals.append((state.updates, state.seconds))
        }
        runner.keep()
        let result = try runner.finish(state, .interrupted)
        if stop.isRequested || state.updates == 0 { throw CancellationError() }
        return Pass(totals: totals, end: end, result: result)
    }
}
