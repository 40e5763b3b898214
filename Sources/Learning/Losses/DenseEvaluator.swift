internal import Kernels
package import Platform

/// Computes the loss, accuracy or R2, and the full gradient of a dense objective on one set of rows.
///
/// The rows are divided into slices that depend only on the data, and partial sums are added in the order of the
/// slices. The same parameters therefore give the same bits with any number of workers.
@safe package final class DenseEvaluator {
    /// The largest size of all partial gradients together, in bytes.
    private static let gradientBudget = 64 << 20
    /// Rows per matrix product.
    static let blockRows = 256
    /// The largest number of rows whose gradients are summed in single precision.
    private static let mostRowsInFloat = 4_096

    let objective: any DenseObjective
    private let rows: LabelledRows
    private let team: WorkerTeam
    private let workspaces: [any DenseWorkspace]
    /// One gradient for each of the slices that are computed at the same time.
    private var partialGradients: PageBuffer<Float>
    /// The sum of squared differences between the targets and the means of their columns.
    private let targetSumOfSquares: Double

    /// The number of partial gradients of 4-byte floats that fit the budget, from 1 to 16. Small data sets use fewer.
    private static func gradientCount(parameters: Int) -> Int { max(1, min(16, gradientBudget / (4 * parameters))) }

    /// Evaluates `objective` on `rows`, whose memory must stay valid while the evaluator exists. `name` is for
    /// messages.
    ///
    /// Throws if the rows do not fit the objective, or if there is not enough memory.
    package init(
        objective: any DenseObjective, rows: LabelledRows, name: String, team: WorkerTeam
    ) throws(InputError) {
        try unsafe objective.check(rows, name: name)
        if unsafe rows.rowCount == 0 { throw InputError(at: name, found: "no rows", expected: "at least one") }
        self.objective = objective
        unsafe self.rows = unsafe rows
        self.team = team
        var workspaces: [any DenseWorkspace] = []
        for _ in 0..<team.count { workspaces.append(try objective.makeWorkspace(maximumRows: Self.blockRows)) }
        self.workspaces = workspaces
        partialGradients = try PageBuffer(count: 0)
        targetSumOfSquares = unsafe Self.sumOfSquaresAboutMeans(rows, in: [0..<rows.rowCount])
    }

    /// Returns the metrics at `parameters` on all rows or on a sample of them. All workers of the team take part.
    package func evaluate(_ parameters: Span<Float>, onSample: Bool = false) -> Evaluation {
        let slices = onSample ? slices().map(SampledRows.head) : slices()
        let partial = Locked([DenseSums](repeating: DenseSums(), count: slices.count))
        unsafe forEachSlice(slices, parameters) { slice, x, workspace, rows in
            let sums = unsafe workspace.sums(at: x, of: rows, in: slices[slice])
            partial.withLock { $0[slice] = sums }
        }
        var total = DenseSums()
        for sums in partial.withLock({ $0 }) { total += sums }
        let count = Double(slices.reduce(0) { $0 + $1.count })
        let squares = onSample ? unsafe Self.sumOfSquaresAboutMeans(rows, in: slices) : targetSumOfSquares
        // `right` counts the correct classes, and is nil for regression. There, the loss is half the squared error.
        let hasR2 = total.right == nil && squares > 0
        var result = Evaluation(
            loss: total.loss / count, accuracy: total.right.map { Double($0) / count }, auc: nil,
            r2: hasR2 ? 1 - 2 * total.loss / squares : nil)
        if onSample { result.sampledRows = Int(count) }
        return result
    }

    /// Like `evaluate(_:onSample:)`, with a choice of metrics. The AUC is computed only if there are two classes.
    package func evaluate(_ parameters: Span<Float>, figures: EvaluationFigures) -> Evaluation {
        var result = evaluate(parameters, onSample: figures.contains(.sample))
        let width = objective.predictionsPerRow
        guard figures.contains(.auc), width <= 2, result.accuracy != nil else { return result }
        let slices = figures.contains(.sample) ? slices().map(SampledRows.head) : slices()
        // Gather the scores and the class of each evaluated row. `starts` says where each slice begins.
        let starts = slices.reduce(into: [0]) { $0.append($0[$0.count - 1] + $1.count) }
        let count = starts[slices.count]
        let scores = unsafe [Float](uninitialised: width * count) { buffer, initialised in
            let target = unsafe SendablePointer(buffer.baseAddress!)
            unsafe forEachSlice(slices, parameters) { slice, x, workspace, rows in
                let sliceScores = unsafe target.pointer + width * starts[slice]
                let length = width * slices[slice].count
                unsafe sliceScores.initialize(repeating: 0, count: length)
                var span = unsafe MutableSpan(_unsafeStart: sliceScores, count: length)
                unsafe workspace.predict(at: x, for: rows, in: slices[slice], into: &span)
            }
            initialised = width * count
        }
        let labels = unsafe rows.labels!
        let classes: [Float] = unsafe Blocks.array(of: count) { block, classes in
            for (slice, start) in zip(slices, starts) {
                for k in block.clamped(to: start..<start + slice.count) {
                    unsafe classes[k] = labels[slice.lowerBound + k - start]
                }
            }
        }
        result.auc =
            width == 1 ? areaUnderROC(scores: scores, classes: classes) : areaUnderROC(pairs: scores, classes: classes)
        return result
    }

    /// Allocates the buffers for `gradient` in advance, without touching their pages. Calling this is optional:
    /// `gradient` allocates them on demand.
    package func layOutGradient() throws(InputError) {
        let count = objective.parameterCount
        let blocks = unsafe (rows.rowCount + Self.blockRows - 1) / Self.blockRows
        try partialGradients.resize(to: min(Self.gradientCount(parameters: count), blocks) * count)
    }

    /// Writes the gradient of the objective, penalty included, to `gradient`, which must have `parameterCount`
    /// elements. All workers of the team take part.
    package func gradient(at parameters: Span<Float>, into gradient: inout [Double]) throws(InputError) {
        let count = objective.parameterCount
        precondition(gradient.count == count, "\(gradient.count) coordinates for \(count)")
        let slicesAtOnce = Self.gradientCount(parameters: count)
        let rowCount = unsafe rows.rowCount
        let slicesForPrecision = (rowCount + Self.mostRowsInFloat - 1) / Self.mostRowsInFloat
        let all = slices(atMost: max(slicesAtOnce, slicesForPrecision))
        try layOutGradient()
        let partial = unsafe partialGradients.pointer
        let target = unsafe SendablePointer(partial)
        for j in 0..<count { gradient[j] = 0 }
        for first in stride(from: 0, to: all.count, by: slicesAtOnce) {
            let slices = Array(all[first..<min(all.count, first + slicesAtOnce)])
            unsafe forEachSlice(slices, parameters) { slice, x, workspace, rows in
                var span = unsafe MutableSpan(_unsafeStart: target.pointer + slice * count, count: count)
                _ = unsafe workspace.gradient(at: x, of: rows, in: slices[slice], into: &span)
            }
            unsafe gradient.withUnsafeMutableBufferPointer { gradient in
                for (slice, range) in slices.enumerated() {
                    // Each slice's gradient is a mean over its rows and includes the whole penalty. So weight it by the
                    // slice's share of the rows.
                    unsafe addScaled(
                        into: gradient.baseAddress!, partial + slice * count,
                        scale: Double(range.count) / Double(rowCount), count: count)
                }
            }
        }
    }

    /// Divides the slices among the workers. `body` gets the index of a slice, the parameters, the worker's workspace
    /// and all rows.
    private func forEachSlice(
        _ slices: [Range<Int>], _ parameters: Span<Float>,
        _ body: @Sendable (Int, Span<Float>, any DenseWorkspace, LabelledRows) -> Void
    ) {
        let count = parameters.count
        let workspaces = workspaces
        let rows = unsafe rows
        let workers = team.count
        unsafe parameters.withUnsafeBufferPointer { parameters in
            let x = unsafe SendablePointer(UnsafeMutablePointer(mutating: parameters.baseAddress!))
            _ = team.run { rank in
                for slice in stride(from: rank, to: slices.count, by: workers) {
                    unsafe body(slice, Span(_unsafeStart: x.pointer, count: count), workspaces[rank], rows)
                }
            }
        }
    }

    /// Divides all rows into at most `limit` slices, which begin at multiples of `blockRows`.
    private func slices(atMost limit: Int = 256) -> [Range<Int>] {
        let rowCount = unsafe rows.rowCount
        let blocks = (rowCount + Self.blockRows - 1) / Self.blockRows
        let count = min(limit, blocks)
        func start(of slice: Int) -> Int { min(rowCount, blocks * slice / count * Self.blockRows) }
        return (0..<count).map { start(of: $0)..<start(of: $0 + 1) }
    }

    /// The denominator of R2: the sum of (target - mean of its column)^2 over the rows of `slices`.
    private static func sumOfSquaresAboutMeans(_ rows: LabelledRows, in slices: [Range<Int>]) -> Double {
        guard let labels = unsafe rows.labels else { return 0 }
        let width = unsafe rows.labelsPerRow
        let pieces = slices.flatMap { slice in
            stride(from: slice.lowerBound, to: slice.upperBound, by: blockRows).map {
                $0..<min(slice.upperBound, $0 + blockRows)
            }
        }
        /// Sums `term` over all rows on all cores, in a fixed order.
        func total(_ term: (_ row: Int) -> Double) -> Double {
            Blocks.sum(of: pieces.count, length: Blocks.usualLength / blockRows) { block in
                block.reduce(0.0) { sum, k in pieces[k].reduce(sum) { $0 + term($1) } }
            }
        }
        let count = Double(max(1, slices.reduce(0) { $0 + $1.count }))
        return (0..<width).reduce(0.0) { sum, column in
            let mean = total { unsafe Double(labels[$0 * width + column]) } / count
            let squares = total { row in
                let difference = unsafe Double(labels[row * width + column]) - mean
                return difference * difference
            }
            return sum + squares
        }
    }
}
