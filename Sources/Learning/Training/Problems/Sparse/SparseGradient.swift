// Holds the gradient of a minibatch on sparse rows. Only one thread at a time changes an instance.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform

/// The gradient of a minibatch, which is 0 except at the parameters that its rows touch:
///
///     g = (the sum of each row times its `factors`, plus `runs`) / `divisor`
///
/// Most models are a table with `width` parameters for each feature, followed by a dense part that every row uses: an
/// intercept, or the later layers of a network. For the table, the gradient keeps only `width` factors for each row.
/// The dense part is one run, which is a range of adjacent parameters with a value for each. Ratings have only runs.
///
/// A `MinibatchPass` fills the gradient. Optimizers need each parameter once, so `GradientMerger` can turn the rows
/// into runs, too.
@safe final class SparseGradient {
    /// The training rows; nil for ratings.
    let data: CSRRows?
    let width: Int
    /// The rows of the minibatch. The `upcomingCount` rows after these belong to the next one, and are only prefetched.
    private(set) var rows = ScratchList<Int>()
    private var upcomingCount = 0
    /// `width` floats for each row; empty if the gradient has only runs.
    var factors = ScratchList<Float>()
    var runs = ScratchList<ParameterRun>()
    /// The values of the runs, in the same order.
    var values = ScratchList<Float>()
    var divisor: Float = 1

    /// How many rows ahead the prefetching begins.
    static var lookahead: Int { 12 }

    /// `data` must outlive the gradient.
    init(on data: CSRRows?, width: Int) {
        unsafe self.data = data
        self.width = width
    }

    /// Begins the mean gradient of these rows, times `weight`.
    @inline(__always) func begin(_ chosen: UnsafeBufferPointer<Int>, weight: Double = 1) {
        let copy = unsafe begin(rows: chosen.count, divisor: Self.divisor(rows: chosen.count, weight: weight))
        for i in 0..<chosen.count { unsafe copy[i] = chosen[i] }
    }

    /// The same for rows that the caller then writes to the returned place.
    @inline(__always) func begin(rows count: Int, divisor: Float) -> UnsafeMutablePointer<Int> {
        let place = unsafe rows.reset(to: count &+ Self.lookahead)
        rows.count = count
        upcomingCount = 0
        self.divisor = divisor
        clear()
        return unsafe place
    }

    /// The divisor for the mean of this many rows, times `weight`.
    static func divisor(rows: Int, weight: Double) -> Float { Float(Double(max(1, rows)) / weight) }

    /// Lets `peek` write the first rows of the next minibatch. It returns their number.
    @inline(__always) func expect(_ peek: (UnsafeMutableBufferPointer<Int>) -> Int) {
        upcomingCount = unsafe peek(UnsafeMutableBufferPointer(start: rows.pointer + rows.count, count: Self.lookahead))
    }

    /// Makes the gradient 0.
    @inline(__always) func clear() {
        factors.count = 0
        runs.count = 0
        values.count = 0
    }

    /// Appends a run, and returns the place for its values.
    @inline(__always) func append(_ run: ParameterRun) -> UnsafeMutablePointer<Float> {
        unsafe runs.extend(by: 1).pointee = run
        return unsafe values.extend(by: run.count)
    }

    /// Adds another gradient, which has only runs and a divisor of 1.
    func add(_ other: SparseGradient) {
        unsafe runs.extend(by: other.runs.count).update(from: other.runs.pointer, count: other.runs.count)
        unsafe values.extend(by: other.values.count).update(from: other.values.pointer, count: other.values.count)
    }

    // MARK: Parts

    /// The number of nonzeros in the rows; 0 for ratings.
    var nonzeroCount: Int {
        guard let offsets = unsafe data?.rowOffsets else { return 0 }
        return unsafe rows.elements.reduce(0) { unsafe $0 &+ (offsets[$1 &+ 1] &- offsets[$1]) }
    }

