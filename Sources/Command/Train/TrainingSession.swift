// Reads the data of a training plan and prepares its runs. The main thread uses it.

import CommandLoops
import CommandOptions
import Datasets
import Measurement
import Messaging
import Platform
import Reporting
import SwitchModel
import Theory
import Training

/// A training plan with its data and everything else that its runs share.
struct TrainingSession {
    let plan: TrainingPlan
    let rows: any TrainingRows
    let algorithms: [Algorithm]
    /// The rows of each process, if each has a file of its own.
    let files: [ProblemSummary.Rows]?
    private let start: StartingModel?
    let format: DataFormat
    private let survey: ProblemSurvey?
    /// For `staleness` on the native clock: the largest number of workers in the sweep, and the number of cores.
    var sweep: (workers: Int, cores: Int)?

    /// Reads the rows with the threads of `team`. Checks that do not need the rows come first, because reading can take
    /// long.
    init(_ plan: TrainingPlan, team: WorkerTeam, workers: Int) throws {
        self.plan = plan
        let input = try plan.data.open()
        format = input.format
        algorithms = plan.algorithms(for: format)
        start = try plan.given.modelIn.map { path throws(InputError) in try StartingModel(path, for: input) }
        try start?.check(plan.data)
        _ = try plan.jobs(on: format, workers: workers)
        rows = try plan.data.read(input, like: start, team: team, output: plan.output)
        try start?.check(rows)
        files = try Self.compare(rows, plan.data)
        let seed = plan.seeds[0]
        survey =
            plan.stepsByTheory
            ? try ProblemSurvey(rows.problem, team: team, start: start?.parameters(for: rows, seed: seed), seed: seed)
            : nil
    }

    /// Uses rows that were already read.
    init(_ plan: TrainingPlan, rows: any TrainingRows) {
        self.plan = plan
        self.rows = rows
        format = rows.format
        algorithms = plan.algorithms(for: format)
        (start, survey, files) = (nil, nil, nil)
    }

    /// Returns the runs with `workers` workers, after checking each against the data. `evaluators` is the number of
    /// threads that evaluate. With `choosesWorkers`, a trial may give an algorithm in shared memory fewer workers.
    func jobs(workers: Int, evaluators: Int, choosesWorkers: Bool = false) throws -> [TrainingJob] {
        let (problem, priced) = (rows.problem, plan.given.asParameters)
        if let priced { try plan.given.checkNetwork(scale: Double(priced) / Double(problem.parameterCount)) }
        let all = try plan.jobs(on: format, workers: workers, rowsPerWorker: rowsPerWorker(workers: workers)) {
            usual, batchSize in
            sweep.map {
                problem.epochsForStaleness(workers: min($0.workers, $0.cores), batchSize: batchSize, usual: usual)
            } ?? usual
        }
        var choice: RunRecord.WorkerChoice?
        return try all.map { job in
            var job = job
            job.options.files = files
            job.options.mostComparedWorkers = sweep?.workers ?? 1
            job.options.isOnlyRun = all.count == 1 && !plan.isSweep
            if let start {
                job.model = start.path
                job.options.startParameters = start.parameters(for: rows, seed: job.options.seed)
            }
            // Messages take as long as those of a model with this many parameters.
            if let priced { try job.options.clock.price(problem.parameterCount, as: priced) }
            if let survey {
                let theory = try survey.forecast(job.options, workers: workers).record
                job.options.stepSize = try StepSize(nil).resolved(automatic: theory.stepSize, for: rows.name)
                job.theory = theory
            }
            // All seeds of an algorithm have the same number of workers.
            if choosesWorkers && job.index.isMultiple(of: plan.seeds.count) {
                choice = try WorkerCountTrial.choose(for: problem, options: job.options, cores: workers) {
                    count throws(InputError) in
                    try plan.given.place(workers: count).placement
                }
            }
            (job.workers, job.workerChoice) = (choice?.workers ?? workers, choice)
            try TrainingRun.check(
                problem: problem, workers: job.workers, evaluators: choice?.workers ?? evaluators, options: job.options)
            return job
        }
    }

    /// Prints `notices`, and notes on the data that the user should know before the runs.
    func note(_ notices: [String], _ jobs: [TrainingJob]) {
        plan.output.note(notices + rows.notes + processNotes(workers: jobs.first?.workers ?? 1))
        if let job = jobs.first, let cost = job.options.clock.kind.cost, cost.links != nil {
            let servers = jobs.compactMap { try? $0.servers(on: rows.problem) }.max() ?? 0
            plan.output.note(cost.notes(workers: job.workers, servers: servers))
        }
        if let note = batchSizeNote(jobs) { plan.output.note(note) }
        if jobs.contains(where: { $0.options.order == .blocks }), rows.problem.liesByLabel {
            plan.output.note(
                "\(rows.name) is sorted by label, so most blocks of rows have a single class; "
                    + "\(Options.run.order) shuffled trains better")
        }
    }
}
