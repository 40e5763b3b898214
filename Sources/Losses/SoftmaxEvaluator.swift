public import DataRows
internal import Kernels
public import Platform

/// Computes the loss, the accuracy, the scores and the full gradient of a softmax over sparse rows.
///
/// All sums are in an order that depends only on the data, so the same parameters give the same bits with any number of
/// workers.
@_documentation(visibility: internal)
public final class SoftmaxEvaluator {
    /// Number of rows per worker whose scores are in memory at once.
    private static let blockRows = 256
    /// To compute a gradient, the workers divide the features into at least this many ranges.
    private static let shares = 16

    public let data: SparseDataset
    public let objective: SoftmaxObjective
    /// The model's number of features. If a row has further features, they count as 0.
    public let features: Int
    private let team: WorkerTeam
    /// The derivatives of each row's loss with respect to its scores, used by `gradient`.
    private var derivatives: PageBuffer<Float>

    /// Evaluates on rows whose labels are indices of classes.
    public init(
        data: SparseDataset, objective: SoftmaxObjective, features: Int, team: WorkerTeam
    ) throws(InputError) {
        self.data = data
        self.objective = objective
        self.features = features
        self.team = team
        try MemoryCount.add(4 * Self.blockRows * objective.classes, times: team.count)
        derivatives = try PageBuffer(count: 0)
    }

