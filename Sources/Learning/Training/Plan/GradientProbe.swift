// Measures the gradient error of stale updates. It compares the gradient at the model that the worker read with the
// gradient at the model that receives the update. All workers share one instance.

internal import Glibc
internal import Kernels
internal import Losses
internal import Measurement
internal import Platform
internal import Synchronization

/// An algorithm that passes sampled updates to `RunAttachments.gradientProbe`.
protocol GradientComparing {
    /// Whether the algorithm supports the probe with its current settings. Default: true.
    var comparesGradients: Bool { get }
}

extension GradientComparing {
    var comparesGradients: Bool { true }
}

/// Adds up norm(g_write - g_read)^2 and norm(g_write)^2 over sampled updates.
///
/// It has one pair of gradient vectors, so its memory does not grow with N. On sparse rows, a sample touches only the
/// coordinates of its rows, and leaves out the L2 penalty.
@safe final class GradientProbe: @unchecked Sendable {
    // Sendable: only the thread that has set `isBusy` uses the buffers and the sums.

    private static let fewestSamples = 64
    private static let mostSamples = 8_192
    /// For dense models, this limits the number of samples times the number of parameters.
    private static let mostCoordinates = 1 << 28

    /// One update in this many is sampled.
    private let period: Int
    private let workers: Int
    private let sparse: (any SparseRowProblem)?
    /// Computes whole gradients; nil on sparse rows.
    private let dense: (any MinibatchGradients)?
    /// The two gradients of a sample. Both are all zeros between samples.
    private let (atRead, atWrite): (SharedParameters, SharedParameters)
    /// Scratch space for sparse rows: the ranges of parameters that one row touches, and the floats for its gradient.
    private let runs: PageBuffer<ParameterRun>
    private let scratch: PageBuffer<Float>
    private let isBusy = Atomic(false)
    private var samples = 0
    /// The thread of the latest sample, and how often a sample came from another thread than the one before it.
    private var sampledThread: pthread_t?
    private var changesOfThread = 0
    /// The two squared norms of the current sample, and their ratio over all samples.
    private var squaredError = 0.0
    private var squaredNorm = 0.0
    private var ratio = RatioEstimate()

    /// A probe for the first epoch of `run`.
    init(for run: RunPlan) throws(InputError) {
        let d = run.problem.parameterCount
        let batchSize = run.options.rowsPerUpdate
        sparse = run.capabilities.sparseRows
        dense = sparse == nil ? try run.makeGradients(batchSize: batchSize) : nil
        workers = run.workers
        let most = sparse == nil ? min(Self.mostSamples, Self.mostCoordinates / d) : Self.mostSamples
        period = Self.period(updates: run.problem.rowCount / batchSize, workers: workers, mostSamples: most)
        atRead = try SharedParameters(count: d)
        atWrite = try SharedParameters(count: d)
        runs = try PageBuffer(count: sparse?.mostRunsPerRow ?? 0)
        scratch = try PageBuffer(count: sparse?.gradientScratchCount ?? 0)
    }

    /// The sampling period. Only one worker can take a sample at a time, so N workers sample at most one update in 2 N.
    /// Short epochs are sampled more often, to get enough samples.
    private static func period(updates: Int, workers: Int, mostSamples: Int) -> Int {
        let periodForMostSamples = (updates - 1) / max(fewestSamples, mostSamples) + 1
        if workers == 1 { return max(1, periodForMostSamples) }
        let periodAgainstCollisions = min(2 * workers, updates / fewestSamples)
        let leastPeriod = max(1, min(4, updates / workers))
        return max(leastPeriod, periodForMostSamples, periodAgainstCollisions)
    }

    /// Whether update `t` is sampled. Multiples of the golden ratio spread the samples evenly, and do not always hit
    /// the same worker if workers take turns.
    func isSampled(_ t: UInt64) -> Bool {
        // The fractional part of t times the golden ratio, in units of 2^-64.
        let fraction = t &* 0x9E37_79B9_7F4A_7C15
        return fraction <= .max / UInt64(period)
    }

    /// The number of updates until the next sample, for a worker that knows only its own count of `updates`.
    func updatesUntilSample(after updates: UInt64, rank: Int) -> Int {
        let stagger = rank * period / workers
        return period - 1 - (Int(updates) + stagger) % period
    }

