// Finds the parameters of sparse rows, and adds their gradients. Each worker's thread calls this code.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform

/// A range of adjacent parameters that a row's gradient changes together.
struct ParameterRun: BitwiseCopyable {
    var first: Int
    var count: Int
}

/// A problem in which the gradient of a row is 0 except at a few coordinates.
protocol SparseRowProblem: InPlaceProblem, AnyObject {
    /// The maximum number of `ParameterRun`s in a row, and the maximum number of parameters.
    var largestRow: (runs: Int, parameters: Int) { get }
    /// Writes the parameters of a row to `runs`, and returns the number of runs.
    func findParameters(of row: Int, _ runs: UnsafeMutablePointer<ParameterRun>) -> Int
    /// Adds the mean gradient of some rows at `x` to `gradient`. Returns false if it is not finite. `outputs` has room
    /// for `outputCount` floats; linear models and ratings do not need it.
    func addGradient(
        of chosen: UnsafeBufferPointer<Int>, at x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>,
        _ outputs: UnsafeMutablePointer<Float>?
    ) -> Bool
    /// The penalty that `addGradient` leaves out; nil if there is none.
    func makeRowPenalty() throws(InputError) -> RowPenalty?
    /// The same problem, if it can compute a row's gradient from the row's own parameters. Default: nil.
    var gathering: (any GatheringProblem)? { get }
}

extension SparseRowProblem {
    var gathering: (any GatheringProblem)? { nil }
}

/// A problem that can compute a row's gradient in short vectors, which stay in the first-level cache. All runs of a row
/// but the last have the same length.
protocol GatheringProblem: AnyObject {
    /// Like `SparseRowProblem.addGradient` for one row, with the same bits. `x` and `gradient` have only the row's
    /// parameters, in the order of `findParameters`.
    func addGradient(
        of row: Int, gathered x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>,
        _ renumbered: RenumberedRow, _ outputs: UnsafeMutablePointer<Float>
    ) -> Bool
}

/// Makes a data set of one row, whose features are renumbered 0, 1, 2, … Only one thread at a time uses an instance.
@safe final class RenumberedRow {
    private let offsets: PageBuffer<Int>
    private let positions: PageBuffer<UInt32>

    init(mostFeatures: Int) throws(InputError) {
        offsets = try PageBuffer(count: 2)
        positions = try PageBuffer(count: mostFeatures)
        for k in 0..<mostFeatures { unsafe positions.pointer[k] = UInt32(k) }
    }

    /// Does the work of `GatheringProblem.addGradient`. `step` makes a step on the renumbered row and its features.
    @inline(__always) func addGradient<Step: RowStep>(
        of row: Int, in all: CSRRows, at x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>,
        _ outputs: UnsafeMutablePointer<Float>, step: (CSRRows, _ features: Int, ParameterPointer) -> Step
    ) -> Bool {
        let start = unsafe all.rowOffsets[row]
        let count = unsafe all.rowOffsets[row &+ 1] &- start
        unsafe offsets.pointer[1] = count
        let alone = unsafe CSRRows(
            rowOffsets: offsets.pointer, indices: positions.pointer, values: all.values + start,
            labels: all.labels + row, rowCount: 1)
        let model = unsafe step(alone, count, parameterPointer(x))
        return unsafe addRowGradient(0, model, to: step(alone, count, atomics(gradient)), outputs)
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

extension LinearProblem: GatheringProblem {
    var gathering: (any GatheringProblem)? { self }

    func addGradient(
        of row: Int, gathered x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>,
        _ renumbered: RenumberedRow, _ outputs: UnsafeMutablePointer<Float>
    ) -> Bool {
        unsafe renumbered.addGradient(of: row, in: train.rows, at: x, to: gradient, outputs) {
            unsafe LinearStep(objective: objective, features: $1, rows: $0, model: $2, penaltyWeights: nil)
        }
    }
}

extension SoftmaxProblem: GatheringProblem {
    var gathering: (any GatheringProblem)? { self }

    func addGradient(
        of row: Int, gathered x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>,
        _ renumbered: RenumberedRow, _ outputs: UnsafeMutablePointer<Float>
    ) -> Bool {
        unsafe renumbered.addGradient(of: row, in: train.rows, at: x, to: gradient, outputs) {
            unsafe SoftmaxStep($0, features: $1, objective, on: $2, isShared: false, penalty: nil, dither: nil)
        }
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
    _ row: Int, _ model: Step, to sums: Step, _ outputs: UnsafeMutablePointer<Float>, share: Float = 1
) -> Bool {
    let isFinite = unsafe model.read(row, into: outputs)
    unsafe sums.apply(row, outputs, stepSize: -share)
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
