// Lists the configurations of `relaxed staleness`, and the extra runs that each gets. The main thread uses
// this code.

internal import Experiments
internal import Measurement
internal import Messaging
internal import Platform
internal import Preparation
internal import Reporting
internal import Training

extension VariantData {
    /// Whether a host program is told of each evaluation. It may then end or change a run, which repeats could not
    /// follow.
    fileprivate var maySteerRuns: Bool { (request.problem as? HostedProblem)?.facts.reportsPoints == true }

    /// The notes on what a study leaves out.
    var studyNotes: [String] {
        let isSteered = maySteerRuns && request.repeats == nil && !request.isQuick
        guard isSteered else { return [] }
        return [
            "a callback may steer the runs, so they are not repeated; with \(Setting("repeats")), repeats run without it"
        ]
    }

    /// Whether the study finds the best step size of each run.
    var findsBestSteps: Bool { request.tunesEachConfig && request.algorithms.purpose == .staleness && !maySteerRuns }

    /// Whether the study may make extra runs of `run` with one worker. A host program's loop may fail with one worker,
    /// so it runs alone only if the user asks for that.
    func mayCompare(_ run: PreparedRun, counts: [Int]) -> Bool {
        run.needs.mayBeRepeated && (!run.options.algorithm.isHosted || counts.contains(1))
            && !(maySteerRuns && request.repeats == nil)
    }

    /// The extra runs that follow `run`. `counts` are the study's numbers of workers.
    func studyScope(of run: PreparedRun, counts: [Int]) -> StudyScope {
        var scope = StudyScope()
        if request.measuresOnlySpeed { return scope }
        let algorithm = run.options.algorithm
        let isLargest = run.workers == counts.max() || algorithm.facts.isSerial
        scope.measuresControls =
            isLargest && run.options.needsStaleness && run.needs.comparesGradients && request.needsDetails
        let hasExcessLoss = algorithm.facts.isSerial ? run.needs.hasTwin : run.workers > 1
        // On a modelled clock, the repeats also give the speed-up its error.
        let servesOnlyDetails = findsBestSteps && request.repeats == nil && request.clock == .native && run.workers > 1
        guard hasExcessLoss, mayCompare(run, counts: counts), request.needsDetails || !servesOnlyDetails else {
            return scope
        }
        // The repeats of all seeds are pooled, so each seed makes its share, rounded up.
        let seeds = request.seeds.count
        scope.repeatCount = ((request.repeats ?? Self.usualRepeats(of: run)) + seeds - 1) / seeds
        scope.callsHost = run.callsHost
        return scope
    }

    /// The default number of repeats. It depends on the work alone: three for long runs, and more for short ones.
    private static func usualRepeats(of run: PreparedRun) -> Int {
        // A unit of work is a row with up to 100 operations.
        let workOfRun = run.usualRows * max(1, run.problem.operationsPerRow / 100)
        let workOfAllRepeats = 2e6
        let most = run.options.clock.kind.isVirtual && !run.callsHost ? 16.0 : 8
        return Int(min(most, max(3, workOfAllRepeats / workOfRun)))
    }
}

extension ExperimentPlan {
    /// A note warns of control runs that need this many times the memory of training, unless the amount is trifling.
    /// Any study may set 64 MiB aside for spare models and rows.
    private static let surprisingMemory = (factor: 3, leastBytes: 80 << 20)

    /// The configurations of the study. They keep the lengths that the `stored` runs have.
    mutating func planStudy(resuming stored: [RunRecord]) throws -> StudyPlan {
        let request = series[0].loaded.request
        var configs = try series.indices.map { try prepareConfig(ofSeries: $0, resuming: stored) }
        let sweepPoints = Set(series.map(\.loaded.request.names.swept)).count
        let budget = request.budget ?? request.usualBudget * Double(sweepPoints)
        dropOnlyTimed(from: &configs, budget: budget, resuming: stored)
        let hasRepeats = configs.contains { $0.scope.repeatCount > 0 }
        if (request.repeats ?? 0) > 0 && !hasRepeats {
            throw InputError(
                at: Setting("repeats"),
                "needs delayed-sgd or at least 2 workers, in one process; your own algorithm also needs a run with 1")
        }
        let hasRace = configs.contains { $0.entersRace && !$0.isQuick }
        if hasRace && series.contains(where: { $0.runs[0].options.targetAccuracy != nil }) {
            throw InputError(
                at: Setting("target-accuracy"),
                "cannot be a study's target, which is a loss; use \(Setting.targetLoss), or add \(Setting("repeats")) 0 to only stop the runs at this accuracy"
            )
        }
        let needsBudget = hasRepeats || configs.contains { $0.entersRace || $0.makeShorterRuns != nil }
        if request.budget != nil && !needsBudget {
            throw InputError(
                at: Setting("budget"),
                "can shorten nothing here: it needs repeats, or runs of default length in one process; on the virtual clock, these also need a built-in model"
            )
        }
        for (index, (loaded, runs)) in series.enumerated() {
            configs[index].mayBeTimedFirst = runs[0].mayBeTimed && (needsBudget || request.problem == nil)
            let mayBeReplayed = runs[0].isTuned && runs[0].needs.isPlainSGDWithDelays
            guard configs[index].entersRace || configs[index].scope.repeatCount > 0 || mayBeReplayed else { continue }
            try addSingle(of: index, loaded, to: &configs)
        }
        if series.allSatisfy({ $0.loaded.request.algorithms.purpose == .staleness }) {
            for ofVariant in series.indices.map(\.self).grouped(by: { series[$0].loaded.number }) {
                try addAlternatives(of: ofVariant, to: &configs)
            }
        }
        return StudyPlan(configs, budget: budget, on: request.now)
    }

