// coordinate-descent: asynchronous stochastic coordinate descent (section 6.3 of the book; Liu et al. 2014). All
// workers run it on one shared model, without a lock.

internal import DataRows
internal import Kernels
internal import Losses
internal import Measurement
package import Platform

/// Coordinate descent updates one feature j at a time: x_j -= (gamma / L_j) df/dx_j, where L_j bounds the curvature
/// along x_j. With several classes, a step changes the weights of a feature for all of them.
///
/// An epoch has one step for each feature, and `--order` orders the features. With one worker and gamma <= 1, no step
/// increases f. Many workers on correlated features need a smaller gamma, which the step size `auto` provides.
package struct CoordinateDescent: SharedAlgorithm, AdjustsAutomaticStep {
    package static let facts = AlgorithmFacts(
        name: "coordinate-descent", summary: "workers update one feature at a time, without a lock",
        section: "6.3; Liu et al. 2014", isRacing: true, batchSize: 1
    ).with(rule: "x_j -= (gamma / L_j) df/dx_j at x_read, for one feature j").using(.columns)

    private let rows: LinearRows
    private let workers: Int

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        try run.refuseImportance()
        workers = run.workers
        rows = try LinearRows.of(run.problem, for: Self.facts.name, at: "\(Setting.algorithm)")
        try run.requireSharedMemory(for: Self.facts)
        if rows.loss == .hinge {
            throw InputError(
                at: .algorithm, found: "\(Self.facts.name) for hinge, whose kinks can stop it",
                expected: "the loss logistic, squared or softmax")
        }
    }

    static var usesRowOrder: Bool { false }
    var triesWorkerCounts: Bool { true }

    func stepFacts(workers: Int) throws(InputError) -> StepFacts { StepFacts(ownSize: try automaticStepSize()) }

    /// The automatic step size, min(1, d / (kappa tau)) (Bradley et al. 2011). The data has d columns, and tau other
    /// workers step at the same time. kappa is the largest eigenvalue of the mean of a a^T over the rows a, after each
    /// column is scaled to a mean square of 1.
    private func automaticStepSize() throws(InputError) -> Double {
        let tau = min(workers, rows.columns) - 1
        // kappa is at most d, so for tau <= 1 the quotient is at least 1.
        if tau <= 1 { return 1 }
        var sample = try RowSample(rows)
        sample.normaliseColumns()
        return min(1, Double(rows.columns) / (sample.largestEigenvalue * Double(tau)))
    }

    func makeTrainer(for run: InPlaceSetup) throws(InputError) -> any SharedTrainer { try ColumnTrainer(run, rows) }
}

/// Trains by coordinate descent. It stores the data by columns, and caches the score (the linear prediction) of every
/// row. A step on a column reads and changes only the scores of the rows that have a nonzero in it.
private final class ColumnTrainer: SharedTrainer, @unchecked Sendable {
    // Sendable: atomics, one reader per worker, and buffers that only the coordinator writes, between segments.

    private struct Entry: BitwiseCopyable {
        var row: UInt32
        var value: Float
    }

    private let run: InPlaceSetup
    private let rows: LinearRows
    private let workers: LockFreeWorkers
    private let readers: [RowReader]
    private let sampler: RowSampler
    /// Column j has the entries `starts[j] ..< starts[j + 1]`.
    private var starts: [Int] = []
    private let entries: PageBuffer<Entry>
    /// The model, with K parameters for each column, and the K scores of each row. K is `rows.outputs`. Additions are
    /// atomic, so the scores stay consistent with x.
    private let x: AtomicDoubles
    private let scores: AtomicDoubles

    init(_ run: InPlaceSetup, _ rows: LinearRows) throws(InputError) {
        let options = run.plan.options
        let data = run.problem.summary.train
        let isShared = run.team.count > 1
        self.run = run
        self.rows = rows
        workers = try LockFreeWorkers(run)
        readers = try (0..<run.team.count).map { _ throws(InputError) in try RowReader(rows) }
        sampler = try RowSampler(
            options.order, rowCount: rows.columns, rank: 0, workers: 1, seed: options.seed, batchSize: 1,
            name: data.name
        ).following(run.plan)
        // Count the memory for `starts` and for the column order of a segment.
        try MemoryCount.add(2 * MemoryLayout<Int>.stride, times: rows.columns)
        // The intercept is one more column, with an entry in each row.
        entries = try PageBuffer(count: data.nonzeros + rows.count)
        x = try AtomicDoubles(count: run.model.count, isShared: isShared)
        scores = try AtomicDoubles(count: rows.count.multiplied(by: rows.outputs), isShared: isShared)
    }

