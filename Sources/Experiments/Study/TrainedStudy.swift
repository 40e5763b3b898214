// Trains what a study asks for, and keeps the results in the records of its runs. The main thread uses this code, and
// it starts the threads for concurrent trials.

import Losses
import Measurement
import Messaging
import Platform
import Training

/// The trials of a study on this machine.
final class TrainedStudy: StudyTrials {
    private static let onBudget = "\(Setting("budget")) left time for fewer "

    let entries: [StudyEntry]
    /// The first has the runs of the table, in the order of their entries. The second has those of the other lines,
    /// which are never made. It only searches for their step sizes, if the user has asked for that.
    private let table, others: RunScheduler
    var call: RunScheduler.Call
    /// The tables of interrupted runs in a resumed record.
    var storedTables: [LossTable] = []
    /// The runs that get no more repeats: those whose repeats have failed, and those of earlier versions.
    var closedRuns: Set<Int> = []
    private var teams: (threads: [Placement?], team: WorkerTeam, ranks: WorkerTeam?)?

    init(_ entries: [StudyEntry], _ table: RunScheduler, _ call: RunScheduler.Call) {
        self.entries = entries
        self.table = table
        self.call = call
        others = RunScheduler(entries.dropFirst(table.series.count).map(\.runs), on: table.machine, team: table.team)
    }

    var isStopped: Bool { call.stop.isRequested }

    /// The indices of a line's runs in the table.
    private func runs(of line: Int) -> Range<Int> { entries[line].role == .run ? table.series[line] : 0..<0 }

    /// The index of the run whose record holds the results of a line.
    private func holder(of line: Int) -> Int {
        switch entries[line].role {
        case .run: runs(of: line).lowerBound + entries[line].first
        case .rival(let other): holder(of: other)
        case .single: holder(of: entries.firstIndex { $0.single == line } ?? 0)
        }
    }

    private func finishedRuns(of line: Int) -> [(index: Int, record: RunRecord)] {
        runs(of: line).filter { !table.skipped.contains($0) }.compactMap { index in
            table.records[index].flatMap { $0.status != .interrupted && $0.updates > 0 ? (index, $0) : nil }
        }
    }

    private func repeatableRuns(of line: Int) -> [(index: Int, record: RunRecord)] {
        finishedRuns(of: line).filter { !closedRuns.contains($0.index) }
    }

    func progress(of line: Int) -> LineProgress {
        let role = entries[line].role
        let held = table.records[holder(of: line)]
        let records = runs(of: line).compactMap { table.records[$0] }.filter { $0.status != .interrupted }
        var progress = LineProgress()
        progress.awaitsStep = records.isEmpty && !table.skipped.isSuperset(of: runs(of: line))
        progress.isTuned = records.first?.tuning != nil
        progress.isRacedElsewhere = role == .single || table.skipped.contains(holder(of: line))
        progress.pairCount = repeatableRuns(of: line).map(\.record.pairs.count).min()
        progress.lacksControls = repeatableRuns(of: line).contains { $1.gradientError == nil && $1.controls == nil }
        if case .rival = role { return progress }
        progress.passOverRows = held?.exchange?.figures["passOverRows"] ?? 0
        if role == .run, let held, held.status == .completed { progress.rowsPerSecond = held.appliedRowsPerSecond }
        return progress
    }

    func stored(of line: Int) -> RaceResult? {
        let held = table.records[holder(of: line)]
        if case .rival = entries[line].role { return held?.rival?.race }
        return entries[line].role == .run ? held?.race : nil
    }

    var tables: [LossTable] { storedTables + table.records.flatMap { $0?.lossTables ?? [] } }

    /// A line's run with the lowest seed. With `isSearched`, it has the step size of the user's own search.
    private func run(of line: Int, isSearched: Bool = false) throws -> PreparedRun {
        let scheduler = entries[line].role == .run ? table : others
        let seeds = scheduler.series[scheduler === table ? line : line - table.series.count]
        others.computeSeconds = table.computeSeconds
        if isSearched { try scheduler.findStepSizes(of: [seeds], call) }
        if isStopped { throw CancellationError() }
        let run = table.withKnownComputeTime(scheduler.runs[seeds.lowerBound + entries[line].first])
        let clock = run.options.clock
        guard clock.kind.isModel, clock.computeSeconds == nil, !clock.straggler.isTrace else { return run }
        // Otherwise each trial would measure the time of a minibatch, and get another value.
        let own = Contestant(run)
        let seconds = try train([own.timed(rows: own.fewestRows)], own, evaluating: [])[0].computeSeconds
        table.computeSeconds[RunScheduler.Minibatch(run)] = seconds
        return table.withKnownComputeTime(run)
    }

