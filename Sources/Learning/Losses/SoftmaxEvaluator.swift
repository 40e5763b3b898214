package import DataRows
internal import Kernels
package import Platform

/// Computes the loss, the accuracy, the scores and the full gradient of a softmax over sparse rows.
///
/// All sums are in an order that depends only on the data, so the same parameters give the same bits with any number of
/// workers.
package final class SoftmaxEvaluator {
    let data: SparseDataset
    let objective: SoftmaxObjective
    /// The model's number of features. If a row has further features, they count as 0.
    let features: Int
    /// Multiplies the rows with the weights, which gives each row K scores, one for each class.
    private let table: TableProducts
    /// The derivatives of each row's loss with respect to its scores, used by `gradient`.
    private var derivatives: PageBuffer<Float>

    /// Evaluates on rows whose labels are indices of classes.
    package init(
        data: SparseDataset, objective: SoftmaxObjective, features: Int, team: WorkerTeam
    ) throws(InputError) {
        self.data = data
        self.objective = objective
        self.features = features
        table = TableProducts(
            data: data, features: features, width: objective.classes, hasBiases: objective.intercept, team: team)
        let scoreBytesPerWorker = MemoryLayout<Float>.stride * TableProducts.blockRows * objective.classes
        try MemoryCount.add(scoreBytesPerWorker, times: team.count)
        derivatives = try PageBuffer(count: 0)
    }

    /// Returns mean loss and accuracy at `parameters`, on all rows or on a sample of them.
    func evaluate(_ parameters: Span<Float>, onSample: Bool = false) -> Evaluation {
        let ranges = table.blocks(onSample: onSample)
        let rows = unsafe data.rows
        let classes = objective.classes
        var partial = [DenseSums](repeating: DenseSums(), count: ranges.count)
        unsafe partial.withUnsafeMutableBufferPointer { buffer in
            // Each block writes its own element.
            nonisolated(unsafe) let partial = unsafe buffer
            unsafe table.forEachBlock(ranges, parameters) { block, range, scores in
                let sums = unsafe softmaxLoss(
                    scores, labels: rows.labels + range.lowerBound, rows: range.count, classes: classes)
                unsafe partial[block] = DenseSums(loss: sums.loss, right: sums.right)
            }
        }
        var total = DenseSums(right: 0)
        for sums in partial { total += sums }
        let rowCount = ranges.reduce(0) { $0 + $1.count }
        var result = Evaluation(
            loss: total.loss / Double(max(1, rowCount)),
            accuracy: Double(total.right ?? 0) / Double(max(1, rowCount)))
        if onSample { result.sampledRows = rowCount }
        return result
    }

    /// Returns the K scores of each row, before the softmax. Labels are not read.
    package func scores(_ parameters: Span<Float>) throws(InputError) -> [Float] {
        let allScores = try PageBuffer<Float>(count: data.rowCount * objective.classes)
        unsafe writeScores(allScores.pointer, at: parameters) { _, _ in }
        return unsafe Blocks.copy(of: UnsafeBufferPointer(start: allScores.pointer, count: allScores.count))
    }

    /// Like `evaluate(_:onSample:)`, with a choice of metrics. The AUC is computed only if there are two classes, and
    /// always from all rows.
    package func evaluate(_ parameters: Span<Float>, figures: EvaluationFigures) -> Evaluation {
        var result = evaluate(parameters, onSample: figures.contains(.sample))
        if figures.contains(.auc), objective.classes == 2, let scorePairs = try? scores(parameters) {
            let classOfRow = unsafe Blocks.copy(of: UnsafeBufferPointer(start: data.rows.labels, count: data.rowCount))
            result.auc = areaUnderROC(pairs: scorePairs, classes: classOfRow)
        }
        return result
    }

    /// Allocates the buffers for `gradient` in advance, without touching their pages. Calling this is optional:
    /// `gradient` allocates them on demand.
    package func layOutGradient() throws(InputError) {
        try derivatives.resize(to: data.rowCount * objective.classes)
    }

    /// Writes the gradient of the objective, penalty included, to `gradient`, which must have one element per
    /// parameter.
    package func gradient(at parameters: Span<Float>, into gradient: inout [Double]) throws(InputError) {
        let classes = objective.classes
        try layOutGradient()
        let rows = unsafe data.rows
        unsafe writeScores(derivatives.pointer, at: parameters) { row, scores in
            // Replaces the scores by their derivatives.
            _ = unsafe softmaxDerivatives(scores, label: Int(rows.labels[row]), classes: classes)
        }
        unsafe table.writeGradient(from: derivatives.pointer, l2: objective.l2, at: parameters, to: &gradient)
        guard objective.intercept else { return }
        // The gradient of intercept k is the mean of the rows' derivatives for class k.
        let rowWeight = 1 / Double(max(1, data.rowCount))
        let source = unsafe SendablePointer(derivatives.pointer)
        let blockSums = Blocks.map(of: data.rowCount, length: Blocks.usualLength / 4) { rows in
            (0..<classes).map { k in rows.reduce(0.0) { unsafe $0 + Double(source.pointer[$1 * classes + k]) } }
        }
        for k in 0..<classes { gradient[features * classes + k] = rowWeight * blockSums.reduce(0) { $0 + $1[k] } }
    }

    /// Writes the K scores of each row to `target`, and calls `body` for each row with its scores.
    private func writeScores(
        _ target: UnsafeMutablePointer<Float>, at parameters: Span<Float>,
        _ body: @Sendable (_ row: Int, _ scores: UnsafeMutablePointer<Float>) -> Void
    ) {
        let all = unsafe SendablePointer(target)
        let classes = objective.classes
        unsafe table.forEachBlock(table.blocks(), parameters) { _, range, scores in
            for row in range {
                let rowScores = unsafe all.pointer + row * classes
                unsafe rowScores.update(from: scores + (row - range.lowerBound) * classes, count: classes)
                unsafe body(row, rowScores)
            }
        }
    }
}
