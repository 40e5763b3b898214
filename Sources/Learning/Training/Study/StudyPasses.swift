// Makes the extra passes of a staleness study, and evaluates their models. Runs on the coordinator's thread.

internal import Losses
internal import Measurement
internal import Messaging
internal import Platform

/// Trains variations of one run on its threads. Each such pass makes no record, and evaluates at most its final model.
struct StudyPasses {
    /// The evaluating threads, which are also the workers in shared memory.
    let team: WorkerTeam
    /// The threads of the ranks, if they have their own.
    let ranks: WorkerTeam?
    let stop: StopRequest

    /// The results of one call of `make`.
    struct Pass {
        /// The updates and the seconds until the end of each epoch, or until the time limit.
        let totals: [(updates: UInt64, seconds: Double)]
        /// The epochs, and the rows, whose gradients have reached the model.
        let epochs: Double
        let rows: Double
        /// The part of the time in which workers ordered their rows, or filled their copies of the model.
        let setUpSeconds: Double
        /// How the last epoch ended.
        let end: SegmentEnd
        /// The final evaluation, if it was requested and all gradients were finite.
        let figures: ModelFigures?
        let result: RunnerResult

        var loss: Double? { (figures?.test ?? figures?.train)?.loss }
        var updates: UInt64 { totals.last?.updates ?? 0 }
        var seconds: Double { totals.last?.seconds ?? 0 }
        var rowsPerSecond: Double? { seconds > 0 ? rows / seconds : nil }

        /// The time of an update without the first epoch, which warms the caches. That epoch counts, too, unless
        /// all updates together are more than 6/5 of its own.
        var warmSecondsPerUpdate: Double {
            guard let first = totals.first, 5 * updates > 6 * first.updates else {
                return (seconds - setUpSeconds) / Double(updates)
            }
            return (seconds - first.seconds) / Double(updates - first.updates)
        }
    }

    /// Trains for the first `epochs` of `run`. `evaluates` says whether the loss is needed, given how the pass ended.
    /// Throws if a stop is requested, or if no update is made. By default, it evaluates the loss that a record reports.
    func make(
        _ run: RunPlan, epochs: Int = .max, figures wanted: EvaluationFigures? = nil,
        evaluates: (SegmentEnd) -> Bool = { _ in false }
    ) throws -> Pass {
        let threads = try threads(for: run)
        let plan = try RunParts.resolve(run.problem, workers: run.workers, run.options, team: threads.team)
        let runner = try plan.layOut(team: threads.team, ranks: threads.ranks, stop: stop).runner
        try runner.fill()
        plan.announceBeginning()
        // The empty metrics skip the initial evaluation.
        var state = try TrainingState(
            options: run.options, hasHeldOutRows: false, minorityShare: { nil }, { _, _ in ModelFigures(penalty: 0) })
        var end = SegmentEnd.goesOn
        var totals: [(updates: UInt64, seconds: Double)] = []
        // A segment is an epoch, or the one part of an epoch on which the run trains.
        let perEpoch = runner.segmentsPerEpoch(evaluations: run.options.derived.epochParts ?? 1)
        for segment in 0..<min(epochs, runner.segmentCount(perEpoch: perEpoch, plan.run.options)) {
            if end != .goesOn { break }
            end = try runner.trainAwake(plan.run, segment: segment, of: perEpoch, &state) { _ in }
            totals.append((state.updates, state.awakeSeconds))
        }
        let needsLoss = end != .notFinite && evaluates(end) && !stop.isRequested
        let figures = needsLoss ? try runner.figures(wanted ?? run.rowsOfLoss, ofKept: false) : nil
        runner.keep()
        // With the status `interrupted`, the runner does not evaluate the workers' own models.
        let result = try runner.finish(state.withoutSuspensions, .interrupted)
        if stop.isRequested || state.updates == 0 { throw CancellationError() }
        let rows = min(Double(result.samples), (state.epochs * Double(run.rowCount)).rounded())
        return Pass(
            totals: totals, epochs: state.epochs, rows: rows, setUpSeconds: state.orderSeconds, end: end,
            figures: figures, result: result)
    }

    /// The threads for `run`. A single worker gets the CPUs of the first threads.
    func threads(for run: RunPlan) throws(InputError) -> (team: WorkerTeam, ranks: WorkerTeam?) {
        guard run.workers == 1, team.count > 1, run.hasThreads else { return (team, ranks) }
        let count = try TrainingRun.rankCount(problem: run.problem, workers: 1, options: run.options)
        return (try team.firstThreads(1), try count.map { n throws(InputError) in try (ranks ?? team).firstThreads(n) })
    }
}

extension WorkerTeam {
    /// A new team on the CPUs of this team's first `count` threads. It is only pinned if each has a CPU of its own.
    fileprivate func firstThreads(_ count: Int) throws(InputError) -> WorkerTeam {
        let cpus = placement.workers.prefix(count).compactMap(\.cpu)
        guard Set(cpus).count == count else { return try WorkerTeam(placement: .unpinned(workers: count)) }
        return try WorkerTeam(placement: Placement(.explicit(cpus), workers: count, on: .ofThisMachine()))
    }
}

extension RunPlan {
    /// The rows on which a record reports the loss.
    var rowsOfLoss: EvaluationFigures { problem.summary.test == nil ? .training : .heldOut }

    /// The same run with changed options.
    func changing(_ change: (inout TrainingOptions) -> Void) -> RunPlan {
        var options = options
        change(&options)
        return with(options)
    }

    /// The run with one worker that is no straggler.
    var alone: RunPlan {
        var options = options
        options.clock.straggler = .none
        return RunPlan(problem: problem, workers: 1, options: options)
    }

    /// Repetition `number` of the run. Number 0 is the run itself. The other seeds are far from those that people
    /// choose, so that the repetitions of different runs differ, too.
    func repetition(_ number: Int) -> RunPlan {
        // 2^64 divided by the golden ratio, whose multiples spread evenly.
        let seedStride: UInt64 = 0x9E37_79B9_7F4A_7C15
        return changing { $0.reseed($0.seed &+ UInt64(number) &* seedStride) }
    }
}