    func givenStep(of line: Int) throws -> Double {
        let run = try run(of: line, isSearched: true)
        return run.options.stepSize.start ?? run.needs.stepSize
    }

    // MARK: Trials

    func make(_ trials: [Trial], of line: Int, delays: [[UInt64]]?) throws -> [(rows: Double, loss: Double)] {
        let itself = Contestant(try run(of: line))
        let own = delays.map(itself.replaying) ?? itself
        let options = trials.map { own.complete(rows: $0.place.rows, step: $0.place.stepSize, seed: $0.seed) }
        table.trialCount += trials.count
        let stage = entries[line].hasGivenStep ? Stage.controls : .tuning
        return try stage.time { try train(options, own, evaluating: own.figures) }.map { ($0.rows, $0.loss) }
    }

    func time(_ line: Int, rows: Double, seconds: Double?) throws -> (
        rows: Double, seconds: Double, delays: [[UInt64]]?
    ) {
        let run = try run(of: line)
        let own = Contestant(run)
        // In shared memory, the planned length decides how tau is recorded. Ranks would be slowed by a time limit.
        let limit = run.needs.isInPlace ? seconds : nil
        var options = own.timed(rows: limit == nil ? rows : run.usualRows)
        options.maxSeconds = limit
        let result = try Stage.controls.time { try train([options], own, evaluating: [])[0] }
        return (result.rows, result.seconds, result.delays)
    }

    private func train(_ runs: [TrainingOptions], _ own: Contestant, evaluating figures: EvaluationFigures) throws
        -> [TrialResult]
    {
        call.observer.progress(nil)
        let width = runs.count > 1 ? own.width(most: call.mostAtOnce) : 1
        return try make(runs, width: width, on: own.threads) { run, team, ranks, stop in
            try TrialResult(
                own.problem, workers: own.workers, run, evaluating: figures, team: team, ranks: ranks, stop: stop)
        }
    }

    /// Makes `jobs` one after the other on `threads`, or `width` at a time on one thread each.
    private func make<Job: Sendable, Result: Sendable>(
        _ jobs: [Job], width: Int, on threads: (team: Placement, ranks: Placement?)?,
        by make: @Sendable (Job, WorkerTeam, WorkerTeam?, StopRequest) throws -> Result
    ) throws -> [Result] {
        guard width > 1 else {
            let wanted = [threads?.team, threads?.ranks]
            if teams?.threads != wanted { teams = nil }
            let team = try teams?.team ?? WorkerTeam(placement: threads?.team ?? .unpinned(workers: 1))
            let ranks = try teams?.ranks ?? threads?.ranks.map { try WorkerTeam(placement: $0) }
            teams = (wanted, team, ranks)
            return try jobs.map { try make($0, team, ranks, call.stop) }
        }
        var results: [Int: Result] = [:]
        try jobs.makeSideBySide(width: width, stop: call.stop) { job, team, stop in
            try make(job, team, nil, stop)
        } _: { ended in
            for (index, result) in ended { results[index] = result }
        }
        guard results.count == jobs.count else { throw CancellationError() }
        return jobs.indices.compactMap { results[$0] }
    }

    // MARK: Long runs

    func makeRuns(tunings: [Int: StepSizeTuning]) throws {
        teams = nil
        for line in table.series.indices {
            for index in runs(of: line) {
                if let tuning = tunings[line] { table.runs[index].use(tuning) }
                guard table.runs[index].lacksTuning, !isStopped else { continue }
                let note = "\(Setting("budget")) left no time to tune some lines, so they get no price"
                table.runs[index].origin.notes.append(Note(note))
            }
        }
        try table.run(call)
        // A single worker that a straggler slows down needs a control run for its speed-up.
        let disturbed = table.series.indices.filter { entries[$0].runs[0].workers == 1 }.flatMap(repeatableRuns)
        try? explain(disturbed.filter { $1.identity?[.straggler] != nil }.map { ($0.index, StudyScope()) })
    }

