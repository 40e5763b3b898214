// Estimates the speed of hogwild's layouts on sparse rows. The coordinator uses this code.
//
// The estimate uses this machine's caches and sockets, but the timings of a typical server. So it only shortlists the
// candidates for a timing trial. It decides alone if the job is too short for a trial.

internal import DataRows
internal import Kernels
internal import Measurement
internal import Platform

/// Estimates the time of a run for each layout and number of workers, from a sample of rows.
final class LayoutEstimate {
    /// Runs that take less than this many seconds gain nothing from more workers or from copies.
    static let minRunSeconds = 0.004
    /// The sample size when a run is only being checked. The check is repeated for every seed, and only needs the
    /// approximate memory of the copies.
    private static let checkSampleRows = 256
    /// The seconds to fetch a cache line from memory.
    private static let memorySeconds = 100e-9
    /// How many cache line transfers are in flight at once during the step on one row.
    private static let overlapInStep = 12.0
    /// How many cache line transfers are in flight at once during a merge.
    private static let overlapInMerge = 6.0
    /// The seconds to merge or copy one float that is in the cache.
    private static let floatSeconds = 2.5e-10
    /// The seconds to map one feature of a row to its index in a worker's copy.
    private static let remapSeconds = 1e-9
    /// The seconds that the coordinator needs to start a worker's thread.
    private static let startSeconds = 30e-6
    /// The seconds that the coordinator needs to wake a worker during an epoch.
    private static let epochSeconds = 12e-6
    /// `stepShare` for the logistic loss and the step size `auto`.
    private static let usualStepShare = 1.0 / 16
    /// `layout=auto` only uses replicas if they fit into this many bytes, or take no more memory than the rows.
    private static let maxReplicaBytes = 256 << 20
    /// The minimum estimated speed-up over a shared model that justifies copies of a model larger than the cache.
    /// Copies double the model's memory.
    private static let minSpeedUpOfLargeCopies = 2.0
    /// Workers rarely conflict if fewer than this many of them use the most frequent feature at a time, on average.
    private static let rareConflicts = 0.1
    /// With many replicas, the largest mean number of features per row. Longer rows damp the merges more.
    private static let maxFeaturesPerRow = 16.0
    /// With many replicas, how often each of them must at least update an average parameter per epoch.
    private static let minUpdatesPerParameter = 32.0

    private let problem: any InPlaceProblem
    private let distances: CoreDistances
    private let epochs: Int
    private let hasDominantClass: Bool
    private let allowsReplicas: Bool
    /// The first step size times the curvature of a row's loss. The larger it is, the more often replicas merge.
    private let stepShare: Double
    /// Step sizes above this one get a `DampingDiscount`. It is infinite for the squared loss, where each overshoot
    /// would enlarge the next one.
    private let undiscountedStep: Double
    /// The share of the model that does not fit into a last-level cache.
    private let uncachedShare: Double
    private let sample: FeatureSample

    /// Nil if the rows are dense, or if workers have no rows of their own.
    init?(_ run: RunPlan, _ problem: any InPlaceProblem, _ distances: CoreDistances) {
        guard let features = problem.sparseFeatures, run.options.order != .withReplacement else { return nil }
        let perRow = Double(problem.summary.train.nonzeros) / Double(max(1, problem.rowCount))
        let sampleRows = run.options.attached.isCheck ? Self.checkSampleRows : FeatureSample.usualRows
        sample = FeatureSample(features, rows: problem.rowCount, entriesPerRow: perRow, mostRows: sampleRows)
        self.problem = problem
        self.distances = distances
        epochs = run.options.epochs
        hasDominantClass = problem.hasDominantClass
        allowsReplicas = run.allowsReplicas
        let stepOverAuto = run.options.stepSize.start.map {
            $0 / problem.automaticInPlaceStepSize / Double(run.options.batchSize)
        }
        // The curvature counts relative to that of the logistic loss, which is 1/4.
        stepShare =
            Self.usualStepShare * max(1, stepOverAuto ?? 1) * 4 * (run.capabilities.linearRows?.curvature ?? 0.25)
        let hasDiscount = run.capabilities.steepestRow == nil && (stepOverAuto ?? 1) > 1
        undiscountedStep = hasDiscount ? problem.automaticInPlaceStepSize : .infinity
        let modelBytes = Double(MemoryLayout<Float>.stride) * Double(problem.parameterCount)
        uncachedShare = distances.cacheBytes.map { max(0, 1 - Double($0) / max(1, modelBytes)) } ?? 0
    }

