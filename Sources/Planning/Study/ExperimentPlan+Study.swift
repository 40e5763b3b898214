// Decides which extra runs follow the runs of `relaxed staleness`, and for how long. The main thread uses this code.

internal import Experiments
internal import Measurement
internal import Messaging
package import Platform
internal import Preparation
internal import Reporting
internal import Training

extension VariantData {
    /// Whether a host program is told of each evaluation. It may then end or change a run, which repeats could not
    /// follow.
    private var maySteerRuns: Bool { (request.problem as? HostedProblem)?.facts.reportsPoints == true }

    /// The notes on what a study leaves out.
    var studyNotes: [String] {
        let isSteered = maySteerRuns && request.pairs == nil
        let notes = [
            isSteered
                ? "a callback may steer the runs, so they are not repeated; with \(Setting("pairs")), repeats run without it"
                : nil,
            request.clock == .mpi && !request.hasGivenStep
                ? "over MPI, the step size is not tuned; tune it on the virtual clock, and give \(Setting.stepSize)"
                : nil,
        ]
        return notes.compactMap(\.self)
    }

    /// Whether the study finds the best step size of each run. A time limit leaves open over which length it would fall.
    var findsBestSteps: Bool {
        request.isStudyWithGoodRuns && request.algorithms.purpose == .staleness && request.clock != .mpi
            && request.commonOptions.maxSeconds == nil && !maySteerRuns
    }

    /// Whether the study may make extra runs of `run` with one worker. A host program's loop may fail with one worker,
    /// so it runs alone only if the user asks for that.
    func mayCompare(_ run: PreparedRun, counts: [Int]) -> Bool {
        run.needs.mayBeRepeated && (!run.options.algorithm.isHosted || counts.contains(1))
            && !(maySteerRuns && request.pairs == nil)
    }

    /// The extra runs that follow `run`. `counts` are the study's numbers of workers.
    func studyScope(of run: PreparedRun, counts: [Int]) -> StudyScope {
        var scope = StudyScope()
        let algorithm = run.options.algorithm
        let isLargest = run.workers == counts.max() || algorithm.facts.isSerial
        scope.explainsRun = isLargest && run.options.needsStaleness
        scope.needsGradientError = request.needsGradientError
        scope.includesOneWorker = counts.contains(1)
        let hasPrice = algorithm.facts.isSerial ? run.needs.hasTwin : run.workers > 1
        guard hasPrice, mayCompare(run, counts: counts) else { return scope }
        // The pairs of all seeds are pooled.
        let seeds = request.seeds.count
        scope.pairCount = ((request.pairs ?? Self.usualPairs(of: run)) + seeds - 1) / seeds
        scope.fewestPairs = isLargest && seeds == 1 ? 2 : 1
        scope.callsHost = run.callsHost
        scope.hasGivenPairs = request.pairs != nil
        return scope
    }

    /// The default number of pairs. It depends on the work alone: three for long runs, and more where they cost little.
    private static func usualPairs(of run: PreparedRun) -> Int {
        let work = run.usualRows * max(1, run.problem.operationsPerRow / 100)
        let most = run.options.clock.kind.isVirtual && !run.callsHost ? 16.0 : 8
        return Int(min(most, max(3, 2e6 / work)))
    }
}

extension VariantRequest {
    /// Whether the user has chosen the step size, or a way to find it.
    var hasGivenStep: Bool {
        stepSizeChoice != nil || tuning != nil || commonOptions.stepRule.optimizer.facts.ownStepSize != nil
    }

    /// Whether this is a study that scales its data and tunes its step sizes.
    var isStudyWithGoodRuns: Bool { purpose == .staleness && !hasGivenStep && !data.defaults.isAtMost(.v06) }

    /// The same study of the algorithm that `relaxed train` would choose. `given` has the settings that differ from their
    /// defaults.
    package func ofDefaultTraining(given: Set<Setting>, isHosted: Bool) throws(InputError) -> VariantRequest {
        var request = self
        request.algorithms = try AlgorithmChoice(
            nil, focus: nil, given: given, clock: clock, purpose: .training, isHosted: isHosted)
        request.algorithms.keepFastestLayout()
        return request
    }

    /// Lets a study scale its data as `relaxed train` does. A penalty refers to the data as they are.
    mutating func scaleDataOfStudy() {
        guard isStudyWithGoodRuns, data.l2 == nil, commonOptions.stepRule.weightDecay == 0 else { return }
        data.scalesAsNeeded = true
        keys = ([keys.rows, "scaled"] as [AnyHashable], [keys.model, "scaled"] as [AnyHashable])
    }
}

