// Trains what a study asks for. The main thread uses this code, and it starts the threads for concurrent trials.

import Losses
import Measurement
import Messaging
import Platform
import Training

/// The trials of a study on this machine.
final class TrainedStudy: StudyTrials {
    let configs: [PreparedConfig]
    /// The long runs, in the order of their configurations.
    let longRuns: RunScheduler
    /// The runs of the configurations that have only trials. They are never made: this scheduler only searches for
    /// their step sizes, if the user has asked for that.
    let others: RunScheduler
    var call: RunScheduler.Call
    /// The tables of interrupted runs in a resumed record.
    var storedTables: [LossTable] = []
    /// The runs that get no more repeats, because a repeat has failed.
    var closedRuns: Set<Int> = []
    /// The threads of the latest trial, which the next one reuses if it has the same placements.
    private var teams: (threads: [Placement?], team: WorkerTeam, ranks: WorkerTeam?)?
    private let sideBySide = SideBySide()
    /// Reading the free memory takes longer than a small trial, so it is read again only after a second.
    private var room = TrialRecipe.Room()

    init(_ configs: [PreparedConfig], _ longRuns: RunScheduler, _ call: RunScheduler.Call) {
        self.configs = configs
        self.longRuns = longRuns
        self.call = call
        others = RunScheduler(
            configs.dropFirst(longRuns.series.count).map(\.runs), on: longRuns.machine, team: longRuns.team)
    }

    func prepared(_ config: Config) -> PreparedConfig { configs[config.number] }

    var isStopped: Bool { call.stop.isRequested }

    /// A configuration's run with the lowest seed. With `isSearched`, it has the step size of the user's own search.
    private func run(of config: Config, isSearched: Bool = false) throws -> PreparedRun {
        let scheduler = prepared(config).role == .run ? longRuns : others
        let firstNumber = scheduler === longRuns ? 0 : longRuns.series.count
        let seeds = scheduler.series[config.number - firstNumber]
        others.computeSeconds = longRuns.computeSeconds
        if isSearched { try scheduler.findStepSizes(of: [seeds], call) }
        if isStopped { throw CancellationError() }
        let run = longRuns.withKnownComputeTime(scheduler.runs[seeds.lowerBound + prepared(config).first])
        let clock = run.options.clock
        guard clock.kind.isModel, clock.computeSeconds == nil, !clock.straggler.isTrace else { return run }
        // A modelled clock needs the time of a minibatch. Measure it once, or each trial would get another value.
        let recipe = TrialRecipe(run)
        let seconds = try train(recipe.timed(rows: recipe.fewestRows), recipe).computeSeconds
        longRuns.computeSeconds[RunScheduler.Minibatch(run)] = seconds
        return longRuns.withKnownComputeTime(run)
    }

    func givenStep(of config: Config) throws -> Double {
        let run = try run(of: config, isSearched: true)
        return run.options.stepSize.start ?? run.needs.stepSize
    }

    // MARK: Trials

    func make(_ orders: [TrialOrder]) -> [Result<[End], any Error>] {
        let prepared = orders.map { order in Result { try trials(of: order) } }
        let ready = prepared.compactMap { try? $0.get() }
        longRuns.trialCount += ready.reduce(0) { $0 + $1.runs.count }
        let stage = orders[0].config.plan.hasGivenStep ? Stage.controls : .tuning
        var results = stage.time { train(ready) }[...]
        // `results` has an element for each order that could be prepared. The others keep their errors.
        return prepared.map { preparation -> Result<[End], any Error> in
            let outcome = preparation.flatMap { _ in results.removeFirst() }
            return outcome.map { trials in trials.map { ($0.rows, $0.loss) } }
        }
    }

    func freeCores(for orders: [TrialOrder]) -> Int {
        let recipes = orders.compactMap { try? recipe(of: $0) }
        return Int(min(Double(width(of: recipes)), sideBySide.freeCores).rounded())
    }

    private func width(of recipes: [TrialRecipe]) -> Int {
        if monotonicNanoseconds() > room.nanoseconds + 1_000_000_000 { room = TrialRecipe.Room() }
        return TrialRecipe.width(of: recipes, most: call.mostAtOnce, in: room)
    }

    private func recipe(of order: TrialOrder) throws -> TrialRecipe {
        let recipe = TrialRecipe(try run(of: order.config))
        return order.delays.map(recipe.replaying) ?? recipe
    }

