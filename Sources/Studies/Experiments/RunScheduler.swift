// Executes the runs of an experiment: one at a time on real clocks, and concurrently in virtual time. Prints nothing.
// The main thread uses this code, and starts the threads for concurrent runs.

internal import Measurement
internal import Messaging
internal import Platform
internal import Training

/// Executes the runs that have no record yet.
final class RunScheduler {
    var runs: [PreparedRun]
    /// The record of each run; nil until it has ended.
    var records: [RunRecord?]
    /// For each series, the indices of its runs in `runs`.
    let series: [Range<Int>]
    /// For each run, the indices of all runs in its series.
    private let seriesOfRun: [Range<Int>]
    /// The indices of the runs that another program executes.
    var skipped: Set<Int> = []
    let team: WorkerTeam
    let machine: Topology
    private var chooser: WorkerChooser
    private var pilot: Pilot
    /// The seconds per minibatch that the first run measured. Later runs reuse the value, so that the comparison is
    /// fair.
    var computeSeconds: [Minibatch: Double] = [:]

    /// The trials that all searches for step sizes have made.
    var trialCount = 0

    /// One of `runs`, or a trial of it.
    private struct Job {
        let index: Int
        /// What a tuning trial tries; nil for the run itself.
        var candidate: StepSearch.Candidate?
        var isTrial: Bool { candidate != nil }
        /// Takes the result, and the team that evaluated it if the job ran alone.
        let end: (TrainingResult, WorkerTeam?) -> Void
    }

    /// A key for minibatches that take the same time to compute.
    struct Minibatch: Hashable {
        let rows: Int
        let parameters: Int
        let isVirtual: Bool

        init(_ run: PreparedRun) {
            rows = run.options.batchSize
            parameters = run.problem.parameterCount
            isVirtual = run.options.clock.kind.isVirtual
        }
    }

    /// The arguments of `run`.
    struct Call {
        let mostAtOnce: Int
        let stop: StopRequest
        /// Gets the record of an unfinished run after each evaluation.
        let checkpoint: ((RunRecord) -> Void)?
        let observer: ExperimentObserver
    }

    /// Runs that have the same placement as `team` reuse its threads.
    init(_ series: [[PreparedRun]], on machine: Topology, team: WorkerTeam) {
        runs = series.flatMap(\.self)
        self.machine = machine
        self.team = team
        records = Array(repeating: nil, count: runs.count)
        chooser = WorkerChooser(on: machine)
        pilot = Pilot(on: machine)
        var ranges: [Range<Int>] = []
        for seeds in series {
            let first = ranges.last?.upperBound ?? 0
            ranges.append(first..<first + seeds.count)
        }
        self.series = ranges
        seriesOfRun = ranges.flatMap { repeatElement($0, count: $0.count) }
    }

    /// Adopts the records of an earlier process. The remaining seeds of a series get the worker count and the step size
    /// that were chosen for its finished seeds.
    func take(_ finished: [RunRecord?]) throws(InputError) {
        // The stored times of a minibatch replace any that this process has measured.
        computeSeconds = [:]
        for case (let index, let record?) in finished.enumerated() {
            records[index] = runs[index].labelled(record)
            learn(from: record, of: index)
            if runs[index].awaitsPilot, let pilot = record.pilot {
                for other in seriesOfRun[index] { runs[other].use(pilot) }
            }
            guard runs[index].tuner != nil || runs[index].lacksTuning, let tuning = record.tuning else { continue }
            for other in seriesOfRun[index] { runs[other].use(tuning) }
        }
        for seeds in series where runs[seeds.lowerBound].workerChoice != nil {
            let first = finished[seeds].compactMap(\.self).first
            guard let choice = first?.workerChoice else { continue }
            for index in seeds { try runs[index].use(choice, on: machine) }
            chooser.remember(choice, of: runs[seeds.lowerBound])
        }
    }

