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
    /// With `--partition by:COLUMN`: the rows of each worker. They determine the number of workers.
    let groups: RowGroups?
    private let start: StartingModel?
    let format: DataFormat
    private let survey: ProblemSurvey?
    /// A checksum of the rows, for `--resume`; nil if no record is written.
    let checksum: UInt64?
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
        if plan.given.workers != nil || plan.data.partition?.groupColumn == nil {
            _ = try plan.jobs(on: format, workers: workers)
        }
        rows = try plan.data.read(input, like: start, team: team, output: plan.output)
        try start?.check(rows)
        groups = try rows.groups(of: plan.data)
        files = try Self.compare(rows, groups, plan.data)
        checksum = plan.given.json == nil ? nil : rows.checksum &+ (groups?.checksum ?? 0)
        survey = plan.stepsByTheory ? try Self.survey(rows, plan, start, team) : nil
    }

    /// Shares the rows of `other`, whose plan reads the data in the same way.
    init(_ plan: TrainingPlan, sharing other: TrainingSession, isSameModel: Bool, team: WorkerTeam) throws {
        self.plan = plan
        (format, start, files, checksum) = (other.format, other.start, other.files, other.checksum)
        groups = other.groups
        algorithms = plan.algorithms(for: format)
        // The options about the data are those of `other`, which has checked them.
        try plan.data.check(format, of: other.rows.name, except: Options.data.options.map(\.facts.name))
        try start?.check(plan.data)
        rows = isSameModel ? other.rows : try other.rows.withModel(of: plan.data, like: start)
        if isSameModel, let known = other.survey {
            survey = known
        } else {
            survey = plan.stepsByTheory ? try Self.survey(rows, plan, start, team) : nil
        }
    }

    private static func survey(
        _ rows: any TrainingRows, _ plan: TrainingPlan, _ start: StartingModel?, _ team: WorkerTeam
    ) throws -> ProblemSurvey {
        let seed = plan.seeds[0]
        return try ProblemSurvey(rows.problem, team: team, start: start?.parameters(for: rows, seed: seed), seed: seed)
    }

    /// Uses rows that were already read.
    init(_ plan: TrainingPlan, rows: any TrainingRows) {
        self.plan = plan
        self.rows = rows
        format = rows.format
        algorithms = plan.algorithms(for: format)
        (start, survey, files, checksum, groups) = (nil, nil, nil, nil, nil)
    }

    /// Returns the runs with `workers` workers, after checking each against the data. `evaluators` is the number of
    /// threads that evaluate. With `choosesWorkers`, a trial may give an algorithm in shared memory fewer workers.
    func jobs(workers: Int, evaluators: Int, choosesWorkers: Bool = false) throws -> [TrainingJob] {
        try groups?.require(workers: workers)
        let (problem, priced) = (rows.problem, plan.given.asParameters)
        if let priced { try plan.given.checkNetwork(scale: Double(priced) / Double(problem.parameterCount)) }
        let all = try plan.jobs(on: format, workers: workers, rowsPerWorker: rowsPerWorker(workers: workers)) {
            usual, batchSize in
            sweep.map {
                problem.epochsForStaleness(workers: min($0.workers, $0.cores), batchSize: batchSize, usual: usual)
            } ?? usual
        }
        if plan.given.targetAccuracy != nil && !rows.mayPredictClasses {
            throw InputError(
                at: "\(Options.run.targetAccuracy)",
                "needs a model that predicts classes; use \(Options.run.targetLoss)")
        }
        var choice: RunRecord.WorkerChoice?
        var firstSeed: TrainingOptions?
        return try all.map { job in
            // To check thousands of runs takes seconds.
            if console.host?.stop.isRequested == true { throw CancellationError() }
            var job = job
            job.options.files = files
            job.options.rowGroups = groups
            job.options.epochs = try TrainingRun.epochs(problem: problem, workers: job.workers, options: job.options)
            job.options.mostComparedWorkers = sweep?.workers ?? 1
            job.options.isOnlyRun = all.count == 1 && !plan.isSweep && !plan.isPart
            if let start {
                job.model = start.path
                job.options.startParameters = start.parameters(for: rows, seed: job.options.seed)
            }
            // Messages take as long as those of a model with this many parameters.
            if let priced { try job.options.clock.price(problem.parameterCount, as: priced) }
            if let survey, plan.stepsByTheory {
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
            if job.index.isMultiple(of: plan.seeds.count) { firstSeed = job.options }
            if plan.given.tune != nil { job.searchOptions = firstSeed }
            job.memoryBytes = try TrainingRun.memoryBytes(
                problem: problem, workers: job.workers, evaluators: choice?.workers ?? evaluators, options: job.options)
            return job
        }
    }

    /// What the user should know before the runs. Notes on the rows take a pass over them, so they are optional.
    func notes(on jobs: [TrainingJob], withRows: Bool) -> [String] {
        var notes = (withRows ? rows.notes : []) + processNotes(workers: jobs.first?.workers ?? 1)
        if let job = jobs.first, let cost = job.options.clock.kind.cost, cost.links != nil {
            let servers = jobs.compactMap { try? $0.servers(on: rows.problem) }.max() ?? 0
            notes += cost.notes(workers: job.workers, servers: servers)
        }
        notes += partitionNotes(on: jobs)
        notes += [batchSizeNote(jobs), console.host?.stepSizeNote(jobs)].compactMap(\.self)
        if jobs.contains(where: { $0.options.order == .blocks }), rows.problem.liesByLabel {
            notes.append(
                "\(rows.name) is sorted by label, so most blocks of rows have a single class; "
                    + "\(Options.run.order) shuffled trains better")
        }
        return notes
    }
}
