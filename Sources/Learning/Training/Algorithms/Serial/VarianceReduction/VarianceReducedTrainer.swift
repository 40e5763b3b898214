// Trains a linear model with variance-reduced steps, without a lock. The coordinator plans stretches of steps, and all
// workers make them.

internal import Kernels
internal import Measurement
internal import Platform

/// Makes the steps x -= gamma ((d_i - table_i) a_i + mean + l2 x), where d_i is the derivative of the loss of row a_i,
/// and `mean` is (1/M) sum_m table_m a_m.
///
/// The last two terms change every parameter, but a step only visits those of its row. The model is stored as
/// x_t = scale_t base + drift_t mean, and two numbers that depend only on t apply these terms to all parameters. This
/// is exact. The coordinator computes these numbers in advance for a series of steps, called a stretch. Each stretch
/// ends by folding them into `base`.
///
/// Several workers add to `base` and `mean` atomically, and take t from `LockFreeWorkers`. The state is kept in double
/// precision, because rounding errors in `mean` would never be corrected.
final class VarianceReducedTrainer: SharedTrainer, @unchecked Sendable {
    // Sendable: atomics, one reader per worker, and planned steps that only the coordinator writes, between stretches.

    /// When the table of derivatives is updated.
    enum Refresh {
        /// All rows are updated in an extra pass before each epoch (SVRG).
        case beforeEpoch
        /// Each step updates the entry of its own row (SAGA).
        case inStep
    }

    /// The precomputed factors of step t, from which the model follows as x_t = scale * base + drift * mean. The
    /// intercept has no penalty, so it is base + interceptDrift * mean.
    private struct PlannedStep: BitwiseCopyable {
        var row = 0
        var stepSize = 0.0
        var scale = 1.0
        var drift = 0.0
        var interceptDrift = 0.0
    }

    private let run: InPlaceSetup
    private let rows: LinearRows
    private let refresh: Refresh
    private let workers: LockFreeWorkers
    private let sampler: RowSampler
    private let readers: [RowReader]
    /// The two vectors from which the model is computed, each with K numbers for each column, for K outputs.
    private let base: AtomicDoubles
    private let mean: AtomicDoubles
    /// K derivatives for each row.
    private let table: AtomicDoubles
    /// The steps of the current stretch, and one more entry with the factors after its last step.
    private let plannedSteps: PageBuffer<PlannedStep>
    /// The global number of the first step in the current stretch of planned steps.
    private var stretchStart: UInt64 = 0
    /// If more than this many updates happen while a worker reads the model, it reads again. Otherwise its read would
    /// include the `mean` term of all these updates, but not their per-row corrections.
    private let stalenessBound: UInt64
    private var refreshes = 0

    init(_ run: InPlaceSetup, _ rows: LinearRows, refresh: Refresh) throws(InputError) {
        let options = run.plan.options
        let parameterCount = run.model.count
        let isShared = run.team.count > 1
        let gamma = Double(run.stepSize.during(epoch: 0).value(0))
        guard gamma * rows.l2 < 1 else {
            throw InputError(
                at: .stepSize, found: "\(run.stepSize) with \(Setting.l2) \(rows.l2)",
                expected: "a step size below 1 / l2")
        }
        self.run = run
        self.rows = rows
        self.refresh = refresh
        stalenessBound = UInt64(16 * run.team.count)
        workers = try LockFreeWorkers(run)
        sampler = try RunPlan(problem: run.problem, workers: 1, options: options).sampler(nil, worker: 0)
        readers = try (0..<run.team.count).map { _ throws(InputError) in try RowReader(rows) }
        base = try AtomicDoubles(count: parameterCount, isShared: isShared)
        mean = try AtomicDoubles(count: parameterCount, isShared: isShared)
        table = try AtomicDoubles(count: rows.count.multiplied(by: rows.outputs))
        // Make a stretch of steps so long that the pass over all parameters at its end takes little of the time.
        let stretchLength = min(rows.count, max(1 << 16, parameterCount / 4))
        plannedSteps = try PageBuffer(count: stretchLength + 1)
    }

    /// Copies the initial model into `base`.
    func fill() { rows.forEachParameter { place, parameter in base[place] = Double(run.model[parameter]) } }

    var mostSegments: Int { rows.count }
    var updates: UInt64 { workers.updates }
    var rowsDone: UInt64 { updates }

    func train(_ segment: Segment, whileWaiting: () -> Void) -> (seconds: Double, isFinite: Bool) {
        let start = monotonicNanoseconds()
        if refresh == .beforeEpoch && segment.index == 0 && !run.plan.options.attached.isTrial {
            workers.share(rows.count, chunk: 64, in: segment, whileWaiting: whileWaiting) { row, rank in
                self.refreshEntry(row, self.readers[rank])
            }
            refreshes += 1
        }
        // An epoch has one step per row, divided evenly among its segments.
        var stepsLeft = rows.count * (segment.index + 1) / segment.count - rows.count * segment.index / segment.count
        while stepsLeft > 0 && !segment.isOver {
            let count = planStretch(atMost: min(stepsLeft, plannedSteps.count - 1), segment.stepSize)
            workers.share(count, chunk: 16, in: segment, whileWaiting: whileWaiting) { item, rank in
                self.makeStep(self.planned(item).row, rank: rank)
            }
            fold(planned(Int(updates - stretchStart)))
            stepsLeft -= count
            if stepsLeft > 0 { whileWaiting() }
        }
        rows.forEachParameter { place, parameter in run.model[parameter] = Float(base[place]) }
        return (Double(monotonicNanoseconds() - start) / 1e9, !segment.halt.isRequested)
    }