    /// Copies the initial model, sorts the nonzeros into columns by a counting sort, and computes the first scores.
    func fill() throws(InputError) {
        let outputs = rows.outputs
        rows.forEachParameter { place, parameter in x[place] = Double(run.model[parameter]) }
        var nextEntry = [Int](repeating: 0, count: rows.columns + 1)
        try rows.forEachRow { _, row in
            for n in 0..<row.count where row.value(n) != 0 { nextEntry[row.column(n) + 1] += 1 }
        }
        for column in 0..<rows.columns { nextEntry[column + 1] += nextEntry[column] }
        starts = nextEntry
        try rows.forEachRow { index, row in
            for n in 0..<row.count where row.value(n) != 0 {
                let column = row.column(n)
                let value = row.value(n)
                unsafe entries.pointer[nextEntry[column]] = Entry(row: UInt32(index), value: Float(value))
                nextEntry[column] += 1
                for k in 0..<outputs { scores[index * outputs + k] += x[column * outputs + k] * value }
            }
        }
    }

    var mostSegments: Int { rows.columns }
    var updates: UInt64 { workers.updates }
    /// The progress, converted to rows. Stepping once on every column visits all of the data, so it counts as one pass
    /// over the rows.
    var rowsDone: UInt64 { UInt64(Double(updates) / Double(rows.columns) * Double(rows.count)) }

    func train(_ segment: Segment, whileWaiting: () -> Void) -> (seconds: Double, isFinite: Bool) {
        let start = monotonicNanoseconds()
        let count = rows.columns * (segment.index + 1) / segment.count - rows.columns * segment.index / segment.count
        let columns = (0..<count).map { _ in sampler.nextRow() }
        workers.share(count, chunk: 1, in: segment, whileWaiting: whileWaiting) { item, rank in
            self.step(columns[item], segment.stepSize, rank: rank)
        }
        rows.forEachParameter { place, parameter in run.model[parameter] = Float(x[place]) }
        return (Double(monotonicNanoseconds() - start) / 1e9, !segment.halt.isRequested)
    }

    func complete(_ result: inout RunnerResult, seconds: Double, status: RunStatus) {
        workers.complete(&result)
        result.batchSize = rows.count
    }

    @inline(__always) private func entry(_ n: Int) -> (row: Int, value: Double) {
        let entry = unsafe entries.pointer[n]
        return (Int(entry.row), Double(entry.value))
    }

    /// Makes the step of one column. Returns whether its derivatives were finite.
    private func step(_ column: Int, _ stepSize: EpochStepSize, rank: Int) -> Bool {
        let reader = readers[rank]
        let outputs = rows.outputs
        let columnEntries = starts[column]..<starts[column + 1]
        // The column after the features is the intercept, which has no penalty.
        let l2 = column < rows.features ? rows.l2 : 0
        let readVersion = workers.updates
        // The derivatives and the curvature below are sums over all M rows, so they are M times those of the mean loss
        // f. `reader.scratch` holds the K derivatives, and later the K changes of the parameters.
        var curvature = Double(rows.count) * l2
        for k in 0..<outputs { reader.scratch[k] = curvature * x[column * outputs + k] }
        let lossCurvature = rows.curvature
        for n in columnEntries {
            let (row, value) = entry(n)
            for k in 0..<outputs { reader.outputs[k] = scores[row &* outputs &+ k] }
            guard reader.differentiate(row) else { return false }
            for k in 0..<outputs { reader.scratch[k] += reader.outputs[k] * value }
            curvature += lossCurvature * value * value
        }
        // The update's number, from a counter that all workers share.
        let t = workers.label()
        workers.record(staleness: t - readVersion, rank: rank)
        guard curvature > 0 else { return true }
        for k in 0..<outputs {
            reader.scratch[k] *= -Double(stepSize.value(t)) / curvature
            x.add(reader.scratch[k], at: column * outputs + k)
        }
        for n in columnEntries {
            let (row, value) = entry(n)
            for k in 0..<outputs { scores.add(reader.scratch[k] * value, at: row &* outputs &+ k) }
        }
        return true
    }
}
