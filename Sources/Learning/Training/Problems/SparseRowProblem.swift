// Finds the parameters of sparse rows, and adds their gradients. Each worker's thread calls this code.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform

/// A problem in which the gradient of a row is 0 except in a few runs. A run is a range of adjacent parameters, such as
/// those of one feature.
protocol SparseRowProblem: InPlaceProblem, ListsGradients, AnyObject {
    var mostRunsPerRow: Int { get }
    /// Writes the parameters of a row to `runs`, and returns the number of runs.
    func findParameters(of row: Int, _ runs: UnsafeMutablePointer<ParameterRun>) -> Int
    /// Adds the mean gradient of some rows at `x` to `gradient`. Returns false if it is not finite. `outputs` has room
    /// for `gradientScratchCount` floats; linear models and ratings do not need it.
    func addGradient(
        of chosen: UnsafeBufferPointer<Int>, at x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>,
        _ outputs: UnsafeMutablePointer<Float>?
    ) -> Bool
    /// Default: `outputCount`.
    var gradientScratchCount: Int { get }
    /// How the penalty that `addGradient` leaves out is divided among the rows; nil if there is none.
    func rowPenalty() throws(InputError) -> SparsePenalty?
}

extension SparseRowProblem {
    var gradientScratchCount: Int { outputCount }
}

extension SparseDataset {
    /// Writes a row's parameter ranges to `runs`. The intercept's parameters, if any, follow the last feature's.
    func findParameters(
        of row: Int, _ runs: UnsafeMutablePointer<ParameterRun>, width: Int, intercept: Bool
    ) -> Int {
        let rows = unsafe rows
        let start = unsafe rows.rowOffsets[row]
        let end = unsafe rows.rowOffsets[row + 1]
        // The row's values are needed soon, and the next row in storage usually follows.
        unsafe prefetchRow(rows.indices + end, rows.values + start, end &- start)
        for k in start..<end {
            unsafe runs[k &- start] = ParameterRun(first: Int(rows.indices[k]) &* width, count: width)
        }
        if intercept { unsafe runs[end - start] = ParameterRun(first: featureCount * width, count: width) }
        return end - start + (intercept ? 1 : 0)
    }
}

extension LinearProblem: SparseRowProblem {
    var storedRows: SparseDataset? { train }
    var mostRunsPerRow: Int { train.longestRow + 1 }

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
    var storedRows: SparseDataset? { train }
    var mostRunsPerRow: Int { train.longestRow + 1 }
    func rowPenalty() -> SparsePenalty? { penalty }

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
func addGradients<Step: RowStep>(
    _ chosen: UnsafeBufferPointer<Int>, _ model: Step, to sums: Step, _ outputs: UnsafeMutablePointer<Float>
) -> Bool {
    let share = 1 / Float(max(1, chosen.count))
    var isFinite = true
    for i in 0..<chosen.count {
        if unsafe !model.read(chosen[i], into: outputs) { isFinite = false }
        // A step subtracts its step size times the gradient, so a negative step size adds it.
        unsafe sums.apply(chosen[i], outputs, stepSize: -share)
    }
    return isFinite
}

extension RatingsProblem: SparseRowProblem {
    var storedRows: SparseDataset? { nil }
    var mostRunsPerRow: Int { 4 }
    /// The penalty is part of each rating's loss.
    func rowPenalty() -> SparsePenalty? { nil }

    func findParameters(of row: Int, _ runs: UnsafeMutablePointer<ParameterRun>) -> Int {
        unsafe shape.findParameters(of: train.rows[row], runs)
        return mostRunsPerRow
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