    /// Makes the missing runs among the indices `only`. Default: among all.
    func run(_ call: Call, only: Set<Int>? = nil) throws {
        let wanted = only ?? Set(runs.indices)
        for index in wanted where records[index]?.status == .interrupted { records[index] = nil }
        func isMissing(_ index: Int) -> Bool {
            records[index] == nil && wanted.contains(index) && !skipped.contains(index)
        }
        func makeMissing(_ indices: [Int]) throws {
            let jobs = indices.filter(isMissing).map { index in
                Job(index: index) { result, team in
                    self.records[index] = result.record
                    call.observer.finished(index, result, team)
                }
            }
            try make(jobs, call)
        }
        // Tune only a few series at a time and then run them, so that a long sweep has results to save early on.
        var untuned = series.filter { runs[$0.lowerBound].awaitsStepSize && $0.contains(where: isMissing) }[...]
        while let first = untuned.first {
            let isVirtual = runs[first.lowerBound].options.clock.kind.isVirtual
            let group = Array(untuned.prefix(isVirtual ? max(1, call.mostAtOnce) : 1))
            untuned.removeFirst(group.count)
            try findStepSizes(of: group, call)
            try makeMissing(group.flatMap(\.self))
        }
        try chooseWorkers(of: series.filter { $0.contains(where: isMissing) }, stop: call.stop)
        try makeMissing(Array(runs.indices))
    }

    /// Gives these series their step sizes by a pilot or by tuning, unless a stop is requested.
    func findStepSizes(of series: [Range<Int>], _ call: Call) throws {
        for seeds in series where runs[seeds.lowerBound].awaitsPilot && !call.stop.isRequested {
            let run = runs[bySeed(seeds)[0]].forPilot
            let result = try Stage.pilot.time {
                try pilot.search(for: run, mostAtOnce: call.mostAtOnce, stop: call.stop)
            }
            guard let result else { break }
            for index in seeds { runs[index].use(result) }
        }
        try chooseWorkers(of: series, stop: call.stop)
        let tuned = series.filter { runs[$0.lowerBound].tuner != nil }
        if !tuned.isEmpty { try Stage.tuning.time { try tune(tuned, call) } }
    }

    /// Gives all seeds of these series their final workers and layout, unless a stop is requested.
    private func chooseWorkers(of series: [Range<Int>], stop: StopRequest) throws {
        for seeds in series where runs[seeds.lowerBound].awaitsWorkers && !stop.isRequested {
            guard let choice = try Stage.choosingWorkers.time({ try chooser.choice(for: runs[seeds.lowerBound]) })
            else {
                continue
            }
            for index in seeds { try runs[index].use(choice, on: machine) }
        }
    }

    /// The runs of a series, sorted by seed. Tuning uses this order, so its result does not depend on how the seeds
    /// were listed.
    private func bySeed(_ series: Range<Int>) -> [Int] {
        series.sorted { runs[$0].options.seed < runs[$1].options.seed }
    }

    /// Gives these series their step sizes, unless a stop is requested.
    private func tune(_ series: [Range<Int>], _ call: Call) throws {
        var tuners = series.compactMap { runs[$0.lowerBound].tuner }
        while !call.stop.isRequested {
            var jobs: [Job] = []
            for (position, seeds) in series.enumerated() {
                if runs[seeds.lowerBound].options.hasHostedSteps && tuners[position].search.hasNoEffect {
                    throw InputError(
                        at: Setting("tune"),
                        found: "the same result at every step size for \(runs[seeds.lowerBound].label)",
                        expected:
                            "code that uses it: give your optimizer lr=worker.step_size at each step, or use worker.descend()"
                    )
                }
                let ordered = bySeed(seeds)
                for task in tuners[position].next {
                    let index = ordered[task.seed]
                    let job = Job(index: index, candidate: task.candidate) { result, _ in
                        tuners[position].add(result.record, of: task, isTarget: self.runs[index].options.isTarget)
                        self.trialCount += 1
                    }
                    jobs.append(job)
                }
            }
            if jobs.isEmpty { break }
            try make(jobs, call)
        }
        if call.stop.isRequested { return }
        for (seeds, tuning) in zip(series, tuners.map(\.result)) {
            for index in seeds { runs[index].use(tuning) }
        }
    }