extension ExperimentPlan {
    /// Gives the runs of series `index` their extra runs. `number` is the index of its algorithm in its variant.
    mutating func addStudy(toSeries index: Int, algorithm number: Int, counts: [Int]) throws {
        let loaded = series[index].loaded
        let request = loaded.request
        let run = series[index].runs[0]
        let scope = try run.checkingMemory(of: loaded.studyScope(of: run, counts: counts))
        let mayCompare = loaded.mayCompare(run, counts: counts)
        let isCompared = counts.contains { $0 > 1 } || loaded.algorithms.contains(where: \.facts.isSerial)
        let entersRace = mayCompare && isCompared && request.pairs != 0 && !request.data.defaults.isAtMost(.v06)
        var singles: [PreparedRun] = []
        if entersRace || scope.pairCount > 0 || run.awaitsBestStep && mayCompare {
            singles = try loaded.seriesWithOneWorker(like: run, algorithm: number, team: placement(of: 1, for: loaded))
        }
        let isSearched = run.isTuned || loaded.hasPilot || request.usesTheoreticalStepSize
        for seed in series[index].runs.indices {
            series[index].runs[seed].study = scope
            series[index].runs[seed].seriesWithOneWorker = singles
            series[index].runs[seed].needsStepOfSingle = isSearched && (entersRace || scope.pairCount > 0)
            // The search makes its own repeats, so one seed of the series is enough.
            series[index].runs[seed].entersRace = entersRace && request.seeds[seed] == request.seeds.min()
        }
        limitTwins(ofSeries: index, freeBytes: request.freeBytes())
    }

    /// Twins keep the order of all updates. They may have half of the memory that the run leaves. If that is too little,
    /// they are left out, and the pairs compare the run with one worker alone.
    private mutating func limitTwins(ofSeries index: Int, freeBytes: Int?) {
        let run = series[index].runs[0]
        guard run.needs.hasTwin, run.study?.pairCount ?? 0 > 0, let freeBytes else { return }
        var most = max(0, freeBytes - run.memoryBytes) / 2 / run.needs.orderBytesPerUpdate
        let updates = run.usualRows / Double(run.options.rowsPerUpdate)
        if 1.1 * updates > Double(most) {
            most = 0
            let note = "the cost of staleness is left out, because twins would need about "
            add(
                [note + Quantity.bytes(Int(min(1e18, updates * Double(run.needs.orderBytesPerUpdate))))],
                to: index..<index + 1)
        }
        for seed in series[index].runs.indices { series[index].runs[seed].mostOrderedUpdates = most }
    }

    /// Shortens the study to its budget, or warns that it cannot. A resumed study keeps the length that `basis` has from
    /// its record.
    mutating func fitToBudget(from basis: DefaultsBasis, isResumed: Bool, stop: StopRequest) throws {
        guard let request = series.first?.loaded.request, request.purpose == .staleness else { return }
        if request.pairs ?? 0 > 0, series.allSatisfy({ $0.runs[0].study?.pairCount ?? 0 == 0 }) {
            throw InputError(
                at: Setting("pairs"),
                "needs delayed-sgd or at least 2 workers, in one process; your own algorithm also needs a run with 1")
        }
        let points = Set(series.map(\.loaded.request.names.swept)).count
        let seconds = request.budget ?? StudyBudget.usualSeconds * Double(points)
        let start = request.now()
        var budget = StudyBudget(seconds: seconds, for: series)
        if request.budget != nil, !budget.hasEffect {
            throw InputError(
                at: Setting("budget"),
                "can shorten nothing here: it needs pairs, or runs of default length on the native clock")
        }
        try series[0].runs[0].wakeHost(team: team)
        var basis = basis
        if !isResumed {
            budget.timeRuns(on: request.now, stop: stop)
            basis.shortening = budget.shortening
            if basis.shortening != nil { try plan(for: basis) }
        }
        if let shortening = basis.shortening { add([shortening.note], to: series.indices) }
        let reserved = series.indices.map { budget.leastSeconds(of: series[$0].runs[0], $0) }
        for index in series.indices {
            for seed in series[index].runs.indices { series[index].runs[seed].reservedSeconds = reserved[index] }
        }
        let least = series.flatMap(\.runs).reduce(0) { $0 + $1.reservedSeconds }
        overrun = budget.overrun(least)
        if let overrun { add([overrun], to: series.indices) }
        deadline = Deadline(in: budget.allowedSeconds(least) - (request.now() - start), on: request.now)
    }
}