    /// The seconds that one worker takes for a row, if the model is in its cache.
    static func rowSeconds(_ problem: any InPlaceProblem) -> Double { 2e-8 + 1.5e-9 * problem.parametersPerRow }

    /// The seconds that one worker takes for the run.
    static func serialSeconds(_ run: RunPlan, _ problem: any InPlaceProblem) -> Double {
        Double(run.options.epochs) * Double(problem.rowCount) * rowSeconds(problem)
    }

    /// Whether the run on a shared model is so short that no other layout can save time.
    static func isShort(_ run: RunPlan, _ problem: any InPlaceProblem, on placement: Placement) -> Bool {
        // Every step writes the cache line of the intercept, so the workers queue for it.
        let queueing =
            CoreDistances(placement).lineTransferSeconds(workers: placement.workers.count) / rowSeconds(problem)
        return serialSeconds(run, problem) * max(1, queueing) < minRunSeconds
    }

    /// Whether a replica for each worker fits into memory, and takes less time to merge than to train.
    static func suitsReplicas(_ problem: any InPlaceProblem, workers: Int) -> Bool {
        let bytes = problem.parameterCount.multiplied(by: 8 * workers)
        guard problem.hasReplicas, bytes <= max(maxReplicaBytes, 8 * problem.summary.train.nonzeros) else {
            return false
        }
        return !problem.hasSparseSteps || mergingSecondsPerRow(problem, workers: workers) < rowSeconds(problem)
    }

    /// The seconds per row that merging a whole replica of a sparse model costs.
    private static func mergingSecondsPerRow(
        _ problem: any InPlaceProblem, workers: Int, stepShare: Double = usualStepShare
    ) -> Double {
        let rows = MergePeriod.usualRows(replicas: workers, rows: problem.rowCount / workers, stepShare: stepShare)
        let parameters = Double(problem.parameterCount)
        if problem.parameterCount < ReplicaCopy.longestWhole { return floatSeconds * parameters / rows }
        let lines = parameters / Double(lineFloats)
        return (3e-10 * lines + 3e-8 * min(lines, rows * problem.parametersPerRow)) / rows
    }

    private func period(workers: Int) -> FrequentPeriod { FrequentPeriod(rows: problem.rowCount, workers: workers) }

    /// The features that N `workers` keep copies of; nil if there are none.
    func frequentFeatures(workers: Int) -> FrequentFeatures? {
        var frequent = sample.frequent(period: period(workers: workers).typicalRows, workers: workers)
        frequent.discount.automaticStep = undiscountedStep
        return frequent.features.isEmpty ? nil : frequent
    }

    /// The layouts in which N `workers` converge as well as one worker, each with its estimated training speed.
    func candidates(workers: Int) -> [WorkerCandidate] {
        let shared = sharedSeconds(workers: workers)
        var frequent = frequentSeconds(workers: workers)
        // Among equally rare features, some seem frequent in a sample by chance. Copying these gains nothing.
        let conflictsRarely = sample.largestShare * Double(workers) < Self.rareConflicts
        if conflictsRarely, let seconds = frequent, seconds * Shortlist.minSpeedUp > shared { frequent = nil }
        var seconds: [(layout: HogwildLayout, perRow: Double)] = []
        if workers > 1 {
            let most = uncachedShare > 0 ? shared / Self.minSpeedUpOfLargeCopies : .infinity
            if let frequent, frequent < most { seconds.append((.frequent, frequent)) }
            if let replicas = replicaSeconds(workers: workers), replicas < most { seconds.append((.perCore, replicas)) }
        }
        // With many workers on one model, the frequent features are so stale that they need a smaller step size.
        if seconds.isEmpty || frequent == nil || workers <= MergePeriod.fewReplicas {
            seconds.append((.shared, shared))
        }
        return seconds.map { WorkerCandidate(workers: workers, layout: $0.layout, rowsPerSecond: 1 / $0.perRow) }
    }