    /// Returns mean loss and accuracy at `parameters`, on all rows or on a sample of them.
    public func evaluate(_ parameters: Span<Float>, onSample: Bool = false) -> Evaluation {
        let count = (data.rowCount + Self.blockRows - 1) / Self.blockRows
        let all = (0..<count).map { $0 * Self.blockRows..<min(data.rowCount, ($0 + 1) * Self.blockRows) }
        let ranges = onSample ? all.map(SampledRows.head) : all
        let rows = unsafe data.rows
        let classes = objective.classes
        var partial = [DenseSums](repeating: DenseSums(), count: ranges.count)
        unsafe partial.withUnsafeMutableBufferPointer { buffer in
            // Each block writes its own element.
            nonisolated(unsafe) let partial = unsafe buffer
            unsafe forEachBlock(ranges, parameters) { block, range, scores in
                let found = unsafe softmaxLoss(
                    scores, labels: rows.labels + range.lowerBound, rows: range.count, classes: classes)
                unsafe partial[block] = DenseSums(loss: found.loss, right: found.right)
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
    public func scores(_ parameters: Span<Float>) throws(InputError) -> [Float] {
        let found = try PageBuffer<Float>(count: data.rowCount * objective.classes)
        unsafe fill(found.pointer, at: parameters) { _, _ in }
        return unsafe Blocks.copy(of: UnsafeBufferPointer(start: found.pointer, count: found.count))
    }

    /// Like `evaluate(_:onSample:)`, with a choice of metrics. The AUC is computed only if there are two classes, and
    /// always from all rows.
    package func evaluate(_ parameters: Span<Float>, figures: EvaluationFigures) -> Evaluation {
        var result = evaluate(parameters, onSample: figures.contains(.sample))
        if figures.contains(.auc), objective.classes == 2, let pairs = try? scores(parameters) {
            let classes = unsafe Blocks.copy(of: UnsafeBufferPointer(start: data.rows.labels, count: data.rowCount))
            result.auc = areaUnderROC(pairs: pairs, classes: classes)
        }
        return result
    }

    /// Allocates the buffers for `gradient` in advance, without touching their pages. Calling this is optional:
    /// `gradient` allocates them on demand.
    public func layOutGradient() throws(InputError) {
        try derivatives.resize(to: data.rowCount * objective.classes)
    }

    /// Writes the gradient of the objective, penalty included, to `gradient`, which must have one element per
    /// parameter.
    public func gradient(at parameters: Span<Float>, into gradient: inout [Double]) throws(InputError) {
        precondition(gradient.count == parameters.count, "\(gradient.count) coordinates for \(parameters.count)")
        precondition(data.featureCount <= features, "\(data.featureCount) features, the model has \(features)")
        let classes = objective.classes
        try layOutGradient()
        let rows = unsafe data.rows
        unsafe fill(derivatives.pointer, at: parameters) { row, scores in
            _ = unsafe softmaxDerivatives(scores, label: Int(rows.labels[row]), classes: classes)
        }
        let mean = 1 / Double(max(1, data.rowCount))
        let l2 = objective.l2
        let features = features
        let shares = max(Self.shares, team.count)
        let source = unsafe SendablePointer(derivatives.pointer)
        unsafe parameters.withUnsafeBufferPointer { parameters in
            let x = unsafe SendablePointer(UnsafeMutablePointer(mutating: parameters.baseAddress!))
            unsafe gradient.withUnsafeMutableBufferPointer { gradient in
                let target = unsafe SendablePointer(gradient.baseAddress!)
                team.forEachBlock(of: shares, length: classes * data.rowCount > data.blockRows ? 1 : shares) { own in
                    // Each coordinate is summed in the order of the rows.
                    for share in own {
                        let window = features * share / shares..<features * (share + 1) / shares
                        let sums = unsafe target.pointer
                        unsafe (sums + window.lowerBound * classes).update(repeating: 0, count: window.count * classes)
                        unsafe addGradients(rows, of: window, source.pointer, classes: classes, into: sums)
                        for j in window.lowerBound * classes..<window.upperBound * classes {
                            unsafe sums[j] = mean * sums[j] + l2 * Double(x.pointer[j])
                        }
                    }
                }
            }
        }
        guard objective.intercept else { return }
        let blocks = Blocks.map(of: data.rowCount, length: Blocks.usualLength / 4) { rows in
            (0..<classes).map { k in rows.reduce(0.0) { unsafe $0 + Double(source.pointer[$1 * classes + k]) } }
        }
        for k in 0..<classes { gradient[features * classes + k] = mean * blocks.reduce(0) { $0 + $1[k] } }
    }

    /// Writes the K scores of each row to `target`, and calls `body` for each row with its scores.
    private func fill(
        _ target: UnsafeMutablePointer<Float>, at parameters: Span<Float>,
        _ body: @Sendable (_ row: Int, _ scores: UnsafeMutablePointer<Float>) -> Void
    ) {
        let count = (data.rowCount + Self.blockRows - 1) / Self.blockRows
        let ranges = (0..<count).map { $0 * Self.blockRows..<min(data.rowCount, ($0 + 1) * Self.blockRows) }
        let all = unsafe SendablePointer(target)
        let classes = objective.classes
        unsafe forEachBlock(ranges, parameters) { _, range, scores in
            for row in range {
                let own = unsafe all.pointer + row * classes
                unsafe own.update(from: scores + (row - range.lowerBound) * classes, count: classes)
                unsafe body(row, own)
            }
        }
    }

    /// Runs `body` with the scores of the rows in each range, which has at most `blockRows` rows. The workers share the
    /// ranges.
    private func forEachBlock(
        _ ranges: [Range<Int>], _ parameters: Span<Float>,
        _ body: @Sendable (_ block: Int, _ rows: Range<Int>, _ scores: UnsafeMutablePointer<Float>) -> Void
    ) {
        let rows = unsafe data.rows
        let objective = objective
        let features = features
        let classes = objective.classes
        let prefetches = CoreCache.isExceeded(byParameters: parameters.count)
        let length = max(1, data.blockRows / classes / max(1, ranges.first?.count ?? 1))
        let mayExceed = data.featureCount > features
        unsafe parameters.withUnsafeBufferPointer { parameters in
            let x = unsafe SendablePointer(UnsafeMutablePointer(mutating: parameters.baseAddress!))
            team.forEachBlock(of: ranges.count, length: length) { blocks in
                let scores = UnsafeMutablePointer<Float>.allocate(capacity: Self.blockRows * classes)
                defer { unsafe scores.deallocate() }
                let model = unsafe atomics(x.pointer)
                for block in blocks {
                    let range = ranges[block]
                    for (place, row) in range.enumerated() {
                        if prefetches, row + weightPrefetchRows < range.upperBound {
                            let later = unsafe rows.rowOffsets + row + weightPrefetchRows
                            unsafe prefetchWeights(
                                x.pointer, rows.indices + later[0], later[1] - later[0], classes: classes)
                        }
                        let own = unsafe scores + place * classes
                        if objective.intercept {
                            unsafe own.update(from: x.pointer + features * classes, count: classes)
                        } else {
                            unsafe own.update(repeating: 0, count: classes)
                        }
                        let start = unsafe rows.rowOffsets[row]
                        var count = unsafe rows.rowOffsets[row + 1] - start
                        while mayExceed && count > 0, unsafe Int(rows.indices[start + count - 1]) >= features {
                            count -= 1
                        }
                        unsafe addClassProducts(
                            to: own, model, isShared: false, rows.indices + start, rows.values + start, count,
                            classes: classes)
                    }
                    unsafe body(block, range, scores)
                }
            }
        }
        withExtendedLifetime(data) {}
    }
}

/// For each row, each feature j in `window` and each class k, adds (the row's derivative for k) * (its value of j) to
/// sums[j * classes + k].
private func addGradients(
    _ rows: CSRRows, of window: Range<Int>, _ derivatives: UnsafePointer<Float>, classes: Int,
    into sums: UnsafeMutablePointer<Double>
) {
    for row in 0..<(unsafe rows.rowCount) {
        let end = unsafe rows.rowOffsets[row + 1]
        var i = unsafe rows.firstNonzero(from: window.lowerBound, in: rows.rowOffsets[row]..<end)
        while i < end, unsafe Int(rows.indices[i]) < window.upperBound {
            unsafe addScaled(
                into: sums + Int(rows.indices[i]) * classes, derivatives + row * classes,
                scale: Double(rows.values[i]), count: classes)
            i += 1
        }
    }
}
