// Finds the parameters of sparse rows, and adds their gradients. Each worker's thread calls this code.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform

/// A problem in which the gradient of a row is 0 except in a few runs. A run is a range of adjacent parameters, such as
/// those of one feature.
protocol SparseRowProblem: InPlaceProblem, AnyObject {
    /// The maximum number of `ParameterRun`s in a row, and the maximum number of parameters.
    var largestRow: (runs: Int, parameters: Int) { get }
    /// Writes the parameters of a row to `runs`, and returns the number of runs.
    func findParameters(of row: Int, _ runs: UnsafeMutablePointer<ParameterRun>) -> Int
    /// Adds the mean gradient of some rows at `x` to `gradient`. Returns false if it is not finite. `outputs` has room
    /// for `gradientScratchCount` floats; linear models and ratings do not need it.
    func addGradient(
        of chosen: UnsafeBufferPointer<Int>, at x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>,
        _ outputs: UnsafeMutablePointer<Float>?
    ) -> Bool
    /// The training rows; nil for ratings.
    var storedRows: SparseDataset? { get }
    /// Default: `outputCount`.
    var gradientScratchCount: Int { get }
    /// Whether each row's last run is so long that a minibatch must list it only once. Default: false.
    var hasDensePart: Bool { get }
    /// The penalty that `addGradient` leaves out; nil if there is none.
    func makeRowPenalty() throws(InputError) -> RowPenalty?
    /// The length of a feature's run; nil unless the problem can compute a gradient from gathered parameters. These are
    /// a compact copy of a minibatch's runs, which stays in the cache. The intercept is a row's last run, and its
    /// length may be a multiple of this.
    var gatheredWidth: Int? { get }
    /// Like the other `addGradient`, with the same bits. `x` and `gradient` have only the rows' parameters.
    func addGradient(
        of rows: RenumberedRows, gathered x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>,
        _ outputs: UnsafeMutablePointer<Float>
    ) -> Bool
}

extension SparseRowProblem {
    var gradientScratchCount: Int { outputCount }
    var hasDensePart: Bool { false }
}

/// The rows of a minibatch, whose features and intercept are renumbered in the order of their first occurrence.
@unsafe struct RenumberedRows {
    let chosen: UnsafeBufferPointer<Int>
    /// The new number of each run of each row.
    let places: UnsafePointer<UInt32>
    /// Room for the offsets of a data set with one row. The first is 0.
    let offsets: UnsafeMutablePointer<Int>

    /// Adds the mean gradient at gathered parameters. `step` makes a step on one renumbered row, for a model whose
    /// intercept has the given number.
    @inline(__always) func addGradient<Step: RowStep>(
        in data: CSRRows, intercept: Bool, at x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>,
        _ outputs: UnsafeMutablePointer<Float>, step: (CSRRows, _ interceptPlace: Int, ParameterPointer) -> Step
    ) -> Bool {
        let share = unsafe 1 / Float(chosen.count)
        // The intercept first occurs after the features of the first row.
        let interceptPlace = unsafe data.rowOffsets[chosen[0] &+ 1] &- data.rowOffsets[chosen[0]]
        var indices = unsafe places
        var isFinite = true
        for i in unsafe 0..<chosen.count {
            let row = unsafe chosen[i]
            let start = unsafe data.rowOffsets[row]
            unsafe offsets[1] = data.rowOffsets[row &+ 1] &- start
            let singleRow = unsafe CSRRows(
                rowOffsets: offsets, indices: indices, values: data.values + start, labels: data.labels + row,
                rowCount: 1)
            let model = unsafe step(singleRow, interceptPlace, parameterPointer(x))
            let sums = unsafe step(singleRow, interceptPlace, atomics(gradient))
            if unsafe !addRowGradient(0, model, to: sums, outputs, share: share) { isFinite = false }
            unsafe indices += offsets[1] &+ (intercept ? 1 : 0)
        }
        return isFinite
    }
}

extension SparseDataset {
    /// Upper bounds on a row's runs and parameters. Each feature and the intercept have `width` parameters.
    fileprivate func largestRow(width: Int) -> (runs: Int, parameters: Int) {
        (longestRow + 1, (longestRow + 1) * width)
    }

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

    var gatheredWidth: Int? { 1 }

    func addGradient(
        of rows: RenumberedRows, gathered x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>,
        _ outputs: UnsafeMutablePointer<Float>
    ) -> Bool {
        unsafe rows.addGradient(in: train.rows, intercept: objective.intercept, at: x, to: gradient, outputs) {
            row, features, model in
            unsafe LinearStep(objective: objective, features: features, rows: row, model: model, penaltyWeights: nil)
        }
    }
}

extension SoftmaxProblem: SparseRowProblem {
    var storedRows: SparseDataset? { train }
    var gatheredWidth: Int? { objective.classes }

    func addGradient(
        of rows: RenumberedRows, gathered x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>,
        _ outputs: UnsafeMutablePointer<Float>
    ) -> Bool {
        unsafe rows.addGradient(in: train.rows, intercept: objective.intercept, at: x, to: gradient, outputs) {
            row, features, model in
            unsafe SoftmaxStep(
                row, features: features, objective, on: model, isShared: false, penalty: nil, dither: nil)
        }
    }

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
func addGradients<Step: RowStep>(
    _ chosen: UnsafeBufferPointer<Int>, _ model: Step, to sums: Step, _ outputs: UnsafeMutablePointer<Float>
) -> Bool {
    let share = 1 / Float(max(1, chosen.count))
    var isFinite = true
    for i in 0..<chosen.count where unsafe !addRowGradient(chosen[i], model, to: sums, outputs, share: share) {
        isFinite = false
    }
    return isFinite
}

@inline(__always) private func addRowGradient<Step: RowStep>(
    _ row: Int, _ model: Step, to sums: Step, _ outputs: UnsafeMutablePointer<Float>, share: Float
) -> Bool {
    let isFinite = unsafe model.read(row, into: outputs)
    // A step subtracts its step size times the gradient, so a negative step size adds it.
    unsafe sums.apply(row, outputs, stepSize: -share)
    return isFinite
}

extension RatingsProblem: SparseRowProblem {
    var storedRows: SparseDataset? { nil }
    /// The factors and the bias of a user, and those of an item.
    var largestRow: (runs: Int, parameters: Int) { (4, 2 * shape.factors + 2) }
    var gatheredWidth: Int? { nil }

    func addGradient(
        of rows: RenumberedRows, gathered x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>,
        _ outputs: UnsafeMutablePointer<Float>
    ) -> Bool {
        preconditionFailure("ratings have runs of two lengths")
    }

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
