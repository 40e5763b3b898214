// Estimates the speed of hogwild's layouts on sparse rows. The coordinator uses it.
//
// The times are those of a typical server. They only have to rank choices, and choices that they confuse are about equally fast.

internal import Datasets
internal import Kernels
internal import Measurement
internal import Platform

/// The time of a run as a function of the layout and the number of workers, from a sample of rows.
final class LayoutEstimate {
    /// Runs that take less than this many seconds gain nothing from more workers or from copies.
    private static let shortestSeconds = 0.004
    /// The most workers that usually share a last-level cache. More get no replicas of a sparse model.
    static let coresPerCache = 8
    /// The seconds in which a cache line moves to another core: within one last-level cache, and beyond it.
    private static let (nearSeconds, farSeconds) = (25e-9, 150e-9)
    /// How many such moves overlap: in the step along a row, and in a merge.
    private static let (overlapInStep, overlapInMerge) = (12.0, 6.0)
    /// The seconds to merge one float that is in the cache.
    private static let floatSeconds = 2.5e-10
    /// The seconds that each worker costs the coordinator: to start its thread, and to wake it during an epoch.
    private static let (startSeconds, epochSeconds) = (30e-6, 12e-6)
    /// `stepShare` for the logistic loss and the step size `auto`.
    private static let usualStepShare = 1.0 / 16
    /// `auto` only makes replicas that take at most this much memory, or as much as the rows.
    private static let mostBytes = 256 << 20

    private let problem: any InPlaceProblem
    private let epochs: Int
    private let hasDominantClass: Bool
    /// The first step size times the curvature of a row's loss. The larger it is, the more often replicas merge.
    private let stepShare: Double
    /// See `DampingDiscount`. With the squared loss one overshoot enlarges the next, so it gets no discount.
    private let undiscountedStep: Double
    private let sample: FeatureSample

    /// Nil if the rows are dense, or if workers have no rows of their own.
    init?(_ run: RunPlan, _ problem: any InPlaceProblem) throws(InputError) {
        guard let features = problem.sparseFeatures, run.options.order != .withReplacement else { return nil }
        let perRow = Double(problem.summary.train.nonzeros) / Double(max(1, problem.rowCount))
        sample = try FeatureSample(features, rows: problem.rowCount, entriesPerRow: perRow)
        self.problem = problem
        (epochs, hasDominantClass) = (run.options.epochs, problem.hasDominantClass)
        let factor = run.options.stepSize.start.map {
            $0 / problem.automaticInPlaceStepSize / Double(run.options.batchSize)
        }
        stepShare = Self.usualStepShare * max(1, factor ?? 1) * 4 * (run.capabilities.linearRows?.curvature ?? 0.25)
        let hasDiscount = run.capabilities.steepestRow == nil && factor ?? 1 > 1
        undiscountedStep = hasDiscount ? problem.automaticInPlaceStepSize : .infinity
    }

    /// The seconds that one worker takes for a row.
    static func rowSeconds(_ problem: any InPlaceProblem) -> Double { 2e-8 + 1.5e-9 * problem.parametersPerRow }

    /// The seconds that one worker takes for the run.
    static func serialSeconds(_ run: RunPlan, _ problem: any InPlaceProblem) -> Double {
        Double(run.options.epochs) * Double(problem.rowCount) * rowSeconds(problem)
    }

    /// Whether N `workers` on the shared model end so soon that nothing else pays.
    static func isShort(_ run: RunPlan, _ problem: any InPlaceProblem, workers: Int = 1) -> Bool {
        // The steps of several workers pass through the line of the intercept one after the other.
        let queueing = workers == 1 ? 0 : moveSeconds(workers: workers) / rowSeconds(problem)
        return serialSeconds(run, problem) * max(1, queueing) < shortestSeconds
    }

    /// The seconds to change a cache line that another worker has. A worker reads it and then writes it, so it moves twice.
    private static func moveSeconds(workers: Int) -> Double { 2 * (workers > coresPerCache ? farSeconds : nearSeconds) }

    /// Whether a replica for each worker fits into memory, and takes less time to merge than to train.
    static func suitsReplicas(_ problem: any InPlaceProblem, workers: Int) -> Bool {
        let bytes = problem.parameterCount.multiplied(by: 8 * workers)
        guard bytes <= max(mostBytes, 8 * problem.summary.train.nonzeros) else { return false }
        return !problem.hasSparseSteps || mergingSecondsPerRow(problem, workers: workers) < rowSeconds(problem)
    }

    /// What merging a whole replica of a sparse model adds to the time of a row.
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

    /// The fastest layout for N `workers`, and the seconds in which they together train on a row.
    func best(workers: Int) -> (layout: HogwildLayout, rowSeconds: Double) {
        let (alone, count) = (Self.rowSeconds(problem), Double(workers))
        if workers == 1 { return (.shared, alone) }
        let (tables, period) = (sample.source.tables, period(workers: workers))
        let (frequent, rarePerRow) = sample.split(period: period.typicalRows)
        let rows = period.rows(atShareOfFirstStep: 0.5)
        let move = Self.moveSeconds(workers: workers)
        let rareLines = rarePerRow * Double(tables.lines) * (1 - 1 / count)
        let sharing = move * (min(1, rareLines) + rareLines / Self.overlapInStep)
        let floatSeconds = Self.floatSeconds + move / (Self.overlapInMerge * Double(lineFloats))
        let merging = Double(frequent * tables.width) * floatSeconds / Double(rows)
        // Merges pass through each line of the common copy one after the other.
        let split = max((alone + sharing + merging) / count, frequent > 0 ? move / Double(rows) : 0)
        // Replicas have no common weight along the mean row, so they learn less from rare labels.
        guard !hasDominantClass, workers <= Self.coresPerCache, Self.suitsReplicas(problem, workers: workers) else {
            return (.frequent, split)
        }
        // After a merge, a replica must also return to its worker's cache.
        let replicated =
            (alone + 3 * Self.mergingSecondsPerRow(problem, workers: workers, stepShare: stepShare)) / count
        return replicated < split ? (.perCore, replicated) : (.frequent, split)
    }

    /// The worker counts to consider on `cores` cores, and the speed of the whole run with each.
    func speeds(cores: Int) -> [RunRecord.WorkerChoice.Trial] {
        let most = max(1, min(cores, FrequentPeriod.mostWorkers(rows: problem.rowCount)))
        let rows = Double(epochs) * Double(problem.rowCount)
        return (Array(sequence(first: 1) { 2 * $0 }.prefix { $0 < most }) + [most]).map { workers in
            let overhead = Double(workers - 1) * (Self.startSeconds + Double(epochs) * Self.epochSeconds)
            return .init(workers: workers, rowsPerSecond: rows / (rows * best(workers: workers).rowSeconds + overhead))
        }
    }
}
