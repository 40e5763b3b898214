// Gives all linear models one view of their rows, sparse or dense. All workers share the view; each has its own reader.

internal import DataRows
internal import Glibc
internal import Losses
internal import Measurement
internal import Platform

/// The rows of a model whose K scores are linear in its parameters. The intercept is a last column of ones.
///
/// The gradient of a row's loss is the row times K derivatives, so K numbers suffice to store it.
struct LinearRows: Sendable {
    fileprivate let sparse: SparseDataset?
    fileprivate let dense: DenseDataset?
    /// M, the number of rows.
    let count: Int
    let features: Int
    /// K, the number of scores per row.
    let outputs: Int
    let hasIntercept: Bool
    let l2: Double
    /// Nil for softmax.
    let loss: LossKind?
    private let isDense: Bool

    /// The rows of `problem`, which are either `sparse` or `dense`.
    init(
        _ problem: any MinibatchProblem, sparse: SparseDataset? = nil, dense: DenseDataset? = nil, outputs: Int,
        loss: LossKind?, hasIntercept: Bool = true
    ) {
        self.sparse = sparse
        self.dense = dense
        self.outputs = outputs
        self.loss = loss
        let summary = problem.summary
        count = problem.rowCount
        features = summary.train.features
        self.hasIntercept = hasIntercept && summary.intercept
        l2 = summary.l2
        isDense = dense != nil
    }

    /// The rows of `problem`. Throws an error at the option `place` if the model is not linear. `user` names the
    /// algorithm or option that needs a linear model.
    static func of(_ problem: any MinibatchProblem, for user: String, at place: String) throws(InputError) -> Self {
        if let rows = problem.capabilities.linearRows { return rows }
        if problem.capabilities.isHosted {
            throw InputError(
                at: place, found: "\(user), which reads the rows of a built-in linear model",
                expected: place == "\(Setting.algorithm)"
                    ? "an algorithm that needs only gradients, such as svrg or asgd:atomic=no" : "another value")
        }
        throw InputError(
            at: place, found: "\(user) for \(problem.summary.objective)",
            expected: "a linear model: no hidden layers, and no ratings")
    }

    var columns: Int { features + (hasIntercept ? 1 : 0) }
    /// The number of parameters with a penalty. They come first in the model.
    var weightCount: Int { features * outputs }
    /// The largest second derivative of the loss with respect to the scores: 1/2 for softmax, 1/4 for the logistic loss
    /// and 1 for the squared loss. The hinge loss has no such bound, and gets the value 1.
    var curvature: Double {
        if isSoftmax { return 0.5 }
        return loss == .logistic ? 0.25 : 1
    }

    var isSoftmax: Bool { loss == nil }
    var predictsProbabilities: Bool { isSoftmax || loss == .logistic }

    /// Whether at least 80% of a sample of the rows belong to one class.
    var hasDominantClass: Bool {
        guard loss != .squared else { return false }
        let sampledRows = min(count, 1_021)
        var rowsByLabel: [Float?: Int] = [:]
        for row in (0..<sampledRows).map({ $0 * count / sampledRows }) {
            let label: Float? = sparse?.label(ofRow: row) ?? dense?.label(ofRow: row)
            rowsByLabel[label, default: 0] += 1
        }
        return rowsByLabel.values.contains { 100 * $0 >= 80 * sampledRows }
    }

    /// The index in the model of a column's parameter for score k. A model on dense rows stores its weights score by
    /// score, and one on sparse rows column by column. In both, the K intercepts come last.
    @inline(__always) func parameter(_ column: Int, _ k: Int) -> Int {
        isDense && column < features ? k &* features &+ column : column &* outputs &+ k
    }

    /// Calls `body` for each parameter, with `place` = column * K + k and with its index in the model.
    @inline(__always) func forEachParameter(_ body: (_ place: Int, _ parameter: Int) -> Void) {
        for column in 0..<columns { for k in 0..<outputs { body(column * outputs + k, parameter(column, k)) } }
    }

    /// Calls `body` with the index and the entries of each row.
    func forEachRow(_ body: (Int, LinearRow) -> Void) throws(InputError) {
        let reader = try RowReader(self)
        for index in 0..<count { body(index, reader.load(index)) }
        withExtendedLifetime(reader) {}
    }
}

/// The entries of one row, with the intercept last. They are valid until the reader loads another row.
@safe struct LinearRow {
    /// Nil if the row has all features.
    private let columns: UnsafePointer<UInt32>?
    private let values: UnsafePointer<Float>
    private let interceptColumn: Int
    /// The number of entries without the intercept. `count` includes it.
    let featureCount: Int
    let count: Int

