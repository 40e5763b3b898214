// Reads the data of a variant and prepares its runs. The main thread uses it.

import CommandOptions
import Datasets
import Experiments
import Measurement
import Messaging
import Platform
import Preparation
import Reporting
import SwitchModel
import Theory
import Training

/// A variant with its data and everything else that its runs share.
struct LoadedVariant {
    let plan: CheckedVariant
    let rows: any TrainingRows
    let algorithms: [Algorithm]
    /// The rows of each process, if each has a file of its own.
    let files: [ProblemSummary.Rows]?
    /// With `--partition by:COLUMN`: the rows of each worker. They determine the number of workers.
    let groups: RowGroups?
    private let start: StartingModel?
    let format: DataFormat
    private let survey: ProblemSurvey?
    /// What the rows and the model contribute to the identity of a run.
    private let problemIdentity: RunIdentity
    let machine: Topology
    /// Its place among the variants of the command.
    var number = 0
    /// For `staleness` on the native clock: the largest number of workers, and the number of cores.
    var largest: (workers: Int, cores: Int)?

    /// Reads the rows with the threads of `team`. Checks that do not need the rows come first, because reading can take
    /// long.
    init(_ plan: CheckedVariant, on machine: Topology, team: WorkerTeam, workers: Int) throws {
        (self.plan, self.machine) = (plan, machine)
        let input = try plan.data.open()
        start = try plan.given.modelIn.map { path throws(InputError) in try StartingModel(path, for: input) }
        try start?.check(plan.data)
        if plan.given.workers != nil || plan.data.partition?.groupColumn == nil {
            _ = try plan.runOptions(on: input.format, workers: workers)
        }
        rows = try plan.data.read(input, like: start, team: team)
        // A table that has become sparse rows gets their defaults.
        format = rows.formatOfDefaults
        algorithms = plan.algorithms(for: format)
        try start?.check(rows)
        groups = try rows.groups(of: plan.data)
        files = try Self.compare(rows, groups, plan.data)
        problemIdentity = Self.identity(of: rows, groups, plan)
        survey = plan.stepsByTheory ? try Self.survey(rows, plan, start, team) : nil
    }

    /// Shares the rows of `other`, whose plan reads the data in the same way.
    init(_ plan: CheckedVariant, sharing other: LoadedVariant, isSameModel: Bool, team: WorkerTeam) throws {
        self.plan = plan
        (format, start, files, machine) = (other.format, other.start, other.files, other.machine)
        groups = other.groups
        algorithms = plan.algorithms(for: format)
        try start?.check(plan.data)
        rows = isSameModel ? other.rows : try other.rows.withModel(of: plan.data, like: start)
        problemIdentity = isSameModel ? other.problemIdentity : Self.identity(of: rows, groups, plan)
        if isSameModel, let known = other.survey {
            survey = known
        } else {
            survey = plan.stepsByTheory ? try Self.survey(rows, plan, start, team) : nil
        }
    }

    private static func identity(of rows: any TrainingRows, _ groups: RowGroups?, _ plan: CheckedVariant) -> RunIdentity
    {
        // Without a record or other variants, no other rows are compared with these.
        let checksRows = plan.given.json != nil || console.host != nil || plan.isPart
        var identity = RunIdentity(of: rows.problem, groups: groups?.checksum ?? 0, checksRows: checksRows)
        // The checksum covers these two, but errors and names of series can say more with them.
        identity[.label] = rows.format == .csv ? rows.networkRecord?.label : nil
        identity[.holdOut] = plan.data.holdOut.map {
            switch $0 {
            case .every(let count): "\(count)"
            case .share(let share): RunIdentity.number(100 * share) + "%"
            }
        }
        return identity
    }

    private static func survey(
        _ rows: any TrainingRows, _ plan: CheckedVariant, _ start: StartingModel?, _ team: WorkerTeam
    ) throws -> ProblemSurvey {
        let seed = plan.seeds[0]
        return try ProblemSurvey(rows.problem, team: team, start: start?.parameters(for: rows, seed: seed), seed: seed)
    }

    /// Uses rows that were already read.
    init(_ plan: CheckedVariant, on machine: Topology, rows: any TrainingRows) {
        (self.plan, self.machine) = (plan, machine)
        self.rows = rows
        format = rows.formatOfDefaults
        algorithms = plan.algorithms(for: format)
        // A run reports a column that the rows lack.
        (start, survey, files, groups) = (nil, nil, nil, try? rows.groups(of: plan.data))
        problemIdentity = Self.identity(of: rows, groups, plan)
    }