    func makePairs(_ orders: [(line: Int, count: Int, stepSize: Double?)]) throws {
        let jobs = try orders.flatMap { line, count, stepSize in
            var scope = entries[line].scope
            scope.pairCount = count
            scope.explainsRun = false
            if entries[line].runs[0].searchesStepSize {
                var single = try run(of: entries[line].single ?? line, isSearched: true).options
                single.stepSize.start = stepSize ?? single.stepSize.start
                scope.searchedWithOneWorker = single
            }
            return repeatableRuns(of: line).map { ($0.index, scope) }
        }
        try explain(jobs)
    }

    func makeControls(of line: Int, seconds: Double) throws {
        let open = repeatableRuns(of: line).filter { $1.gradientError == nil && $1.controls == nil }
        var scope = StudyScope()
        scope.explainsRun = true
        scope.secondsOfControls = seconds / Double(open.count)
        try explain(open.map { ($0.index, scope) })
    }

    private func explain(_ orders: [(index: Int, scope: StudyScope)]) throws {
        let jobs = orders.compactMap { index, scope in
            table.records[index].map {
                (index: index, run: table.withKnownComputeTime(table.runs[index]), record: $0, scope: scope)
            }
        }
        let width = jobs.allSatisfy(\.run.isIndependentOfLoad) ? jobs.map(\.run).width(most: call.mostAtOnce) : 1
        for some in width > 1 ? [jobs] : jobs.map({ [$0] }) {
            call.observer.progress(nil)
            let threads = (some[0].run.placement, some[0].run.rankPlacement)
            let records = try Stage.controls.time {
                try make(some, width: width, on: threads) { job, team, ranks, stop in
                    var record = job.record
                    let run = job.run
                    let explainer = try RunExplainer(
                        run.problem, workers: run.workers, run.options, team: team, ranks: ranks, stop: stop)
                    let notes = explainer.explain(&record, job.scope)
                    record.notes += notes.filter { !record.notes.contains($0) }
                    return record
                }
            }
            for (job, record) in zip(some, records) {
                table.records[job.index] = record
                if record.pairs.count < job.scope.pairCount { closedRuns.insert(job.index) }
            }
        }
    }

    // MARK: Records

    func save(_ races: [RaceResult?], _ tables: [LossTable], lacking: [String]) {
        let own = table.records.indices.filter { table.records[$0] != nil && !table.skipped.contains($0) }
        guard let fallback = own.first else { return }
        let notes = lacking.isEmpty ? [] : [Note(Self.onBudget + lacking.joined(separator: " and ") + " than planned")]
        let rivals = entries.indices.filter { entries[$0].role != .run && entries[$0].role != .single }.map(holder)
        for index in own {
            // A study that is resumed with more workers has another rival.
            if !rivals.isEmpty && !rivals.contains(index) { table.records[index]?.rival = nil }
            table.records[index]?.lossTables = []
            table.records[index]?.notes.removeAll { $0.text.hasPrefix(Self.onBudget) }
            table.records[index]?.notes += notes
        }
        var saved: Set<RunIdentity> = []
        for (line, entry) in entries.enumerated() {
            let holder = holder(of: line)
            if tables[line].trialCount > 0, saved.insert(tables[line].identity).inserted {
                table.records[own.contains(holder) ? holder : fallback]?.lossTables.append(tables[line])
            }
            for (index, record) in finishedRuns(of: line) {
                table.records[index]?.estimatedMemoryBytes = record.estimatedMemoryBytes.map {
                    max($0, entry.peakBytes)
                }
            }
            // A result of a resumed record stays until a search replaces it.
            guard let race = races[line], race.own != nil || stored(of: line)?.own == nil else { continue }
            if entry.role == .run { table.records[holder]?.race = race }
            if case .rival = entry.role {
                table.records[holder]?.rival = RivalResult(
                    algorithm: entry.runs[0].options.algorithm.description, race: race)
            }
        }
        call.observer.amended()
    }
}
