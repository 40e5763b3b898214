public import DataRows
public import Kernels
public import Synchronization

/// Like `LinearStep`, for low-precision parameters: one worker's view of its rows and of the model, with its own
/// rounding.
@usableFromInline @frozen @unsafe package struct LowPrecisionStep<Code: ParameterCode, Rounding: UnbiasedRounding> {
    /// The corresponding step for float parameters. Only its rows, loss, intercept and penalty are used.
    @usableFromInline package let floats: LinearStep
    /// The parameters as integers: parameter j is `codes[j] * unit`.
    @usableFromInline let codes: UnsafeMutablePointer<Atomic<Code>>
    @usableFromInline let unit: Float
    @usableFromInline let rounding: Rounding

    @inlinable package init(_ floats: LinearStep, on model: LowPrecisionParameters<Code>, rounding: Rounding) {
        unsafe self.floats = unsafe floats
        unsafe codes = unsafe model.codes
        unsafe unit = model.unit
        unsafe self.rounding = rounding
    }

    /// Returns the prediction <w, x> + b for a row.
    @inlinable @inline(__always) package func prediction(_ row: Int) -> Float {
        let rows = unsafe floats.rows
        let start = unsafe rows.rowOffsets[row]
        let count = unsafe rows.rowOffsets[row &+ 1] &- start
        var sum = unsafe sparseDot(codes, rows.indices + start, rows.values + start, count)
        if unsafe floats.interceptIndex >= 0 { unsafe sum += Float(Code.load(codes + floats.interceptIndex)) }
        return unsafe sum * unit
    }

    /// Takes an SGD step and rounds: w -= stepSize * (derivative * x + this row's share of the penalty), b -=
    /// stepSize * derivative.
    @inlinable @inline(__always) package func apply(_ row: Int, derivative: Float, stepSize: Float) {
        let rows = unsafe floats.rows
        let start = unsafe rows.rowOffsets[row]
        let count = unsafe rows.rowOffsets[row &+ 1] &- start
        // The step is `scale * x`, counted in units.
        let scale = unsafe -stepSize * derivative / unit
        if let weights = unsafe floats.penaltyWeights {
            unsafe sparseAddDecaying(
                codes, rows.indices + start, rows.values + start, count, scale: scale, decay: stepSize * floats.l2,
                weights: weights, rounding: rounding)
        } else {
            unsafe sparseAdd(
                codes, rows.indices + start, rows.values + start, count, scale: scale, rounding: rounding)
        }
        if unsafe floats.interceptIndex >= 0 {
            // `add` takes up to eight steps and a list of their indices. Only the first step is used here.
            var intercept = unsafe UInt32(truncatingIfNeeded: floats.interceptIndex)
            unsafe rounding.add(SIMD8(scale, 0, 0, 0, 0, 0, 0, 0), to: codes, &intercept, 1)
        }
    }
}