    private mutating func prepareConfig(ofSeries index: Int, resuming stored: [RunRecord]) throws -> PreparedConfig {
        let (loaded, runs) = series[index]
        let request = loaded.request
        let run = runs[0]
        let counts = series.filter { $0.loaded.number == loaded.number }.map(\.runs[0].workers)
        let isCompared = counts.contains { $0 > 1 } || loaded.algorithms.contains(where: \.facts.isSerial)
        var config = PreparedConfig(runs, role: .run)
        config.entersRace = loaded.mayCompare(run, counts: counts) && isCompared && request.repeats != 0
        config.hasGivenStep = request.hasGivenStep
        config.hasGivenRepeats = request.repeats != nil
        config.isQuick = request.isQuick
        config.isOnlyTimed = request.isOnlyTimed
        config.scope = loaded.studyScope(of: run, counts: counts)
        try checkMemory(of: &config, series: index, freeBytes: request.freeBytes())
        config.stored = stored.first(where: run.isOfSameConfig)?.defaults
        guard request.hasOpenLength, run.mayBeTimed else { return config }
        config.mayHaveTauRuns = !request.isQuick && !loaded.maySteerRuns
        let number = Self.algorithmNumber(of: runs)
        let team = try placement(of: run.workers, for: loaded)
        config.makeShorterRuns = { shortening in
            var short = loaded
            short.shortening = shortening
            let options = try short.runOptions(workers: run.workers)[number]
            return try short.runs(ofAlgorithm: number, options, workers: run.workers, team: team)
        }
        return config
    }

    /// The index of a series' algorithm in its variant. A run's number is that index times the seeds, plus its seed's.
    private static func algorithmNumber(of runs: [PreparedRun]) -> Int { (runs[0].place?.number ?? 0) / runs.count }

    /// Links configuration `index` to that of its single worker, and adds the latter if it is missing.
    private func addSingle(of index: Int, _ loaded: VariantData, to configs: inout [PreparedConfig]) throws {
        let config = configs[index]
        let runs = try loaded.seriesWithOneWorker(
            like: config.runs[0], algorithm: Self.algorithmNumber(of: config.runs), team: placement(of: 1, for: loaded))
        let known = configs.firstIndex { $0.runs[0].identity == runs[0].identity }
        configs[index].single = known ?? configs.count
        guard known == nil else { return }
        var single = PreparedConfig(runs, role: .single)
        single.entersRace = config.entersRace
        single.hasGivenStep = config.hasGivenStep
        single.isQuick = config.isQuick
        single.isOnlyTimed = config.isOnlyTimed
        configs.append(single)
    }

    /// Adds the best other use of the cores of a variant's configurations, unless the user has named the algorithms. On
    /// real threads, its speed peaks at some N, so it gets a configuration for each N whose workers have cores of their
    /// own.
    private func addAlternatives(of numbers: [Int], to configs: inout [PreparedConfig]) throws {
        let loaded = series[numbers[0]].loaded
        guard loaded.request.algorithms.named == nil else { return }
        let parallel = numbers.filter { number in
            let run = configs[number].runs[0]
            let isSearched = configs[number].entersRace && !configs[number].isOnlyTimed
            return isSearched && run.workers > 1 && run.placement.oversubscription <= 1
        }
        // At each N, the last algorithm gets the alternative: that is hogwild, if the study has it.
        let byWorkers = parallel.grouped { configs[$0].runs[0].workers }.compactMap(\.last)
        let all = byWorkers.sorted { configs[$0].runs[0].workers < configs[$1].runs[0].workers }.map { number in
            let run = configs[number].runs[0]
            return (number: number, copies: run.options.algorithmWithCopies(of: run.problem, on: run.placement))
        }
        // All N get the same kind of alternative as the largest: Hogwild on copies of the model, or synchronous SGD.
        // On a modelled clock, only the largest N gets one.
        let alike = all.filter { ($0.copies == nil) == (all.last?.copies == nil) }
        for (number, copies) in loaded.request.clock == .native ? alike : all.suffix(1) {
            try addAlternative(copies, of: number, loaded, to: &configs)
        }
    }