    /// Calls `body` with the position and the number of each row, and has `step` prefetch what later rows read.
    @inline(__always)
    func forEachRow(prefetchingFor step: some RowStep, exceedsCache: Bool, _ body: (_ i: Int, _ row: Int) -> Void) {
        let count = rows.count
        let known = count &+ upcomingCount
        let rows = unsafe rows.pointer
        // The processor itself prefetches adjacent rows.
        if unsafe known < 2 || (!exceedsCache && rows[1] == rows[0] &+ 1) {
            for i in 0..<count { unsafe body(i, rows[i]) }
            return
        }
        // The position of a far row, the features of a nearer one, and the weights of a still nearer one. Each of these
        // needs the one before.
        for i in 0..<count {
            if i &+ Self.lookahead < known { unsafe step.prefetchHeader(of: rows[i &+ Self.lookahead]) }
            if i &+ 8 < known { unsafe step.prefetch(rows[i &+ 8]..<rows[i &+ 8] &+ 1) }
            if exceedsCache && i &+ 4 < known { unsafe step.prefetchWeights(of: rows[i &+ 4]) }
            unsafe body(i, rows[i])
        }
    }

    /// Calls `body` with the nonzeros and the factors of each row, unless the gradient has only runs.
    @inline(__always) func forEachProduct(_ body: (SparseRow, _ factors: UnsafeMutablePointer<Float>) -> Void) {
        guard factors.count > 0, let data = unsafe data else { return }
        let rows = unsafe rows.elements
        let width = width
        var factors = unsafe factors.pointer
        for i in 0..<rows.count {
            let start = unsafe data.rowOffsets[rows[i]]
            let count = unsafe data.rowOffsets[rows[i] &+ 1] &- start
            unsafe body(SparseRow(indices: data.indices + start, values: data.values + start, count: count), factors)
            unsafe factors += width
        }
    }

    @inline(__always) func forEachRun(_ body: (ParameterRun, _ values: UnsafeMutablePointer<Float>) -> Void) {
        let runs = unsafe runs.elements
        var values = unsafe values.pointer
        for i in 0..<runs.count {
            let run = unsafe runs[i]
            // Two calls, so that the compiler removes the loops over a single parameter.
            if run.count == 1 {
                unsafe body(ParameterRun(first: run.first, count: 1), values)
            } else {
                unsafe body(run, values)
            }
            unsafe values += run.count
        }
    }

    /// The runs as an optimizer takes them. No parameter may occur twice, and the divisor must be 1.
    var optimizerRuns: GradientRuns {
        unsafe GradientRuns(
            runs: runs.elements, values: values.pointer, hasSingleParameters: values.count == runs.count)
    }

    // MARK: Changing the length

    /// Divides the factors and the values by `divisor`, which becomes 1.
    @inline(__always) func applyDivisor() {
        if divisor == 1 { return }
        unsafe scale(factors.pointer, by: 1 / divisor, count: factors.count)
        unsafe scale(values.pointer, by: 1 / divisor, count: values.count)
        divisor = 1
    }

    /// Limits the norm that the gradient has without its weight. No parameter may occur twice.
    func clip(to limit: Double) {
        var squares = unsafe sumOfSquares(values.pointer, count: values.count)
        unsafe forEachProduct { row, factors in
            squares += unsafe sumOfSquares(row.values, count: row.count) * sumOfSquares(factors, count: width)
        }
        let norm = squares.squareRoot() / Double(rows.count)
        if norm > limit { divisor *= Float(norm / limit) }
    }

    // MARK: As a list

    /// Appends the nonzeros to a list of the same width. The divisor must be 1.
    func append(to list: SparseVector) {
        unsafe forEachProduct { unsafe list.appendProducts($0.indices, $0.values, count: $0.count, times: $1) }
        appendRuns(to: list)
    }

    func appendRuns(to list: SparseVector) {
        guard width == 1 else { return unsafe forEachRun { unsafe list.append($1, count: $0.count, at: $0.first) } }
        var pair = unsafe list.appendPairs(values.count)
        unsafe forEachRun { run, values in
            for k in 0..<run.count {
                unsafe pair[k] = Pair(index: UInt32(truncatingIfNeeded: run.first &+ k), value: values[k])
            }
            unsafe pair += run.count
        }
    }
}

/// The nonzeros of a row, or some of them.
@unsafe struct SparseRow {
    let indices: UnsafePointer<UInt32>
    let values: UnsafePointer<Float>
    let count: Int

    /// The nonzeros that belong to these features.
    func part(in features: Range<Int>) -> SparseRow {
        func position(of feature: Int) -> Int {
            var low = 0
            var high = unsafe count
            while low < high {
                let middle = (low &+ high) / 2
                if unsafe Int(indices[middle]) < feature { low = middle &+ 1 } else { high = middle }
            }
            return low
        }
        let start = position(of: features.lowerBound)
        let end = position(of: features.upperBound)
        return unsafe SparseRow(indices: indices + start, values: values + start, count: end &- start)
    }
}