    /// Returns the checked runs with N `workers`, by algorithm and seed. The threads of `team` evaluate. With
    /// `choosesWorkers`, a trial may give an algorithm in shared memory fewer workers.
    func series(workers: Int, team: Placement, choosesWorkers: Bool = false) throws -> [[PreparedRun]] {
        try requests(workers: workers).enumerated().map { index, request in
            var request = request
            (request.team, request.choosesWorkers) = (team, choosesWorkers)
            var runs = try PreparedRun.all(of: request, on: machine, stop: console.host?.stop)
            for seed in runs.indices {
                runs[seed].place = (number, workers, index * runs.count + seed)
                describe(&runs[seed])
            }
            return runs
        }
    }

    /// One request for each algorithm.
    private func requests(workers: Int) throws -> [RunRequest] {
        try groups?.require(workers: workers)
        let (given, problem) = (plan.given, rows.problem)
        let priced = given.asParameters
        if let priced { try given.checkNetwork(scale: Double(priced) / Double(problem.parameterCount)) }
        let all = try plan.runOptions(on: format, workers: workers, rowsPerWorker: rowsPerWorker(workers: workers)) {
            usual, batchSize in
            largest.map {
                problem.epochsForStaleness(workers: min($0.workers, $0.cores), batchSize: batchSize, usual: usual)
            } ?? usual
        }
        if given.targetAccuracy != nil && !rows.mayPredictClasses {
            throw InputError(
                at: "\(Options.run.targetAccuracy)",
                "needs a model that predicts classes; use \(Options.run.targetLoss)")
        }
        return try all.map { options in
            var options = options
            options.files = files
            options.rowGroups = groups
            options.mostComparedWorkers = largest?.workers ?? 1
            if plan.variesWorkers, try given.workerCounts()?.contains(1) ?? true { options.probing = .forSpeedUp }
            options.isOnlyRun = all.count == 1 && plan.seeds.count == 1 && !plan.variesWorkers && !plan.isPart
            // Messages take as long as those of a model with this many parameters.
            if let priced { try options.clock.price(problem.parameterCount, as: priced) }
            var request = RunRequest(problem: problem, workers: workers, options: options, seeds: plan.seeds)
            request.problemIdentity = problemIdentity
            request.problemIdentity?["code"] = console.parts.fingerprint(of: options)
            request.placement = try given.placementPolicy()
            (request.tunesStepSize, request.tuningTrials) = (given.tune != nil, given.tune?.trials)
            request.namesSchedule = given.stepSize != nil
            request.survey = plan.stepsByTheory ? survey : nil
            if let start { request.startParameters = { start.parameters(for: rows, seed: $0) } }
            if given.processes != nil { request.placeOwnRanks = given.place(ranks:) }
            if let variant = plan.variant {
                (request.label, request.swept, request.ownOptions) = (variant.label, variant.swept, variant.own)
            }
            return request
        }
    }

    /// Adds what only the command knows, such as the options as if the run had been typed alone.
    private func describe(_ run: inout PreparedRun) {
        let names = Options.run
        var texts = plan.given.texts(without: [names.jobs.facts, Options.output.resume.facts])
        if plan.isPart {
            texts[names.algorithm.facts.name] = run.options.algorithm.description
            if texts.removeValue(forKey: names.seeds.facts.name) != nil {
                texts[names.seed.facts.name] = "\(run.options.seed)"
            }
            if plan.variesWorkers { texts[names.workers.facts.name] = "\(run.workers)" }
            if run.options.exchange.codec == nil { texts[Options.exchange.codec.facts.name] = nil }
        }
        run.origin.options = texts.isEmpty ? nil : texts
        (run.origin.modelIn, run.origin.network) = (start?.path, rows.networkRecord)
        run.origin.dataName = files == nil ? nil : plan.data.path
    }

    /// What the user should know before the runs, of which `runs` has one seed for each algorithm. Notes on the rows
    /// take a pass over them, so they are optional.
    func notes(on runs: [PreparedRun], withRows: Bool) -> [String] {
        var notes = (withRows ? rows.notes : []) + processNotes(workers: runs.first?.workers ?? 1)
        if let run = runs.first, let cost = run.options.clock.kind.cost, cost.links != nil {
            let servers = runs.map { max(0, $0.ranks - ($0.options.algorithm.facts.isSerial ? 1 : $0.workers)) }
            notes += cost.notes(workers: run.workers, servers: servers.max() ?? 0)
        }
        notes += partitionNotes(on: runs)
        notes += [batchSizeNote(runs), console.host?.stepSizeNote(runs)].compactMap(\.self)
        if runs.contains(where: { $0.options.order == .blocks }), rows.problem.liesByLabel {
            notes.append(
                "\(rows.name) is sorted by label, so most blocks of rows have a single class; "
                    + "\(Options.run.order) shuffled trains better")
        }
        return notes
    }
}

extension TrainingRows {
    fileprivate var formatOfDefaults: DataFormat {
        problem is RatingsProblem ? .ratings : problem is LinearProblem || problem is SoftmaxProblem ? .libsvm : .csv
    }
}