    /// Adds `copies` as the alternative to a configuration, or synchronous SGD if that is nil.
    private func addAlternative(
        _ copies: Algorithm?, of number: Int, _ loaded: VariantData, to configs: inout [PreparedConfig]
    )
        throws
    {
        let config = configs[number]
        let run = config.runs[0]
        // If the alternative cannot use the settings or does not fit into memory, the verdict leaves it out.
        guard
            let other = try? loaded.with(
                copies ?? Algorithm(GradientAggregation.self), batchSize: run.options.batchSize),
            let runs = try? other.series(workers: run.workers, team: run.placement)[0]
        else { return }
        var alternative = PreparedConfig(runs, role: .alternative(to: number))
        alternative.entersRace = true
        alternative.hasGivenStep = config.hasGivenStep
        alternative.isQuick = config.isQuick
        alternative.single = config.single
        configs.append(alternative)
        // One worker of synchronous SGD has its own speed.
        if copies == nil { try addSingle(of: configs.count - 1, other, to: &configs) }
    }

    /// Sets the peak memory of the extra runs, and throws if they do not fit.
    private mutating func checkMemory(of config: inout PreparedConfig, series index: Int, freeBytes: Int?) throws {
        let run = config.runs[0]
        guard config.scope.measuresControls || config.scope.repeatCount > 0 else { return }
        var memory = MemoryEstimate(run.memoryBytes)
        // A pass for the gradient error holds two gradients and the finished run's model: 3 x 4 bytes per parameter.
        memory.add(
            max(run.needs.studyBytes, config.scope.measuresControls ? run.problem.parameterCount.multiplied(by: 12) : 0)
        )
        try memory.requireFit(
            at: run.problem.summary.train.name, "a study of \(run.options.algorithm.name) at N = \(run.workers)")
        config.peakBytes = memory.peakBytes
        if config.scope.measuresControls, memory.bytes / Self.surprisingMemory.factor > run.memoryBytes,
            memory.bytes > Self.surprisingMemory.leastBytes
        {
            let note =
                "the control runs and repeats of \(run.options.algorithm.name) at N = \(run.workers) need up to "
                + "\(Quantity.bytes(memory.bytes)) besides the data; training needs \(Quantity.bytes(run.memoryBytes))"
            add([note], to: index..<index + 1)
        }
        if run.needs.hasTwin && config.scope.repeatCount > 0 {
            reserveMemoryForTwins(of: &config, series: index, freeBytes: freeBytes)
        }
    }

    /// A twin repeats a run's updates with fresh gradients. It keeps their order, in at most half of the memory that
    /// the run leaves. If that is too little, twins are left out, and the repeats compare only with one worker.
    private mutating func reserveMemoryForTwins(of config: inout PreparedConfig, series index: Int, freeBytes: Int?) {
        let run = config.runs[0]
        let spare = max(0, (freeBytes ?? .max) - run.memoryBytes) / 2
        let updates = run.usualRows / Double(run.options.rowsPerUpdate)
        let bytes = Int(min(1e18, updates * Double(run.needs.orderBytesPerUpdate)))
        if bytes + bytes / 10 <= spare {
            config.scope.mostOrderedUpdates = spare / run.needs.orderBytesPerUpdate
            config.peakBytes += bytes
        } else {
            config.scope.mostOrderedUpdates = 0
            add(
                ["the cost of staleness is left out, because twins would need about \(Quantity.bytes(bytes))"],
                to: index..<index + 1)
        }
    }
}

extension PreparedRun {
    /// Whether trials may run before the study. A host program's own parts may have a state that these would change.
    fileprivate var mayBeTimed: Bool { needs.mayBeRepeated && !hasHostedParts }

    fileprivate func isOfSameConfig(as record: RunRecord) -> Bool {
        [.algorithm, .workers].allSatisfy { record.identity?[$0] == identity[$0] } && (record.varied ?? [:]) == varied
            && record.defaults?.hasAutomaticAlgorithm == origin.defaults?.hasAutomaticAlgorithm
    }
}