    /// The relative gradient error. Nil if no update was sampled, if all gradients were 0, or if one was not finite.
    /// Read it after the workers have ended.
    var gradientError: RunRecord.GradientError? {
        guard let value = ratio.value?.squareRoot(), value.isFinite, ratio.standardError.isFinite else { return nil }
        // The square root halves the relative error.
        let error = value > 0 ? ratio.standardError / (2 * value) : 0
        return RunRecord.GradientError(value: value, samples: samples, standardError: samples > 1 ? error : nil)
    }

    /// Runs `pass`, which trains with a probe, and returns its gradient error.
    ///
    /// In a short pass, one thread can finish before the next wakes up, and then no gradient is stale. So with
    /// `needsOverlap`, up to three passes are tried, until the thread changes for a quarter of the samples. If none
    /// does, the pass with the most changes counts, and an error of 0 counts as not measured.
    static func error(needsOverlap: Bool, of pass: () throws -> GradientProbe?) rethrows -> RunRecord.GradientError? {
        // Keep only the result of a probe, because the probe holds two vectors as large as the model.
        var best: (changesOfThread: Int, error: RunRecord.GradientError?) = (0, nil)
        for _ in 0..<3 {
            guard let probe = try pass() else { return nil }
            let threadsOverlapped = 4 * probe.changesOfThread >= probe.samples
            if !needsOverlap || threadsOverlapped { return probe.gradientError }
            if probe.changesOfThread >= best.changesOfThread { best = (probe.changesOfThread, probe.gradientError) }
        }
        return best.error.flatMap { $0.value > 0 ? $0 : nil }
    }

    // MARK: Samples

    /// Adds a sample. `fill` receives two vectors of zeros, and adds the mean gradient of `rows` at the read and at the
    /// write to them.
    ///
    /// The sample is dropped if another worker is adding one, because waiting here would change the staleness that is
    /// being measured.
    func compare(
        _ rows: UnsafeBufferPointer<Int>, _ fill: (_ atRead: SharedParameters, _ atWrite: SharedParameters) -> Void
    ) {
        // Acquires what the previous sample wrote: pairs with the release below.
        if isBusy.exchange(true, ordering: .acquiring) { return }
        defer { isBusy.store(false, ordering: .releasing) }
        fill(atRead, atWrite)
        samples += 1
        if let sampledThread, sampledThread != pthread_self() { changesOfThread += 1 }
        sampledThread = pthread_self()
        squaredError = 0
        squaredNorm = 0
        defer { ratio.add(squaredError, over: squaredNorm) }
        guard let sparse else { return addAndClear(ParameterRun(first: 0, count: atRead.count)) }
        for i in 0..<rows.count {
            // A coordinate that several rows share is cleared at its first visit, so it counts once.
            for k in unsafe 0..<sparse.findParameters(of: rows[i], runs.pointer) { unsafe addAndClear(runs.pointer[k]) }
        }
    }

    /// Adds a sample, given the model as it was read and as it is at the write.
    func compare(_ rows: UnsafeBufferPointer<Int>, read: UnsafePointer<Float>, write: UnsafePointer<Float>) {
        unsafe compare(rows) { atRead, atWrite in
            unsafe addGradient(of: rows, at: read, to: atRead)
            unsafe addGradient(of: rows, at: write, to: atWrite)
        }
    }

    /// Adds the mean gradient of `rows` at `x` to a vector of zeros. Only the closure `fill` may call it.
    func addGradient(of rows: UnsafeBufferPointer<Int>, at x: UnsafePointer<Float>, to gradient: SharedParameters) {
        _ = unsafe sparse?.addGradient(of: rows, at: x, to: gradient.floats, scratch.pointer)
        var target = unsafe MutableSpan(_unsafeStart: gradient.floats, count: gradient.count)
        _ = unsafe dense?.gradient(
            at: Span(_unsafeStart: x, count: gradient.count), chosen: Span(_unsafeElements: rows), into: &target)
    }

    private func addAndClear(_ run: ParameterRun) {
        let read = unsafe atRead.floats + run.first
        let write = unsafe atWrite.floats + run.first
        unsafe addScaled(into: read, write, scale: -1, count: run.count)
        squaredError += unsafe sumOfSquares(read, count: run.count)
        squaredNorm += unsafe sumOfSquares(write, count: run.count)
        unsafe read.update(repeating: 0, count: run.count)
        unsafe write.update(repeating: 0, count: run.count)
    }
}
