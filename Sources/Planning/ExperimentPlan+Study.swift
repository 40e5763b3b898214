// Decides which extra runs follow the runs of `relaxed staleness`, and for how long. The main thread uses this code.

internal import Experiments
internal import Measurement
internal import Platform
internal import Training

extension LoadedVariant {
    /// Whether a host program is told of each evaluation. It may then end or change a run, which repeats could not
    /// follow.
    private var maySteerRuns: Bool { (request.problem as? HostedProblem)?.facts.reportsPoints == true }

    /// The notes on repeats that are left out.
    var studyNotes: [String] {
        guard maySteerRuns, request.pairs == nil else { return [] }
        return [
            "a callback may steer the runs, so they are not repeated; with \(Setting("pairs")), repeats run without it"
        ]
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
        // A host program's loop may fail with one worker, so it runs alone only if the user asks for that.
        let mayRunAlone = !algorithm.isHosted || counts.contains(1)
        guard run.needs.mayBeRepeated, hasPrice, mayRunAlone, studyNotes.isEmpty else { return scope }
        // The pairs of all seeds are pooled.
        let seeds = request.seeds.count
        let totals = request.pairs.map { [$0] } ?? StudyScope.usualPairCounts
        scope.pairCounts = Set(totals.map { ($0 + seeds - 1) / seeds }).subtracting([0]).sorted()
        scope.fewestPairs = isLargest && seeds == 1 ? 2 : 1
        scope.callsHost = request.problem is HostedProblem || !request.parts.isEmpty
        scope.hasGivenPairs = request.pairs != nil
        return scope
    }
}

extension ExperimentPlan {
    /// Gives the runs of series `index` their extra runs. `number` is the index of its algorithm in its variant.
    mutating func addStudy(toSeries index: Int, algorithm number: Int, counts: [Int]) throws {
        let loaded = series[index].loaded
        let run = series[index].runs[0]
        let scope = loaded.studyScope(of: run, counts: counts)
        let isSearched = run.isTuned || loaded.hasPilot || loaded.request.usesTheoreticalStepSize
        var singles: [PreparedRun] = []
        if isSearched && !scope.pairCounts.isEmpty {
            singles = try loaded.seriesWithOneWorker(like: run, algorithm: number, team: placement(of: 1, for: loaded))
        }
        for seed in series[index].runs.indices {
            series[index].runs[seed].study = scope
            series[index].runs[seed].seriesWithOneWorker = singles
        }
    }

    /// Shortens the study to its budget, and gives each run the time for its extra runs. A resumed study keeps the
    /// length that `basis` has from its record.
    mutating func fitToBudget(from basis: DefaultsBasis, isResumed: Bool) throws {
        guard let request = series.first?.loaded.request, request.purpose == .staleness else { return }
        if request.pairs ?? 0 > 0, series.allSatisfy({ $0.runs[0].study?.pairCounts.isEmpty != false }) {
            throw InputError(
                at: Setting("pairs"),
                "needs delayed-sgd or at least 2 workers, in one process; your own algorithm also needs a run with 1")
        }
        let points = Set(series.map(\.loaded.request.names.swept)).count
        var budget = StudyBudget(seconds: request.budget ?? StudyBudget.usualSeconds * Double(points), for: series)
        if request.budget != nil, !budget.hasEffect {
            throw InputError(
                at: Setting("budget"),
                "can shorten nothing here: it needs pairs, or runs of default length on the native clock")
        }
        var basis = basis
        if !isResumed, let shortening = budget.findShortening(stop: request.stop ?? StopRequest()) {
            basis.shortening = shortening
            try plan(for: basis)
        }
        if let shortening = basis.shortening { add([shortening.note], to: series.indices) }
        for index in series.indices {
            let seconds = budget.secondsForStudy(of: index)
            for seed in series[index].runs.indices { series[index].runs[seed].study?.seconds = seconds }
        }
    }
}
