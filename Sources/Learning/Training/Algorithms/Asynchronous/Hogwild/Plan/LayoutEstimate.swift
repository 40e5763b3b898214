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
    /// A merge of a large replica takes the first time for each cache line, and the second for each changed line.
    private static let scanLineSeconds = 3e-10
    private static let changedLineSeconds = 3e-8
    /// A step on a row takes a fixed time, plus a time for each parameter that it touches.
    private static let fixedRowSeconds = 2e-8
    private static let parameterSeconds = 1.5e-9
    /// The seconds to map one feature of a row to its index in a worker's copy.
    private static let remapSeconds = 1e-9
    /// The seconds that the coordinator needs to start a worker's thread.
    private static let startSeconds = 30e-6
    /// The seconds that the coordinator needs to wake a worker during an epoch.
    private static let epochSeconds = 12e-6
    /// `stepTimesCurvature` for the logistic loss and the step size `auto`.
    private static let usualStepTimesCurvature = 1.0 / 16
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
    private let stepTimesCurvature: Double
    /// Above this step size, merges are damped less: see `DampingDiscount`. It is infinite for the squared loss, where
    /// each overshoot would enlarge the next one.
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
        let givenOverAuto = run.options.stepSize.start.map {
            $0 / problem.automaticInPlaceStepSize / Double(run.options.batchSize)
        }
        // The step size per row, as a multiple of `auto`.
        let stepOverAuto = givenOverAuto ?? 1
        // The curvature counts relative to that of the logistic loss, 1/4, which is also assumed for non-linear models.
        let curvature = run.capabilities.linearRows?.curvature ?? 0.25
        stepTimesCurvature = Self.usualStepTimesCurvature * max(1, stepOverAuto) * 4 * curvature
        let hasBoundedGradients = run.capabilities.steepestRow == nil
        let hasDiscount = hasBoundedGradients && stepOverAuto > 1
        undiscountedStep = hasDiscount ? problem.automaticInPlaceStepSize : .infinity
        let modelBytes = Double(MemoryLayout<Float>.stride) * Double(problem.parameterCount)
        uncachedShare = distances.cacheBytes.map { max(0, 1 - Double($0) / max(1, modelBytes)) } ?? 0
    }

    /// The seconds that one worker takes for a row, if the model is in its cache.
    static func rowSeconds(_ problem: any InPlaceProblem) -> Double {
        fixedRowSeconds + parameterSeconds * problem.parametersPerRow
    }

    /// The seconds that one worker takes for the run.
    static func serialSeconds(_ run: RunPlan, _ problem: any InPlaceProblem) -> Double {
        Double(run.options.epochs) * Double(problem.rowCount) * rowSeconds(problem)
    }

    /// Whether the run on a shared model is so short that no other layout can save time.
    static func isShort(_ run: RunPlan, _ problem: any InPlaceProblem, on placement: Placement) -> Bool {
        // Every step writes the cache line of the intercept, so the workers queue for it.
        let slowdown =
            CoreDistances(placement).lineTransferSeconds(workers: placement.workers.count) / rowSeconds(problem)
        return serialSeconds(run, problem) * max(1, slowdown) < minRunSeconds
    }

    /// Whether a replica for each worker fits into memory, and takes less time to merge than to train.
    static func suitsReplicas(_ problem: any InPlaceProblem, workers: Int) -> Bool {
        // A replica stores two floats per parameter, and the rows store an index and a value per nonzero.
        let replicaBytes = problem.parameterCount.multiplied(by: 8 * workers)
        guard problem.hasReplicas, replicaBytes <= max(maxReplicaBytes, 8 * problem.summary.train.nonzeros) else {
            return false
        }
        return !problem.hasSparseSteps || mergingSecondsPerRow(problem, workers: workers) < rowSeconds(problem)
    }

    /// The seconds per row that merging a whole replica of a sparse model costs.
    private static func mergingSecondsPerRow(
        _ problem: any InPlaceProblem, workers: Int, stepTimesCurvature: Double = usualStepTimesCurvature
    ) -> Double {
        let rowsPerMerge = MergePeriod.usualRows(
            replicas: workers, rows: problem.rowCount / workers, stepShare: stepTimesCurvature)
        let parameters = Double(problem.parameterCount)
        let isMergedWhole = problem.parameterCount < ReplicaCopy.longestWhole
        if isMergedWhole { return floatSeconds * parameters / rowsPerMerge }
        let lines = parameters / Double(lineFloats)
        let changedLines = min(lines, rowsPerMerge * problem.parametersPerRow)
        return (scanLineSeconds * lines + changedLineSeconds * changedLines) / rowsPerMerge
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
        let sharedTime = sharedSeconds(workers: workers)
        var frequentTime = frequentSeconds(workers: workers)
        // Among equally rare features, some seem frequent in a sample by chance. Copying these gains nothing.
        let conflictsRarely = sample.largestShare * Double(workers) < Self.rareConflicts
        if conflictsRarely, let time = frequentTime, time * Shortlist.minSpeedUp > sharedTime { frequentTime = nil }
        var layouts: [(layout: HogwildLayout, secondsPerRow: Double)] = []
        if workers > 1 {
            let timeToBeat = uncachedShare > 0 ? sharedTime / Self.minSpeedUpOfLargeCopies : .infinity
            if let frequentTime, frequentTime < timeToBeat { layouts.append((.frequent, frequentTime)) }
            if let time = replicaSeconds(workers: workers), time < timeToBeat { layouts.append((.perCore, time)) }
        }
        // With many workers on one model, the frequent features are so stale that they need a smaller step size.
        let isSharedTooStale = frequentTime != nil && workers > MergePeriod.fewReplicas
        if layouts.isEmpty || !isSharedTooStale { layouts.append((.shared, sharedTime)) }
        return layouts.map { WorkerCandidate(workers: workers, layout: $0.layout, rowsPerSecond: 1 / $0.secondsPerRow) }
    }

    /// The candidates for `cores` cores, sorted by worker count. Their speeds include the overhead of starting and
    /// waking threads.
    func candidates(cores: Int) -> [WorkerCandidate] {
        let maxWorkers = max(1, min(cores, FrequentPeriod.mostWorkers(rows: problem.rowCount)))
        let powersOfTwo = Array(sequence(first: 1) { 2 * $0 }.prefix { $0 < maxWorkers })
        let counts = Set(powersOfTwo + distances.boundaryCounts.filter { $0 < maxWorkers } + [maxWorkers]).sorted()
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
        let linesPerFeature = Double(sample.source.tables.lines)
        // The rarest features come from memory, whichever worker has changed them last.
        let rareFeatures = sample.split(period: period(workers: 1).typicalRows).rarePerRow
        let fromMemory = min(sharedFeatures, rareFeatures) * uncachedShare
        let memoryTime = Self.memorySeconds * fromMemory * linesPerFeature / Self.overlapInStep
        // Any other line is transferred if another worker has changed it last, which has the probability 1 - 1/N.
        let transferredLines = (sharedFeatures - fromMemory) * linesPerFeature * (1 - 1 / Double(workers))
        // The step waits for up to one whole transfer, plus the overlapped time of all transfers.
        let awaitedTransfers = min(1, transferredLines) + transferredLines / Self.overlapInStep
        return Self.rowSeconds(problem) + memoryTime + distances.lineTransferSeconds(workers: workers)
            * awaitedTransfers
    }

    /// The seconds to merge one float with a copy that another worker has changed.
    private func mergeSeconds(workers: Int) -> Double {
        Self.floatSeconds + distances.lineTransferSeconds(workers: workers) / (Self.overlapInMerge * Double(lineFloats))
    }

    /// The seconds per row with `layout=shared`.
    private func sharedSeconds(workers: Int) -> Double {
        let parallel = stepSeconds(sharedFeatures: sample.featuresPerRow, workers: workers) / Double(workers)
        // The workers queue for the cache line of the most frequent feature, which limits the speed.
        return workers == 1
            ? parallel : max(parallel, sample.largestShare * distances.lineTransferSeconds(workers: workers))
    }

    /// The seconds per row with `layout=frequent`; nil if no feature is frequent.
    private func frequentSeconds(workers: Int) -> Double? {
        let period = period(workers: workers)
        let (frequentCount, rarePerRow) = sample.split(period: period.typicalRows)
        guard frequentCount > 0 else { return nil }
        // The period grows as the step size falls. Take its value at half the first step size.
        let rowsPerMerge = Double(period.rows(atShareOfFirstStep: 0.5))
        let merging = Double(frequentCount * sample.source.tables.width) * mergeSeconds(workers: workers) / rowsPerMerge
        // The features of all rows are remapped once, and the whole model is copied after each epoch.
        let remapping = Self.remapSeconds * sample.featuresPerRow / Double(max(1, epochs))
        let copying = Self.floatSeconds * Double(problem.parameterCount) / Double(max(1, problem.rowCount))
        let step = stepSeconds(sharedFeatures: rarePerRow, workers: workers)
        let parallel = (step + merging + remapping + copying) / Double(workers)
        // Merges queue for each cache line of the shared copy, which limits the speed.
        return max(parallel, distances.lineTransferSeconds(workers: workers) / rowsPerMerge)
    }

    /// The seconds per row with one replica per core; nil if replicas would cost too much, or converge worse than one
    /// worker.
    private func replicaSeconds(workers: Int) -> Double? {
        // If one class dominates, replicas learn the rare labels poorly. The reason is that replicas do not share a
        // weight for the direction of the mean row.
        guard allowsReplicas, !hasDominantClass, Self.suitsReplicas(problem, workers: workers) else { return nil }
        let merging = Self.mergingSecondsPerRow(problem, workers: workers, stepTimesCurvature: stepTimesCurvature)
        if workers > MergePeriod.fewReplicas {
            let updatesPerParameter =
                Double(problem.rowCount / workers) * sample.featuresPerRow / Double(sample.source.tables.features)
            guard problem.capabilities.linearRows != nil, sample.featuresPerRow <= Self.maxFeaturesPerRow,
                updatesPerParameter >= Self.minUpdatesPerParameter
            else { return nil }
        }
        // `merging` assumes cached floats. Scale it up, because a merge also transfers the cache lines that it writes.
        return (Self.rowSeconds(problem) + merging * mergeSeconds(workers: workers) / Self.floatSeconds)
            / Double(workers)
    }
}