    @inline(__always) fileprivate init(
        _ columns: UnsafePointer<UInt32>?, _ values: UnsafePointer<Float>, count: Int, features: Int, intercept: Bool
    ) {
        unsafe self.columns = unsafe columns
        unsafe self.values = unsafe values
        interceptColumn = features
        featureCount = count
        self.count = count + (intercept ? 1 : 0)
    }

    @inline(__always) func column(_ n: Int) -> Int {
        guard n < featureCount else { return interceptColumn }
        guard let columns = unsafe columns else { return n }
        return unsafe Int(columns[n])
    }

    @inline(__always) func value(_ n: Int) -> Double {
        guard n < featureCount else { return 1 }
        return unsafe Double(values[n])
    }

    var normSquared: Double { (0..<count).reduce(0) { $0 + value($1) * value($1) } }
}

/// One worker's access to the rows, and its buffers for one row.
@safe final class RowReader: @unchecked Sendable {
    // Sendable: only one thread at a time uses a reader.

    let rows: LinearRows
    /// The K scores of a row, which `differentiate` replaces by the derivatives of its loss.
    let outputs: AtomicDoubles
    /// Scratch space for the caller: 2 K numbers.
    let scratch: AtomicDoubles
    /// Nil if the rows are dense.
    private let sparseRows: CSRRows?
    private let labels: UnsafePointer<Float>
    /// The values of a dense row, which may be stored as bytes or packed.
    private let unpacked: PageBuffer<Float>

    init(_ rows: LinearRows) throws(InputError) {
        self.rows = rows
        outputs = try AtomicDoubles(count: rows.outputs)
        scratch = try AtomicDoubles(count: 2 * rows.outputs)
        unpacked = try PageBuffer(count: rows.dense == nil ? 0 : rows.features)
        unsafe sparseRows = unsafe rows.sparse?.rows
        unsafe labels = unsafe rows.sparse?.rows.labels ?? rows.dense!.labelPointer
    }

    @inline(__always) func load(_ index: Int) -> LinearRow {
        let features = rows.features
        let intercept = rows.hasIntercept
        guard let data = unsafe sparseRows else {
            unsafe rows.dense!.copyRow(index, into: unpacked.pointer)
            return unsafe LinearRow(nil, unpacked.pointer, count: features, features: features, intercept: intercept)
        }
        let start = unsafe data.rowOffsets[index]
        let end = unsafe data.rowOffsets[index &+ 1]
        return unsafe LinearRow(
            data.indices + start, data.values + start, count: end &- start, features: features, intercept: intercept)
    }

    func label(_ index: Int) -> Float { unsafe labels[index] }

    /// Replaces the scores in `outputs` by the derivatives of the loss of row `index`. Returns whether they are finite.
    @inline(__always) func differentiate(_ index: Int) -> Bool {
        let label = unsafe Double(labels[index])
        switch rows.loss {
        // The negative class is -1 in sparse rows, and 0 in dense rows.
        case .logistic: outputs[0] = LogisticLoss.derivative(outputs[0], label > 0 ? 1 : -1)
        case .hinge: outputs[0] = HingeLoss.derivative(outputs[0], label)
        case .squared: outputs[0] = SquaredLoss.derivative(outputs[0], label)
        case nil:
            // Softmax: the probabilities, minus 1 at the label. Subtracting the largest score prevents an overflow.
            var largest = outputs[0]
            var sum = 0.0
            for k in 0..<rows.outputs { largest = max(largest, outputs[k]) }
            for k in 0..<rows.outputs {
                outputs[k] = exp(outputs[k] - largest)
                sum += outputs[k]
            }
            for k in 0..<rows.outputs { outputs[k] /= sum }
            outputs[Int(label)] -= 1
        }
        return outputs[0].isFinite
    }

    /// Writes the derivatives of a loaded row at the model `x` to `outputs`. Returns whether they are finite.
    func differentiate(_ index: Int, _ row: LinearRow, at x: Span<Float>) -> Bool {
        for k in 0..<rows.outputs {
            var score = 0.0
            for n in 0..<row.count { score += Double(x[rows.parameter(row.column(n), k)]) * row.value(n) }
            outputs[k] = score
        }
        return differentiate(index)
    }

    /// Adds `factor` times a row to the parameters of score k in `gradient`.
    func add(_ factor: Double, times row: LinearRow, output k: Int, to gradient: inout MutableSpan<Float>) {
        for n in 0..<row.count { gradient[rows.parameter(row.column(n), k)] += Float(factor * row.value(n)) }
    }

    /// Overwrites `gradient` with the gradient of the penalty at `x`.
    func writePenalty(at x: Span<Float>, to gradient: inout MutableSpan<Float>) {
        let l2 = Float(rows.l2)
        let weights = rows.weightCount
        for j in gradient.indices { gradient[j] = j < weights ? l2 * x[j] : 0 }
    }
}