    private func trials(of order: TrialOrder) throws -> Trials {
        let recipe = try recipe(of: order)
        let runs = order.trials.map { recipe.complete(rows: $0.place.rows, step: $0.place.stepSize, seed: $0.seed) }
        return Trials(
            recipe: recipe, runs: runs, figures: recipe.figures, work: order.config.work(rows: order.rows),
            stepsPerPass: order.config.plan.stepsPerPass)
    }

    func time(_ config: Config, rows: Double, seconds: Double?, forSpeed: Bool) throws -> (
        rows: Double, seconds: Double, delays: Delays?
    ) {
        let run = try run(of: config)
        let recipe = TrialRecipe(run)
        // In shared memory, the planned length decides how tau is recorded, so the run keeps it and gets a time limit.
        // Ranks would be slowed by a time limit.
        let limit = run.needs.isInPlace ? seconds : nil
        var options = recipe.timed(rows: limit == nil ? rows : run.usualRows)
        options.maxSeconds = limit
        if forSpeed && run.needs.isInPlace { options.staleness = options.staleness.forSpeedMeasurement }
        let result = try Stage.controls.time { try train(options, recipe) }
        return (result.rows, result.seconds, result.tau?.staleness.all.histogram)
    }

    /// It watches the cores of the configuration with the most workers that have cores of their own.
    private lazy var watch: CacheLineWatch? = {
        let real = configs.map(\.runs[0]).filter { run in
            !run.options.clock.kind.isVirtual && run.options.clock.processes == nil
                && run.placement.oversubscription <= 1
        }
        return real.max { $0.workers < $1.workers }.flatMap { try? CacheLineWatch(across: $0.placement) }
    }()

    func watchingDistance(during round: () -> Void) -> LineSpan? {
        // The round must run exactly once, even without a watch, or if its probe fails.
        var hasRun = false
        let span = try? watch?.around {
            round()
            hasRun = true
        }.span
        if !hasRun { round() }
        return span
    }

    // MARK: Threads

    /// Runs that differ only in their seeds and first step sizes.
    private struct Trials: Sendable {
        let recipe: TrialRecipe
        let runs: [TrainingOptions]
        /// The rows on which their final models are judged.
        let figures: EvaluationFigures
        /// The counted work of one run.
        var work = 0.0
        var stepsPerPass = 1

        /// The indices of the runs that share each pass over the rows.
        var passes: [[Int]] {
            Array(runs.indices).grouped { runs[$0].seed }.flatMap { sameSeed -> [[Int]] in
                sameSeed.count <= stepsPerPass ? [sameSeed] : sameSeed.map { [$0] }
            }
        }
    }

    /// Makes one run alone on the machine, and evaluates nothing.
    private func train(_ options: TrainingOptions, _ recipe: TrialRecipe) throws -> TrialResult {
        try train([Trials(recipe: recipe, runs: [options], figures: [])])[0].get()[0]
    }

    /// Returns the results of each element of `all`, or its first error.
    private func train(_ all: [Trials]) -> [Result<[TrialResult], any Error>] {
        call.observer.progress(nil)
        // If the longest passes came last, most cores would wait for them.
        let longestFirst = all.enumerated().sorted { $0.element.work > $1.element.work }
        let passes = longestFirst.flatMap { owner, trials in trials.passes.map { (owner: owner, runs: $0) } }
        guard !passes.isEmpty else { return [] }
        let width = passes.count > 1 ? width(of: all.map(\.recipe)) : 1
        let outcomes = Result {
            try make(passes, width: width, on: all[0].recipe.threads) { pass, team, ranks, stop in
                let trials = all[pass.owner]
                return Result {
                    try TrialResult.all(
                        trials.recipe.problem, workers: trials.recipe.workers, pass.runs.map { trials.runs[$0] },
                        evaluating: trials.figures, team: team, ranks: ranks, stop: stop)
                }
            }
        }
        return all.indices.map { owner in
            Result {
                // Collect the results of its passes, in the order of its runs.
                let ownedPasses = try zip(passes, outcomes.get()).filter { $0.0.owner == owner }
                return try ownedPasses.flatMap { try zip($0.runs, $1.get()) }.sorted { $0.0 < $1.0 }.map(\.1)
            }
        }
    }

