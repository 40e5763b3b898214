// Turns the requests of `train` or `staleness` into checked runs. It prints nothing. The main thread uses this code.

internal import Datasets
package import Experiments
internal import Measurement
internal import Messaging
package import Platform
internal import Preparation
internal import Reporting
package import Training

/// All runs of an experiment, with their data and with the notes on them.
package struct ExperimentPlan {
    /// The runs of one algorithm, one per seed, with their variant: a point of the sweep, and its `loaded` data.
    package typealias Series = (loaded: VariantData, runs: [PreparedRun])

    package let machine: Topology
    /// The threads that have read the data.
    package let team: WorkerTeam
    /// With MPI, only process 0 has series. The other processes call `follow`.
    package var series: [Series] = []
    /// Text for the top of the output: why N was chosen, or how the workers are divided among MPI processes.
    package private(set) var head = ""
    /// What makes the runs a staleness study; nil for other experiments.
    package private(set) var study: StudyPlan?
    private var variants: [VariantData]

    /// Reads the data and checks all runs. If `resumed` names a record, the defaults follow the cores of its machine.
    package init(_ requests: [VariantRequest], resuming resumed: String?) throws {
        let first = requests[0]
        let machine = try Topology.ofThisMachine()
        if first.clock == .mpi { Blocks.limitThreads(to: WorkerCount.usual) }
        let stored = try resumed.map { try RunRecords.runs(in: $0) } ?? []
        // The following defaults apply to all variants or to none, so that their runs can be compared.
        var requests = requests
        if requests.contains(where: \.hasUntimedCodec) {
            for index in requests.indices { requests[index].comparesUntimedCodec = true }
        }
        if requests.allSatisfy(\.asksForExample) {
            for index in requests.indices { requests[index].studyExample() }
        }
        // All variants must train on the same features, and be judged by the same rows of the bundled flights.
        if try requests.allSatisfy({ try $0.mayScaleFeatures() }) {
            for index in requests.indices { requests[index].data.scalesAsNeeded = true }
        }
        if requests.allSatisfy(\.prefersHeldOutFlights) {
            for index in requests.indices { requests[index].holdOutFlights() }
        }
        self.machine = machine
        team = try WorkerTeam(placement: Self.readerPlacement(of: first, on: machine))
        variants = try VariantData.all(of: requests, on: machine, team: team)
        if let cores = stored.compactMap(\.defaults?.cores).first(where: (1...65_536).contains) {
            for index in variants.indices { variants[index].coresOfDefaults = cores }
        }
        try plan()
        if first.purpose == .staleness && !series.isEmpty { study = try planStudy(resuming: stored) }
    }

    /// The experiment that makes the runs. `options` returns the command's options for a variant, which its runs record.
    package func experiment(options: (VariantData) -> [String: String]? = { _ in nil }) -> Experiment {
        let runs = series.map { loaded, runs in
            options(loaded).map { texts in runs.map { $0.recording(texts, of: loaded.request) } } ?? runs
        }
        let experiment = Experiment(runs, on: machine, team: team)
        // Runs of a host program's model never overlap, because the model may have state, such as batch normalisation.
        let request = variants[0].request
        experiment.mostAtOnce =
            runs[0][0].callsHost ? 1 : request.jobs ?? request.placement.defaultWorkerCount(on: machine)
        return experiment
    }

    /// The plan of a quick study of the first variant, on the rows that this plan has read.
    func quickStudy() throws -> ExperimentPlan {
        var quick = self
        quick.variants = [variants[0].forPreview]
        try quick.plan()
        quick.study = try quick.planStudy(resuming: [])
        return quick
    }

    /// Places the threads that read the data. If the user gave N for a single training variant, its workers do the
    /// reading.
    private static func readerPlacement(of request: VariantRequest, on machine: Topology) throws(InputError)
        -> Placement
    {
        if !request.hasOtherVariants, request.purpose == .training, !request.clock.hasWorkersElsewhere,
            let workers = request.workers?.first
        {
            return try Placement(request.placement, workers: workers, on: machine)
        }
        return try helperPlacement(
            request.problem == nil ? request.data.readers(on: machine) : 1, for: request, on: machine)
    }

    /// Places threads that only read or evaluate. An MPI process uses few of them, because it may share its machine.
    private static func helperPlacement(_ count: Int, for request: VariantRequest, on machine: Topology)
        throws(InputError)
        -> Placement
    {
        let most = min(
            request.placement.defaultWorkerCount(on: machine), request.clock == .mpi ? WorkerCount.usual : .max)
        let threads = min(count, most)
        // Skip the CPUs that the MPI processes with lower numbers take.
        let earlierThreads = request.clock == .mpi ? SharedCPUs.earlierProcesses.count * threads : nil
        return try Placement(request.placement, workers: threads, after: earlierThreads, on: machine)
    }

    /// Fills `series` and `head` from the variants.
    private mutating func plan() throws {
        series = []
        head = ""
        if let group = variants[0].request.processes?.group, !group.isLeader { return }
        var lines: [String] = []
        var rowNotes: [AnyHashable: [String]] = [:]
        for loaded in variants {
            let request = loaded.request
            let firstSeries = series.count
            let dataNotes = rowNotes[request.keys.rows] ?? loaded.rows.notes
            rowNotes[request.keys.rows] = dataNotes
            let runNotes =
                try request.purpose == .staleness ? addStalenessRuns(of: loaded) : addTrainingRuns(of: loaded, &lines)
            // If a limit on the usable cores has lowered the default N, tell the user.
            let isLimitedByCores =
                request.workers == nil && !request.clock.hasWorkersElsewhere && loaded.hasCoresOfThisMachine
                && machine.defaultWorkerCount < machine.usableCoreCount
            let limits = isLimitedByCores ? try Placement(request.placement, on: machine).notices : []
            let slowClock = request.clock == .virtual ? [] : [ClockCost.warning].compactMap(\.self)
            add((machine.notices + slowClock + limits + dataNotes + runNotes).distinct, to: firstSeries..<series.count)
        }
        // If the variants differ in N, the table shows N and this line is omitted.
        let headLines = lines.filter { !$0.isEmpty }
        let showsHead = Set(headLines).count == 1 || variants[0].request.clock == .mpi
        head = showsHead ? headLines.last ?? "" : ""
        removeDuplicateRuns()
    }

    /// Adds the notes to all runs of the series with these indices.
    mutating func add(_ notes: [String], to places: Range<Int>) {
        let notes = notes.map { Note($0) }
        for index in places {
            for seed in series[index].runs.indices { series[index].runs[seed].origin.notes += notes }
        }
    }

    /// The checked runs of a variant with N `workers`, by algorithm and seed.
    private func runs(of loaded: VariantData, workers: Int) throws -> [[PreparedRun]] {
        try loaded.series(workers: workers, team: placement(of: workers, for: loaded))
    }

    /// Places the threads that evaluate a variant's runs with N `workers`.
    func placement(of workers: Int, for loaded: VariantData) throws(InputError) -> Placement {
        let request = loaded.request
        if request.clock.hasWorkersElsewhere {
            let evaluators = request.problem == nil ? machine.threads(evaluating: loaded.rows.problem) : 1
            return try Self.helperPlacement(evaluators, for: request, on: machine)
        }
        if team.count == workers && team.placement.rule == request.placement { return team.placement }
        return try Placement(request.placement, workers: workers, on: machine)
    }

    /// Adds the runs of `train`, and appends a line that explains N to `lines`. Returns the notes on the runs.
    private mutating func addTrainingRuns(of loaded: VariantData, _ lines: inout [String]) throws -> [String] {
        let (workers, runsByAlgorithm) = try loaded.chooseWorkers { try runs(of: loaded, workers: $0) }
        series += runsByAlgorithm.map { (loaded, $0) }
        // If a timing trial chose N, the trial prints its own explanation. A serial algorithm has no use for N.
        let explainsWorkers = runsByAlgorithm.contains {
            $0[0].workerChoice == nil && !$0[0].options.algorithm.facts.isSerial
        }
        let line = workers.reason.map {
            "N      \(Quantity.plural(workers.count, "worker")), \($0); \(Setting.workers) sets N\n"
        }
        lines.append((explainsWorkers ? line : nil) ?? loaded.processLine(workers: workers.count))
        return runsByAlgorithm.flatMap { $0[0].placement.notices } + loaded.notes(on: runsByAlgorithm.map { $0[0] })
    }

    /// The worker counts of a study: as given, as the rows' partition demands, or doubling up to the cores or ranks.
    private static func studiedWorkerCounts(of loaded: VariantData) throws -> [Int] {
        if let given = loaded.request.workers { return given }
        if let groups = loaded.groups { return [groups.count] }
        guard let layout = loaded.request.processes else { return WorkerCount.doubling(upTo: loaded.cores) }
        let most = try loaded.mostWorkers(in: layout)
        return WorkerCount.doubling(upTo: most).filter { $0 <= most }
    }

    /// Adds the runs of `staleness`, by algorithm, number of workers and seed. Returns the notes on them.
    private mutating func addStalenessRuns(of variant: VariantData) throws -> [String] {
        var loaded = variant
        var notes = variant.request.algorithms.omissionNotes
        let request = variant.request
        var counts = try Self.studiedWorkerCounts(of: loaded)
        if request.clock == .native { loaded.largestWorkerCount = counts.max() }
        // A serial algorithm runs only once, because its result does not depend on the number of workers.
        if loaded.algorithms.allSatisfy(\.facts.isSerial) { counts = [counts[0]] }
        var byCount = [Int: [[PreparedRun]]]()
        var failures = [(count: Int, error: InputError)]()
        // Check the largest run first, as it is the most likely to be impossible. Only default counts may be left out.
        for count in counts.sorted(by: >) {
            do { byCount[count] = try runs(of: loaded, workers: count) } catch let error as InputError
                where request.workers == nil
            {
                failures.append((count, error))
            }
        }
        let most = byCount.keys.max() ?? 0
        if let first = failures.first {
            // A study needs a run with several workers.
            if most < 2 { throw first.error }
            notes.append(
                "the runs with N = \(failures.reversed().map { "\($0.count)" }.listed("and")) are left out: \(first.error)"
            )
        }
        let possible = counts.compactMap { byCount[$0] }
        for (number, algorithm) in loaded.algorithms.enumerated() {
            for byAlgorithm in possible.prefix(algorithm.facts.isSerial ? 1 : possible.count) {
                series.append((loaded, byAlgorithm[number]))
            }
        }
        notes += try addOptionalAlgorithms(beside: possible.map { $0[0][0] }, of: loaded)
        notes += loaded.studyNotes
        notes += possible.flatMap { $0[0][0].placement.notices }
        notes += loaded.notes(on: byCount[most, default: []].map { $0[0] })
        guard request.clock == .native else { return notes }
        let hasFewRows = most > 1 && loaded.rows.rowCount < 1_000 * most
        return notes + (hasFewRows ? ["with under 1,000 rows each, workers may barely overlap, which lowers tau"] : [])
    }

    /// Removes the points of a sweep that repeat an earlier one, such as `1e-2` after `0.01`, and adds a note on each.
    private mutating func removeDuplicateRuns() {
        // By label and N, and then by identity: the swept values of the first series with that identity.
        var firstSwept = [String: [RunIdentity: [String: String]]]()
        var notes = [String]()
        series.removeAll { _, runs in
            let run = runs[0]
            let name = "\(run.label) \(run.workers)"
            let first = firstSwept[name]?[run.identity] ?? run.swept
            firstSwept[name, default: [:]][run.identity] = first
            for (key, value) in run.swept.sorted(by: <) where first[key] != value {
                notes.append("\(key) \(value) gives the same run as \(first[key] ?? ""), which is made once")
            }
            return first != run.swept
        }
        add(notes.distinct, to: 0..<1)
    }

    /// The main loop of MPI processes other than process 0: joins each run that process 0 starts, until there are no
    /// more.
    package func follow(stop: StopRequest) throws {
        var preparedRuns = [PreparedRun]()
        // No run has 0 workers, so the first message always prepares runs.
        var preparedFor = (variant: 0, workers: 0)
        // Errors are ignored here: either process 0 has ended, or it reports the error itself.
        while var message = try? variants[0].request.processes?.group.receive(from: 0),
            let next = message.take(PreparedRun.Place?.self)
        {
            if preparedFor != (next.variant, next.workers) {
                preparedFor = (next.variant, next.workers)
                let byAlgorithm = try variants[next.variant].series(workers: next.workers, team: team.placement)
                preparedRuns = byAlgorithm.flatMap(\.self)
            }
            let run = preparedRuns[next.number]
            // Process 0 sends the values that it has chosen since the run was prepared.
            let stepSize = message.take(Double?.self) ?? run.options.stepSize.start
            let momentum = message.take(Double?.self)
            let denseShare = message.take(Double?.self)
            try run.starting(at: stepSize, momentum: momentum, denseShare: denseShare).follow(team: team, stop: stop)
        }
    }
}

extension PreparedRun {
    /// Adds to the run's record the options that would repeat this run alone.
    fileprivate func recording(_ options: [String: String], of request: VariantRequest) -> PreparedRun {
        var run = self
        var texts = options
        if request.hasOtherVariants {
            // If the algorithm was chosen automatically, leave it out. Naming it would change the batch size.
            texts[Setting.algorithm.name] =
                run.origin.defaults?.hasAutomaticAlgorithm == true ? nil : run.options.algorithm.description
            if texts.removeValue(forKey: Setting.seeds.name) != nil { texts[Setting.seed.name] = "\(run.options.seed)" }
            if request.purpose == .staleness { texts[Setting.workers.name] = "\(run.workers)" }
            if run.options.exchange.codec == nil { texts[Setting.codec.name] = nil }
        }
        run.origin.options = texts.isEmpty ? nil : texts
        return run
    }
}