    /// The first run starts even after a stop request, so that there is always a record and a model. So does a run
    /// whose tau is already measured, because only its record can show that.
    private func mayStart(_ job: Job, _ call: Call) -> Bool {
        guard call.stop.isRequested else { return true }
        let hasTau = runs[job.index].tauRun != nil && !runs[job.index].callsHost
        return !job.isTrial && (hasTau || records.allSatisfy { $0 == nil })
    }

    /// Executes the jobs. Those whose results do not depend on the machine's load run concurrently.
    private func make(_ jobs: [Job], _ call: Call) throws {
        let width = call.stop.isRequested ? 1 : jobs.map { runs[$0.index] }.width(most: call.mostAtOnce)
        var together: [Job] = []
        for job in jobs where mayStart(job, call) {
            if width > 1 && run(job).isIndependentOfLoad { together.append(job) } else { try makeAlone(job, call) }
        }
        if together.count > 1 { try Stage.training.time { try makeTogether(together, width: width, call) } }
        // A single job needs no concurrency. After a stop request, the first job may still have to make a record.
        if let job = together.first, together.count == 1 || call.stop.isRequested, mayStart(job, call) {
            try makeAlone(job, call)
        }
    }

    /// Returns how many runs can execute concurrently, from 1 to `most`. Each run has `workers` workers and needs
    /// `bytes` of memory. Together they take at most half of `freeBytes`. Nil stands for no limit.
    static func width(
        _ most: Int, bytes: Int, workers: Int, freeBytes: Int? = availableMemoryBytes(),
        freeAddresses: Int? = availableAddressBytes()
    ) -> Int {
        // The stack of each rank takes two of the 65,530 mappings that Linux allows by default. Each of a run's two
        // threads reserves addresses for its stack and for an arena of malloc.
        let mostRanks = 16_384
        let addressesOfThreads = 160 << 20
        let addressesPerRank = 512 << 10
        let addresses = bytes + workers * addressesPerRank + addressesOfThreads
        let byMemory = (freeBytes ?? .max) / 2 / max(1, bytes)
        let byAddresses = (freeAddresses ?? .max) / addresses
        return max(1, min(most, mostRanks / workers, byMemory, byAddresses))
    }

    /// The run or tuning trial that `job` executes.
    private func run(_ job: Job) -> PreparedRun {
        withKnownComputeTime(job.candidate.map(runs[job.index].trial) ?? runs[job.index])
    }

    /// The run with the computation time that an earlier run has measured.
    func withKnownComputeTime(_ run: PreparedRun) -> PreparedRun {
        var run = run
        if run.options.clock.kind.isModel, run.options.clock.computeSeconds == nil,
            let seconds = computeSeconds[Minibatch(run)]
        {
            run.options.clock.computeSeconds = seconds
            run.options.clock.computeWasMeasured = true
        }
        return run
    }

    /// Stores the computation time that this run measured, for later runs to reuse.
    private func learn(from record: RunRecord, of index: Int) {
        if let exchange = record.exchange, exchange.computeWasMeasured, computeSeconds[Minibatch(runs[index])] == nil {
            computeSeconds[Minibatch(runs[index])] = exchange.computeSeconds
        }
    }

    private func makeAlone(_ job: Job, _ call: Call) throws {
        let run = run(job)
        let runTeam = run.placement == team.placement ? team : try WorkerTeam(placement: run.placement)
        // A probe for each seed and trial would slow down many short runs.
        let probesLoad = !job.isTrial && job.index == seriesOfRun[job.index].lowerBound
        let result = try run.make(team: runTeam, stop: call.stop, probesLoad: probesLoad, checkpoint: call.checkpoint) {
            call.observer.progress(job.isTrial ? nil : (job.index, $0))
        }
        learn(from: result.record, of: job.index)
        job.end(result, runTeam)
    }

    private func makeTogether(_ jobs: [Job], width: Int, _ call: Call) throws {
        let tasks = jobs.map { run($0) }
        try tasks.makeSideBySide(width: width, stop: call.stop) { ended in
            for (index, var result) in ended {
                // Record the requested placement, as a run that executes alone does.
                result.record.settings.placement = tasks[index].placement.rule.description
                jobs[index].end(result, nil)
            }
            call.observer.progress(nil)
        }
    }
}
