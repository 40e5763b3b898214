// Trains with hogwild in the layout that the plan has chosen. Runs on the coordinator's thread.

internal import DataRows
internal import Kernels
internal import Measurement
internal import Platform

/// The workers of hogwild, on one model or on copies.
final class HogwildTrainer: RowStepTrainer, @unchecked Sendable {
    // Sendable: only the coordinator uses the properties of this subclass.

    /// Workers may merge their copies concurrently if they all share a cache and there are at most this many. Their
    /// merges are then too short to collide.
    private static let maxConcurrentMergers = 8

    private let hogwild: Hogwild
    var choice: LayoutChoice
    /// The workers' copies of the frequent features; nil in other layouts.
    private var frequentCopies: (any ModelCopies)?
    /// The layout of the run; nil before the first epoch is prepared.
    private(set) var layoutRecord: RunRecord.Layout?

    init(_ algorithm: Hogwild, _ run: InPlaceSetup) throws(InputError) {
        hogwild = algorithm
        choice = try LayoutChoice(algorithm.layout, run.plan, run.problem, on: run.team.placement)
        switch choice.copies {
        case .replicas(_, let plan): try MemoryCount.add(plan.memoryBytes(parameters: run.model.count))
        case .frequent(let features):
            let hasDominantClass = run.problem.hasDominantClass
            let mayCollide =
                run.team.count > min(Self.maxConcurrentMergers, CoreDistances(run.team.placement).perCache)
            let setup = FrequentSetup(
                frequent: features, model: run.model, workers: run.team.count,
                period: FrequentPeriod(
                    rows: run.plan.rowsTrained(of: run.problem.rowCount), workers: run.team.count,
                    given: algorithm.mergeRows, startsShort: hasDominantClass),
                // If one class is rare, an overwritten merge can lose several of that class's few examples. So workers
                // merge one at a time.
                takesTurns: hasDominantClass && mayCollide,
                recordsDelay: run.plan.options.staleness != .off)
            if let linear = run.sparsity?.adagradProblem {
                frequentCopies = try SummedGradients(of: linear, setup)
            } else {
                frequentCopies = try features.source.makeCopies(setup)
            }
        case nil: break
        }
        try super.init(algorithm, run, delayed: algorithm.delayed)
    }

    /// Before the first epoch, also gives the workers their copies. Returns the seconds that count as training.
    override func prepare(epoch: Int, stepSize: EpochStepSize) throws(InputError) -> Double {
        let seconds = try super.prepare(epoch: epoch, stepSize: stepSize)
        if layoutRecord != nil { return seconds }
        var layout = RunRecord.Layout(name: HogwildLayout.shared.rawValue, reason: choice.reason)
        defer { layoutRecord = layout }
        switch choice.copies {
        case .replicas(let name, let plan):
            guard let replicas = try makeReplicas(plan) else {
                layout.reason = "replicas would have to merge after nearly every row"
                return seconds
            }
            layout.name = name.rawValue
            layout.replicas = plan.replicas
            return try seconds + use(replicas)
        case .frequent(let features):
            layout.name = HogwildLayout.frequent.rawValue
            layout.replicas = workers.count
            layout.frequentFeatures = features.features.count
            // The curvature of the rare features is small, so their staleness does not limit the step size.
            if frequentCopies!.removesStaleness { stepSizeOverride = try run.plan.resolvedStepSize(staleness: 0) }
            return try seconds + use(frequentCopies!)
        case nil: return seconds
        }
    }

    /// Creates the replicas and sets the step size for them. Returns nil if the layout is `auto` and replicas would
    /// have to merge too often.
    private func makeReplicas(_ plan: ReplicaPlan) throws(InputError) -> Replicas? {
        let minWorkerRows = run.plan.rowsTrained(of: workers.map(\.schedule.partition.rowCount).min()!)
        let workersPerReplica = plan.copies.map(\.members.count).filter { $0 > 0 }
        let minReplicaRows = minWorkerRows * (workersPerReplica.min() ?? 1)
        let period = try run.problem.mergePeriod(replicas: plan.replicas, rows: minReplicaRows)
        // Staleness comes only from the workers that share a replica, so choose the step size for that many workers.
        let staleness = hogwild.stepFacts(workers: workersPerReplica.max() ?? 1).staleness
        let step = try run.plan.resolvedStepSize(staleness: staleness)
        let firstRowStep = workers[0].stepSizePerRow(step.size.during(epoch: 0))
        let maxRowsPerMerge = period.rows(stepSize: firstRowStep, costlyRows: .infinity)
        if hogwild.layout == .auto && maxRowsPerMerge < LayoutChoice.fewestDenseRows { return nil }
        stepSizeOverride = step
        return try Replicas(
            plan, of: run.model, period: period, epochs: run.plan.options.epochs, fixedRows: hogwild.mergeRows,
            recordsStaleness: recording != .off)
    }

    override func complete(_ result: inout RunnerResult, seconds: Double, status: RunStatus) throws(InputError) {
        try super.complete(&result, seconds: seconds, status: status)
        if !hogwild.isAtomic { try countLostWrites(&result, seconds: seconds, status: status) }
        let tallies = workers.compactMap { $0.copy?.tally }
        let hasCopies = !tallies.isEmpty
        if hasCopies {
            layoutRecord?.note(
                rowsBetweenMerges: tallies.map(\.rowsBetween), merges: tallies.map(\.merges),
                ticks: tallies.map(\.ticks))
        }
        if let figure = layoutRecord?.figure(sumsGradients: run.optimizers.adagrad != nil) {
            result.figures.insert(figure, at: 0)
        }
        if !hasCopies && workers.count > 1 && !run.plan.options.attached.isTrial {
            result.figures += RunRecord.CacheLines(of: run.problem).figures
        }
        let usefulWorkers = max(2, FrequentPeriod.mostWorkers(rows: run.problem.rowCount))
        if hasCopies && run.problem.hasSparseSteps && workers.count > usefulWorkers {
            let text: FigureText =
                "on so few rows, more than \(usefulWorkers) workers can learn less than one; try a lower \(Setting.workers.description)"
            result.figures.append(AlgorithmFigure("mostUsefulWorkers", usefulWorkers, text: text, isRemark: true))
        }
    }
}

extension RunPlan {
    /// How many of an epoch's `rows` the run trains on. A part of an epoch needs as many merges as a whole one.
    fileprivate func rowsTrained(of rows: Int) -> Int { options.derived.epochParts.map { max(1, rows / $0) } ?? rows }
}