    /// The candidates for `cores` cores, sorted by worker count. Their speeds include the overhead of starting and
    /// waking threads.
    func candidates(cores: Int) -> [WorkerCandidate] {
        let most = max(1, min(cores, FrequentPeriod.mostWorkers(rows: problem.rowCount)))
        let doubling = Array(sequence(first: 1) { 2 * $0 }.prefix { $0 < most })
        let counts = Set(doubling + distances.boundaryCounts.filter { $0 < most } + [most]).sorted()
        let rows = Double(epochs) * Double(problem.rowCount)
        return counts.flatMap { candidates(workers: $0) }.map { candidate in
            let overhead = Double(candidate.workers - 1) * (Self.startSeconds + Double(epochs) * Self.epochSeconds)
            var withOverhead = candidate
            withOverhead.rowsPerSecond = rows / (rows / candidate.rowsPerSecond + overhead)
            return withOverhead
        }
    }

    // MARK: The seconds in which N workers together train on a row

    /// The seconds that one of N `workers` takes for a row, if `sharedFeatures` of the row's features are in the shared
    /// model.
    private func stepSeconds(sharedFeatures: Double, workers: Int) -> Double {
        let lines = Double(sample.source.tables.lines)
        // The rarest features come from memory, whichever worker has changed them last.
        let fromMemory =
            min(sharedFeatures, sample.split(period: period(workers: 1).typicalRows).rarePerRow) * uncachedShare
        let transferredLines = (sharedFeatures - fromMemory) * lines * (1 - 1 / Double(workers))
        return Self.rowSeconds(problem) + Self.memorySeconds * fromMemory * lines / Self.overlapInStep
            + distances.lineTransferSeconds(workers: workers)
            * (min(1, transferredLines) + transferredLines / Self.overlapInStep)
    }

    /// The seconds to merge one float with a copy that another worker has changed.
    private func mergeSeconds(workers: Int) -> Double {
        Self.floatSeconds + distances.lineTransferSeconds(workers: workers) / (Self.overlapInMerge * Double(lineFloats))
    }

    private func sharedSeconds(workers: Int) -> Double {
        let parallel = stepSeconds(sharedFeatures: sample.featuresPerRow, workers: workers) / Double(workers)
        // The workers queue for the cache line of the most frequent feature, which limits the speed.
        return workers == 1
            ? parallel : max(parallel, sample.largestShare * distances.lineTransferSeconds(workers: workers))
    }

    /// The seconds per row with `layout=frequent`; nil if no feature is frequent.
    private func frequentSeconds(workers: Int) -> Double? {
        let period = period(workers: workers)
        let (frequent, rarePerRow) = sample.split(period: period.typicalRows)
        guard frequent > 0 else { return nil }
        let rows = Double(period.rows(atShareOfFirstStep: 0.5))
        let merging = Double(frequent * sample.source.tables.width) * mergeSeconds(workers: workers) / rows
        // The features of all rows are remapped once, and the whole model is copied after each epoch.
        let remapping = Self.remapSeconds * sample.featuresPerRow / Double(max(1, epochs))
        let settling = Self.floatSeconds * Double(problem.parameterCount) / Double(max(1, problem.rowCount))
        let step = stepSeconds(sharedFeatures: rarePerRow, workers: workers)
        let parallel = (step + merging + remapping + settling) / Double(workers)
        // Merges queue for each cache line of the shared copy, which limits the speed.
        return max(parallel, distances.lineTransferSeconds(workers: workers) / rows)
    }

    /// The seconds per row with one replica per core; nil if replicas would cost too much, or converge worse than one
    /// worker.
    private func replicaSeconds(workers: Int) -> Double? {
        // If one class dominates, replicas learn the rare labels poorly. The reason is that replicas do not share a
        // weight for the direction of the mean row.
        guard allowsReplicas, !hasDominantClass, Self.suitsReplicas(problem, workers: workers) else { return nil }
        let merging = Self.mergingSecondsPerRow(problem, workers: workers, stepShare: stepShare)
        if workers > MergePeriod.fewReplicas {
            let updates =
                Double(problem.rowCount / workers) * sample.featuresPerRow / Double(sample.source.tables.features)
            guard problem.capabilities.linearRows != nil, sample.featuresPerRow <= Self.maxFeaturesPerRow,
                updates >= Self.minUpdatesPerParameter
            else { return nil }
        }
        // A merge also transfers the cache lines of the copy that it writes to.
        return (Self.rowSeconds(problem) + merging * mergeSeconds(workers: workers) / Self.floatSeconds)
            / Double(workers)
    }
}