    func complete(_ result: inout RunnerResult, seconds: Double, status: RunStatus) {
        workers.complete(&result)
        guard refreshes > 0 else { return }
        result.samples += UInt64(refreshes * rows.count)
        result.figures.append(AlgorithmFigure("extraPasses", refreshes))
    }

    // MARK: Stretches

    @inline(__always) private func planned(_ step: Int) -> PlannedStep { unsafe plannedSteps.pointer[step] }

    /// Plans the next steps, and returns their number. A stretch ends before `scale` can underflow.
    private func planStretch(atMost most: Int, _ stepSize: EpochStepSize) -> Int {
        stretchStart = updates
        var step = PlannedStep()
        var count = 0
        while count < most && step.scale > 1e-100 {
            step.row = sampler.nextRow()
            step.stepSize = Double(stepSize.value(stretchStart + UInt64(count)))
            unsafe plannedSteps.pointer[count] = step
            let shrinkFactor = 1 - step.stepSize * rows.l2
            step.scale *= shrinkFactor
            step.drift = shrinkFactor * step.drift - step.stepSize
            step.interceptDrift -= step.stepSize
            count += 1
        }
        unsafe plannedSteps.pointer[count] = step
        return count
    }

    /// Applies these factors to `base`, so that `base` alone is the model.
    private func fold(_ factors: PlannedStep) {
        let weights = rows.weightCount
        for place in 0..<weights { base[place] = factors.scale * base[place] + factors.drift * mean[place] }
        for place in weights..<run.model.count { base[place] += factors.interceptDrift * mean[place] }
    }

    // MARK: Rows

    /// Stores the derivatives of a row in the table, between stretches. Returns whether they are finite.
    private func refreshEntry(_ index: Int, _ reader: RowReader) -> Bool {
        let row = reader.load(index)
        let outputs = rows.outputs
        for k in 0..<outputs {
            var score = 0.0
            for n in 0..<row.count { score += base[row.column(n) &* outputs &+ k] * row.value(n) }
            reader.outputs[k] = score
        }
        guard reader.differentiate(index) else { return false }
        for k in 0..<outputs {
            let growth = table.replace(at: index * outputs + k, by: reader.outputs[k])
            let meanChange = growth / Double(rows.count)
            for n in 0..<row.count { mean.add(meanChange * row.value(n), at: row.column(n) &* outputs &+ k) }
        }
        return true
    }

    /// Makes one step along a row. Returns whether its derivatives were finite.
    private func makeStep(_ index: Int, rank: Int) -> Bool {
        let reader = readers[rank]
        let outputs = rows.outputs
        let weights = rows.weightCount
        let row = reader.load(index)
        let t = read(row, reader, rank: rank)
        guard reader.differentiate(index) else { return false }
        let gamma = planned(t).stepSize
        let next = planned(t + 1)
        for k in 0..<outputs {
            let slot = index * outputs + k
            let derivative = reader.outputs[k]
            let change = refresh == .inStep ? table.replace(at: slot, by: derivative) : derivative - table[slot]
            let meanChange = refresh == .inStep ? change / Double(rows.count) : 0
            // Along the row, x must move by -gamma change. The change of `mean` alone would move it by drift times
            // meanChange, as if it had applied to earlier steps, so `base` cancels that.
            let baseChange = -(gamma * change + next.drift * meanChange) / next.scale
            for n in 0..<row.featureCount {
                let place = row.column(n) &* outputs &+ k
                base.add(baseChange * row.value(n), at: place)
                if meanChange != 0 { mean.add(meanChange * row.value(n), at: place) }
            }
            guard rows.hasIntercept else { continue }
            base.add(-(gamma * change + next.interceptDrift * meanChange), at: weights + k)
            if meanChange != 0 { mean.add(meanChange, at: weights + k) }
        }
        return true
    }

    /// Writes the scores of a row at x_t to the reader's outputs, and returns t, counted from the start of the stretch.
    @inline(__always) private func read(_ row: LinearRow, _ reader: RowReader, rank: Int) -> Int {
        let outputs = rows.outputs
        let weights = rows.weightCount
        var takenLabel: UInt64?  // this update's number t, counted over the whole run
        while true {
            // t is only known after the read, so keep the products with `base` and `mean` apart until then.
            let updatesBeforeRead = workers.updates
            let interceptDrift = planned(Int(updatesBeforeRead - stretchStart)).interceptDrift
            for k in 0..<outputs {
                var alongBase = 0.0
                var alongMean = 0.0
                for n in 0..<row.featureCount {
                    let place = row.column(n) &* outputs &+ k
                    alongBase += base[place] * row.value(n)
                    alongMean += mean[place] * row.value(n)
                }
                reader.scratch[2 * k] = alongBase
                reader.scratch[2 * k + 1] = alongMean
                reader.outputs[k] = rows.hasIntercept ? base[weights + k] + interceptDrift * mean[weights + k] : 0
            }
            // A worker takes its update number only once, and keeps the number if it has to read again. To the other
            // workers, this looks as if the worker had been paused before its write.
            let updatesAfterRead = takenLabel == nil ? workers.label() : workers.updates
            let label = takenLabel ?? updatesAfterRead
            takenLabel = label
            if updatesAfterRead - updatesBeforeRead > stalenessBound { continue }
            workers.record(staleness: updatesAfterRead - updatesBeforeRead, rank: rank)
            let now = planned(Int(updatesAfterRead - stretchStart))
            for k in 0..<outputs {
                reader.outputs[k] += now.scale * reader.scratch[2 * k] + now.drift * reader.scratch[2 * k + 1]
            }
            return Int(label - stretchStart)
        }
    }
}
