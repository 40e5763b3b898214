// Decides which extra runs follow the runs of `relaxed staleness`, and for how long. The main thread uses this code.

internal import Experiments
internal import Measurement
internal import Platform
internal import Training

extension LoadedVariant {
    /// The extra runs that follow `run`. `counts` are the study's numbers of workers.
    func studyScope(of run: PreparedRun, counts: [Int]) -> StudyScope {
        var scope = StudyScope()
        let isSerial = run.options.algorithm.facts.isSerial
        guard run.options.needsStaleness else { return scope }
        scope.explainsRun = run.workers == counts.max() || isSerial
        let wantsEveryCount = request.pairs != nil || request.names.swept[Setting.stepSize.name] != nil
        guard run.needs.hasTwin, run.workers > 1 || isSerial, scope.explainsRun || wantsEveryCount else { return scope }
        // The pairs of all seeds are pooled.
        let seeds = request.seeds.count
        let totals = request.pairs.map { [$0] } ?? StudyScope.usualPairCounts
        scope.pairCounts = Set(totals.map { ($0 + seeds - 1) / seeds }).subtracting([0]).sorted()
        scope.hasSingleWorker = counts.contains(1)
        scope.hasGivenPairs = request.pairs != nil
        return scope
    }
}

extension ExperimentPlan {
    /// Shortens the study to its budget, and gives each run the time for its extra runs. A resumed study keeps the
    /// length that `basis` has from its record.
    mutating func fitToBudget(from basis: DefaultsBasis, isResumed: Bool) throws {
        guard let request = series.first?.loaded.request, request.purpose == .staleness else { return }
        if request.pairs ?? 0 > 0, series.allSatisfy({ $0.runs[0].study?.pairCounts.isEmpty != false }) {
            throw InputError(
                at: Setting("pairs"),
                "needs delayed-sgd, or hogwild or asgd with at least 2 workers, on a built-in model in one process")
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
