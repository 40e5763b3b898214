// Computes gradients that are 0 except at the coordinates of a few rows, and takes steps along them. The worker's
// thread uses this code.

internal import DataRows
internal import Kernels
internal import Losses
internal import Messaging
internal import Platform

/// A range of adjacent parameters that a row's gradient changes together.
struct ParameterRun: BitwiseCopyable {
    var first: Int
    var count: Int
}

/// A problem in which the gradient of a row is 0 except at a few coordinates.
protocol SparseRowProblem: InPlaceProblem, ListsGradients {
    /// The maximum number of `ParameterRun`s in a row, and the maximum number of parameters.
    var largestRow: (runs: Int, parameters: Int) { get }
    /// Writes the parameters of a row to `runs`, and returns the number of runs.
    func findParameters(of row: Int, _ runs: UnsafeMutablePointer<ParameterRun>) -> Int
    /// Adds the mean gradient of some rows at `x` to `gradient`. Returns false if it is not finite. `outputs` has room
    /// for the K scores of a softmax; other problems do not need it.
    func addGradient(
        of chosen: UnsafeBufferPointer<Int>, at x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>,
        _ outputs: UnsafeMutablePointer<Float>?
    ) -> Bool
}

/// Holds one worker's minibatches whose gradients have not been applied yet. Only the coordinates of their rows are
/// read, computed and changed. The results are bit-identical to computing with dense vectors.
@safe final class SparseGradients: PendingGradients {
    private let problem: any SparseRowProblem
    /// B, the batch size.
    private let batch: Int
    private let weight: Float
    private let outputs: PageBuffer<Float>
    /// The rows of each minibatch, the parameters that they use, and the gradient values for those parameters.
    private let chosen: PageBuffer<Int>
    private let runs: PageBuffer<ParameterRun>
    private let values: PageBuffer<Float>
    private let runCounts: PageBuffer<Int>
    /// The buffer capacity per minibatch.
    private let most: (runs: Int, parameters: Int)

    /// `slots` is the number of minibatches whose gradients can wait at the same time.
    init(_ problem: any SparseRowProblem, _ plan: RunPlan, _ sampler: RowSampler, slots: Int = 1) throws(InputError) {
        self.problem = problem
        batch = plan.options.batchSize
        weight = Float(sampler.weight)
        let row = problem.largestRow
        most = (batch * row.runs, batch * row.parameters)
        outputs = try PageBuffer(count: problem.outputCount)
        chosen = try PageBuffer(count: slots.multiplied(by: batch))
        runs = try PageBuffer(count: slots.multiplied(by: most.runs))
        values = try PageBuffer(count: slots.multiplied(by: most.parameters))
        runCounts = try PageBuffer(count: slots)
    }

    /// Samples the next rows as minibatch `slot`. Returns the number of parameters that they touch.
    @discardableResult func choose(_ sampler: RowSampler, _ slot: Int = 0) -> Int {
        sampler.advance()
        let chosen = unsafe chosen.pointer + slot &* batch
        let own = unsafe runs.pointer + slot &* most.runs
        var found = 0
        for i in 0..<batch {
            unsafe chosen[i] = sampler.chosen[i]
            unsafe found += problem.findParameters(of: chosen[i], own + found)
        }
        unsafe runCounts.pointer[slot] = found
        return (0..<found).reduce(0) { unsafe $0 + own[$1].count }
    }

    /// The rows of minibatch `slot`.
    func rows(of slot: Int) -> UnsafeBufferPointer<Int> {
        unsafe UnsafeBufferPointer(start: chosen.pointer + slot &* batch, count: batch)
    }

    /// Calls `body` for each parameter of minibatch `slot`, with its place in the gradient. A parameter that several
    /// rows share is visited once per row.
    @inline(__always) private func forEachParameter(
        _ slot: Int, _ body: (_ j: Int, _ value: UnsafeMutablePointer<Float>) -> Void
    ) {
        let runs = unsafe runs.pointer + slot &* most.runs
        var place = unsafe values.pointer + slot &* most.parameters
        for i in unsafe 0..<runCounts.pointer[slot] {
            let run = unsafe runs[i]
            for k in 0..<run.count { unsafe body(run.first &+ k, place + k) }
            unsafe place += run.count
        }
    }

    /// Copies the parameters that minibatch `slot` touches from `x` to `own`.
    func copy(_ slot: Int = 0, from x: Vector, to own: Vector) {
        let source = unsafe x.floats.baseAddress!
        let target = unsafe own.floats.baseAddress!
        unsafe forEachParameter(slot) { j, _ in unsafe target[j] = source[j] }
    }

    /// Computes the gradient of minibatch `slot` at `x`. If it is not finite, stores zeros and returns false. `zeros`
    /// is scratch space, which must be all zeros and is left that way.
    func compute(_ slot: Int = 0, at x: Vector, _ zeros: Vector) -> Bool {
        let rows = unsafe rows(of: slot)
        let sums = unsafe zeros.floats.baseAddress!
        let weight = weight
        let isFinite = unsafe problem.addGradient(of: rows, at: x.floats.baseAddress!, to: sums, outputs.pointer)
        unsafe forEachParameter(slot) { j, value in
            unsafe value.pointee = weight * sums[j]
            // Clear the sum, so that a parameter shared by several rows gets its gradient only once.
            unsafe sums[j] = 0
        }
        if !isFinite { unsafe forEachParameter(slot) { _, value in unsafe value.pointee = 0 } }
        return isFinite
    }

