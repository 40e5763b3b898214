// Derives the options of the runs that a repeat compares. Runs on the coordinator's thread.

internal import Platform

/// A run, and the two runs of one worker with which it is compared. None has outputs or stop rules.
///
/// A twin repeats a run's updates on one thread without delays. If the algorithm has twins, they replace the two runs.
struct ComparedRuns {
    /// The largest number of steps that the options accept.
    private static let mostSteps = 1_000_000_000

    /// With twins, all step sizes are numbers, because `auto` would depend on N.
    private(set) var run: RunPlan
    /// One worker with the step sizes of `run`.
    private(set) var withSameSteps: TrainingOptions
    /// One worker with the step sizes that one worker would get.
    private(set) var baseline: TrainingOptions

    /// `run` repeats `plan`. If a search has chosen the run's step size, `searched` has its choices for one worker.
    init(_ run: RunPlan, repeating plan: RunParts, searched: TrainingOptions?, hasTwins: Bool) throws(InputError) {
        self.run = run
        let single = try Self.oneWorker(run.options, on: run.problem, asLongAs: plan)
        withSameSteps = single
        baseline = single
        if let searched {
            var options = run.options
            options.stepSize = searched.stepSize
            // The twin of one worker makes as many updates as the run, so it needs the run's batch size.
            if !hasTwins {
                options.batchSize = searched.batchSize
                options.derived.shareOfUsualBatch = searched.derived.shareOfUsualBatch
                options.stepRule = searched.stepRule
            }
            baseline = try Self.oneWorker(options, on: run.problem, asLongAs: plan)
        }
        guard hasTwins else { return }
        self.run = run.changing { $0.use(plan.step.size) }
        withSameSteps.use(plan.step.size)
        baseline.use(try RunParts.check(run.problem, workers: 1, baseline).step.size)
    }

    /// The same runs with the seed of repetition `number`. They share one copy of the rows, in the order of that seed.
    func repetition(_ number: Int, team: WorkerTeam) throws(InputError) -> ComparedRuns {
        var runs = self
        runs.run = run.repetition(number)
        // An order variant may wrap the problem, so each pass orders the rows itself.
        if run.options.orderVariant == nil { runs.run = try runs.run.movingRows(team: team) }
        runs.withSameSteps.takeSeedAndOrder(of: runs.run.options)
        runs.baseline.takeSeedAndOrder(of: runs.run.options)
        return runs
    }

    func oneWorker(with options: TrainingOptions) -> RunPlan {
        RunPlan(problem: run.problem, workers: 1, options: options)
    }

    /// The options of one worker that trains on as many rows as `plan`. A length in steps or rounds counts the rows of
    /// each worker, and whole minibatches of N workers may not fill an epoch.
    private static func oneWorker(
        _ options: TrainingOptions, on problem: any MinibatchProblem, asLongAs plan: RunParts
    ) throws(InputError) -> TrainingOptions {
        var single = options.forOneWorker(on: problem)
        // One worker needs N times as many steps for the rows of the warm-up.
        single.stepRule.warmUpSteps = min(mostSteps, single.stepRule.warmUpSteps * plan.run.workers)
        let rows = try RunParts.check(problem, workers: 1, single).plannedRows
        let differsByOverOnePercent = abs(rows / plan.plannedRows - 1) > 0.01
        guard plan.countsSteps, differsByOverOnePercent else { return single }

        // Give the length in steps instead. Plan a run of many steps, and scale them to the required rows.
        var inSteps = single
        let manySteps = 100_000
        inSteps.rounds = nil
        inSteps.steps = manySteps
        // An algorithm that trains one worker in place cannot count steps. The repeats compare its rows instead.
        guard let long = try? RunParts.check(problem, workers: 1, inSteps) else { return single }
        let steps = (Double(manySteps) * plan.plannedRows / long.plannedRows).rounded()
        inSteps.steps = Int(min(Double(mostSteps), max(1, steps)))
        return inSteps
    }
}

extension TrainingOptions {
    fileprivate mutating func takeSeedAndOrder(of other: TrainingOptions) {
        reseed(other.seed)
        order = other.order
    }
}