    /// Makes `jobs` one after the other on `threads`, or `width` at a time on one thread each.
    private func make<Job: Sendable, Outcome: Sendable>(
        _ jobs: [Job], width: Int, on threads: (team: Placement, ranks: Placement?)?,
        by make: @Sendable (Job, WorkerTeam, WorkerTeam?, StopRequest) throws -> Outcome
    ) throws -> [Outcome] {
        guard width > 1 else {
            let wanted = [threads?.team, threads?.ranks]
            if teams?.threads != wanted { teams = nil }
            let team = try teams?.team ?? WorkerTeam(placement: threads?.team ?? .unpinned(workers: 1))
            let ranks = try teams?.ranks ?? threads?.ranks.map { try WorkerTeam(placement: $0) }
            teams = (wanted, team, ranks)
            return try jobs.map { try make($0, team, ranks, call.stop) }
        }
        var results: [Int: Outcome] = [:]
        try sideBySide.make(jobs, width: width, stop: call.stop) { job, team, stop in
            try make(job, team, nil, stop)
        } _: { ended in
            for (index, result) in ended { results[index] = result }
        }
        guard results.count == jobs.count else { throw CancellationError() }
        return jobs.indices.compactMap { results[$0] }
    }

    // MARK: Long runs

    func measureTau(of config: Config, rows: Double) throws {
        for index in missingRuns(of: config) {
            let recipe = TrialRecipe(try run(of: config))
            var options = recipe.measuringTau(rows: rows, step: config.plan.safeStep)
            options.reseed(longRuns.runs[index].options.seed)
            // If this run fails, the long run measures tau, or reports the error.
            var tauRun = try? Stage.training.time { try train(options, recipe) }.tau
            tauRun?.staleness.fitLaw()
            longRuns.runs[index].tauRun = tauRun
        }
    }

    func makeRuns(of configs: [Config]) throws {
        teams = nil
        for config in configs {
            for index in runs(of: config) {
                if let tuning = config.tuning { longRuns.runs[index].use(tuning) }
                guard longRuns.runs[index].lacksTuning, !isStopped else { continue }
                let note = "\(Setting("budget")) left no time to tune some runs; raise it in a new study"
                longRuns.runs[index].origin.notes.append(Note(note))
            }
        }
        try longRuns.run(call, only: Set(configs.flatMap(runs(of:))))
        // A single worker that a straggler slows down needs a control run for its speed-up.
        let disturbed = configs.filter { prepared($0).runs[0].workers == 1 }.flatMap(repeatableRuns)
        try? explain(disturbed.filter { $1.identity?[.straggler] != nil }.map { ($0.index, StudyScope()) })
    }

    func makeRepeats(_ orders: [RepeatOrder]) throws {
        let jobs = try orders.flatMap { config, count, stepSize in
            var scope = prepared(config).scope
            scope.repeatCount = count
            scope.measuresControls = false
            if prepared(config).runs[0].searchesStepSize {
                var single = try run(of: config.single, isSearched: true).options
                single.stepSize.start = stepSize ?? single.stepSize.start
                scope.searchedWithOneWorker = single
            }
            return repeatableRuns(of: config).map { ($0.index, scope) }
        }
        try explain(jobs)
    }

    func makeControls(of config: Config, seconds: Double) throws {
        let pending = repeatableRuns(of: config).filter { $1.gradientError == nil && $1.controls == nil }
        var scope = StudyScope()
        scope.measuresControls = true
        scope.secondsOfControls = seconds / Double(pending.count)
        try explain(pending.map { ($0.index, scope) })
    }

    /// Makes the repeats and control runs that each scope asks for, and adds their results to the record at its index.
    private func explain(_ orders: [(index: Int, scope: StudyScope)]) throws {
        let jobs = orders.compactMap { index, scope in
            longRuns.records[index].map {
                (index: index, run: longRuns.withKnownComputeTime(longRuns.runs[index]), record: $0, scope: scope)
            }
        }
        let width = jobs.allSatisfy(\.run.isIndependentOfLoad) ? jobs.map(\.run).width(most: call.mostAtOnce) : 1
        // Jobs that cannot run side by side each need the threads of their own run.
        let groups = width > 1 ? [jobs] : jobs.map { [$0] }
        for group in groups {
            call.observer.progress(nil)
            let threads = (group[0].run.placement, group[0].run.rankPlacement)
            let records = try Stage.controls.time {
                try make(group, width: width, on: threads) { job, team, ranks, stop in
                    var record = job.record
                    let run = job.run
                    let explainer = try RunExplainer(
                        run.problem, workers: run.workers, run.options, team: team, ranks: ranks, stop: stop)
                    let notes = explainer.explain(&record, job.scope)
                    record.notes += notes.filter { !record.notes.contains($0) }
                    return record
                }
            }
            for (job, record) in zip(group, records) {
                longRuns.records[job.index] = record
                if record.repeats.count < job.scope.repeatCount { closedRuns.insert(job.index) }
            }
        }
    }
}