    /// x -= stepSize times the gradient of minibatch `slot`.
    func descend(_ x: Vector, _ stepSize: Float, _ slot: Int = 0) {
        let target = unsafe x.floats.baseAddress!
        unsafe forEachParameter(slot) { j, value in
            unsafe target[j] = target[j].addingProduct(-stepSize, value.pointee)
        }
    }

    func compareGradients(_ slot: Int, at x: Vector, _ probe: GradientProbe) {
        unsafe probe.compare(rows(of: slot)) { atRead, atWrite in
            unsafe forEachParameter(slot) { j, value in unsafe atRead.floats[j] += value.pointee / weight }
            unsafe probe.addGradient(of: rows(of: slot), at: x.floats.baseAddress!, to: atWrite)
        }
    }
}

extension SparseDataset {
    /// Upper bounds on a row's runs and parameters. Each feature and the intercept have `width` parameters.
    fileprivate func largestRow(width: Int) -> (runs: Int, parameters: Int) {
        (longestRow + 1, (longestRow + 1) * width)
    }

    /// Writes a row's parameter ranges to `runs`. The intercept's parameters, if any, follow the last feature's.
    fileprivate func findParameters(
        of row: Int, _ runs: UnsafeMutablePointer<ParameterRun>, width: Int, intercept: Bool
    ) -> Int {
        let start = unsafe rows.rowOffsets[row]
        let end = unsafe rows.rowOffsets[row + 1]
        for k in start..<end {
            unsafe runs[k &- start] = ParameterRun(first: Int(rows.indices[k]) &* width, count: width)
        }
        if intercept { unsafe runs[end - start] = ParameterRun(first: featureCount * width, count: width) }
        return end - start + (intercept ? 1 : 0)
    }
}

extension LinearProblem: SparseRowProblem {
    var largestRow: (runs: Int, parameters: Int) { train.largestRow(width: 1) }

    func findParameters(of row: Int, _ runs: UnsafeMutablePointer<ParameterRun>) -> Int {
        unsafe train.findParameters(of: row, runs, width: 1, intercept: objective.intercept)
    }

    func addGradient(
        of chosen: UnsafeBufferPointer<Int>, at x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>,
        _ outputs: UnsafeMutablePointer<Float>?
    ) -> Bool {
        var output: Float = 0
        return unsafe addGradients(chosen, step(on: parameterPointer(x)), to: step(on: atomics(gradient)), &output)
    }

    /// Creates a step on `model`, without a penalty.
    func step(on model: ParameterPointer) -> LinearStep {
        unsafe LinearStep(
            objective: objective, features: train.featureCount, rows: train.rows, model: model, penaltyWeights: nil)
    }
}

extension SoftmaxProblem: SparseRowProblem {
    var largestRow: (runs: Int, parameters: Int) { train.largestRow(width: objective.classes) }

    func findParameters(of row: Int, _ runs: UnsafeMutablePointer<ParameterRun>) -> Int {
        unsafe train.findParameters(of: row, runs, width: objective.classes, intercept: objective.intercept)
    }

    func addGradient(
        of chosen: UnsafeBufferPointer<Int>, at x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>,
        _ outputs: UnsafeMutablePointer<Float>?
    ) -> Bool {
        let read = unsafe SoftmaxStep(train, objective, on: parameterPointer(x))
        return unsafe addGradients(chosen, read, to: SoftmaxStep(train, objective, on: atomics(gradient)), outputs!)
    }
}

/// Computes the mean gradient of the `chosen` rows at the parameters of `model`, without a penalty, and adds it to the
/// parameters of `sums`.
private func addGradients<Step: RowStep>(
    _ chosen: UnsafeBufferPointer<Int>, _ model: Step, to sums: Step, _ outputs: UnsafeMutablePointer<Float>
) -> Bool {
    let share = 1 / Float(max(1, chosen.count))
    var isFinite = true
    for i in 0..<chosen.count {
        if unsafe !model.read(chosen[i], into: outputs) { isFinite = false }
        unsafe sums.apply(chosen[i], outputs, stepSize: -share)
    }
    return isFinite
}

extension RatingsProblem: SparseRowProblem {
    var largestRow: (runs: Int, parameters: Int) { (4, 2 * shape.factors + 2) }

    func findParameters(of row: Int, _ runs: UnsafeMutablePointer<ParameterRun>) -> Int {
        let rating = unsafe train.rows[row]
        let user = Int(rating.user)
        let item = Int(rating.item)
        unsafe runs[0] = ParameterRun(first: user * shape.factors, count: shape.factors)
        unsafe runs[1] = ParameterRun(first: shape.itemFactors + item * shape.factors, count: shape.factors)
        unsafe runs[2] = ParameterRun(first: shape.userBiases + user, count: 1)
        unsafe runs[3] = ParameterRun(first: shape.itemBiases + item, count: 1)
        return 4
    }

    func addGradient(
        of chosen: UnsafeBufferPointer<Int>, at x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>,
        _ outputs: UnsafeMutablePointer<Float>?
    ) -> Bool {
        let step = unsafe RatingStep(shape, ratings: train.rows, model: parameterPointer(x))
        let share = 1 / Float(chosen.count)
        var isFinite = true
        for i in 0..<chosen.count {
            let row = unsafe chosen[i]
            let error = unsafe step.prediction(row) - step.target(row)
            isFinite = isFinite && error.isFinite
            unsafe step.accumulate(row, derivative: error, share: share, into: gradient)
        }
        return isFinite
    }
}
