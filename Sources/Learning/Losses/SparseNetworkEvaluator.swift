package import DataRows
internal import Kernels
package import Platform

/// Computes the metrics, the scores and the full gradient of a network on sparse rows.
///
/// The same parameters give the same bits with any number of workers. A label is a target or the index of a class, and -1
/// stands for class 0.
package final class SparseNetworkEvaluator {
    private let network: SparseNetwork
    private let table: TableProducts
    /// The derivatives of each row's loss along the sums of the table, used by `gradient`.
    private var derivatives: PageBuffer<Float>

    package init(_ network: SparseNetwork, on data: SparseDataset, team: WorkerTeam) throws(InputError) {
        self.network = network
        table = TableProducts(data: data, features: network.features, width: network.width, hasBiases: true, team: team)
        try MemoryCount.add(
            4 * TableProducts.blockRows * (network.width + network.perceptron.outputs), times: team.count)
        derivatives = try PageBuffer(count: 0)
    }

    /// Returns the mean loss, and the accuracy or R2. The AUC needs two classes, and always covers all rows.
    package func evaluate(_ parameters: Span<Float>, figures: EvaluationFigures) -> Evaluation {
        let blocks = table.blocks(onSample: figures.contains(.sample))
        let data = table.data
        let labels = unsafe data.rows
        let classes = network.perceptron.outputs
        let isSoftmax = network.perceptron.loss == .softmax
        let partial = Locked([DenseSums](repeating: DenseSums(), count: blocks.count))
        unsafe forEachBlockOfScores(blocks, parameters) { block, rows, scores in
            var sums = DenseSums()
            if isSoftmax {
                let own = rows.map { unsafe max(labels.labels[$0], 0) }
                (sums.loss, sums.right) = unsafe softmaxLoss(scores, labels: own, rows: rows.count, classes: classes)
            } else {
                sums.loss = unsafe squaredGradient(
                    scores, targets: labels.labels + rows.lowerBound, count: rows.count, scale: 1)
            }
            partial.withLock { $0[block] = sums }
        }
        var total = DenseSums()
        for sums in partial.withLock({ $0 }) { total += sums }
        let count = blocks.reduce(0) { $0 + $1.count }
        var result = Evaluation(
            loss: total.loss / Double(max(1, count)), accuracy: total.right.map { Double($0) / Double(count) })
        if figures.contains(.sample) { result.sampledRows = count }
        if !isSoftmax, case let squares = sumOfSquaresAboutMean(in: blocks, count: count), squares > 0 {
            result.r2 = 1 - 2 * total.loss / squares
        }
        if figures.contains(.auc), isSoftmax, classes == 2 {
            let known = Blocks.elements(of: data.rowCount) { unsafe max(labels.labels[$0], 0) }
            result.auc = areaUnderROC(pairs: scores(parameters), classes: known)
        }
        return result
    }

    private func sumOfSquaresAboutMean(in blocks: [Range<Int>], count: Int) -> Double {
        let labels = unsafe table.data.rows.labels
        func total(_ term: (_ label: Double) -> Double) -> Double {
            Blocks.sum(of: blocks.count, length: Blocks.usualLength / TableProducts.blockRows) { own in
                blocks[own].joined().reduce(0.0) { unsafe $0 + term(Double(labels[$1])) }
            }
        }
        let mean = total { $0 } / Double(max(1, count))
        return total { ($0 - mean) * ($0 - mean) }
    }

    /// Returns the scores of each row, before a softmax. Labels are not read.
    package func scores(_ parameters: Span<Float>) -> [Float] {
        let outputs = network.perceptron.outputs
        let count = table.data.rowCount * outputs
        return unsafe [Float](uninitialised: count) { buffer, initialised in
            guard let first = buffer.baseAddress else { return }
            let all = unsafe SendablePointer(first)
            unsafe forEachBlockOfScores(table.blocks(), parameters) { _, rows, scores in
                unsafe (all.pointer + rows.lowerBound * outputs).initialize(from: scores, count: rows.count * outputs)
            }
            initialised = count
        }
    }

    /// Reserves the buffer for `gradient`, without touching it.
    package func layOutGradient() throws(InputError) { try derivatives.resize(to: table.data.rowCount * network.width) }

    /// Writes the gradient of the objective, penalty included.
    package func gradient(at parameters: Span<Float>, into gradient: inout [Double]) throws(InputError) {
        try layOutGradient()
        let network = network
        let data = unsafe table.data.rows
        let ofRows = unsafe SendablePointer(derivatives.pointer)
        let first = network.tableCount
        let dense = denseParameters(in: parameters)
        var sums = [Double](repeating: 0, count: dense.count)
        // Each block has a gradient of the dense part, so only some blocks are in memory at once.
        let all = table.blocks()
        let atOnce = max(1, (1 << 22) / dense.count)
        for start in stride(from: 0, to: all.count, by: atOnce) {
            let blocks = Array(all[start..<min(all.count, start + atOnce)])
            let partial = try PageBuffer<Float>(count: blocks.count * dense.count)
            let ofBlocks = unsafe SendablePointer(partial.pointer)
            unsafe table.forEachBlock(blocks, parameters) { block, rows, tableSums in
                let part = unsafe network.densePart
                unsafe forEachTrace(of: rows, tableSums, part, dense) { row, trace, x in
                    unsafe part.backward(trace, label: data.labels[row], x, isShared: false)
                    unsafe part.addSteps(
                        trace, scale: 1, to: atomics(ofBlocks.pointer + block * dense.count), isShared: false)
                    unsafe (ofRows.pointer + row * part.width).update(
                        from: trace + part.tableDerivatives, count: part.width)
                }
            }
            for j in 0..<partial.count { unsafe sums[j % dense.count] += Double(partial.pointer[j]) }
        }
        let l2 = network.perceptron.l2
        unsafe table.writeGradient(from: derivatives.pointer, l2: l2, at: parameters, to: &gradient)
        for j in sums.indices { gradient[first + j] = sums[j] / Double(max(1, table.data.rowCount)) }
        unsafe network.densePart.forEachWeightRange { for j in $0 { gradient[first + j] += l2 * Double(dense[j]) } }
    }

    private func denseParameters(in parameters: Span<Float>) -> [Float] {
        unsafe parameters.withUnsafeBufferPointer { unsafe Array($0[network.tableCount...]) }
    }

    /// Runs `body` for each block of rows, with their scores. The workers share the blocks.
    private func forEachBlockOfScores(
        _ blocks: [Range<Int>], _ parameters: Span<Float>,
        _ body: @Sendable (_ block: Int, _ rows: Range<Int>, _ scores: UnsafeMutablePointer<Float>) -> Void
    ) {
        let network = network
        let dense = denseParameters(in: parameters)
        unsafe table.forEachBlock(blocks, parameters) { block, rows, tableSums in
            let part = unsafe network.densePart
            let scores = unsafe UnsafeMutablePointer<Float>.allocate(capacity: rows.count * part.outputs)
            defer { unsafe scores.deallocate() }
            unsafe forEachTrace(of: rows, tableSums, part, dense) { row, trace, _ in
                unsafe (scores + (row - rows.lowerBound) * part.outputs).initialize(
                    from: trace + part.scores, count: part.outputs)
            }
            unsafe body(block, rows, scores)
        }
    }
}

/// Passes the sums of the table forward through the dense part, which has the parameters `dense`, row by row.
@inline(__always) private func forEachTrace(
    of rows: Range<Int>, _ tableSums: UnsafePointer<Float>, _ part: DensePart, _ dense: [Float],
    _ body: (_ row: Int, _ trace: UnsafeMutablePointer<Float>, _ dense: ParameterPointer) -> Void
) {
    let trace = unsafe UnsafeMutablePointer<Float>.allocate(capacity: part.traceCount)
    defer { unsafe trace.deallocate() }
    unsafe dense.withUnsafeBufferPointer { dense in
        let x = unsafe parameterPointer(dense.baseAddress!)
        for row in rows {
            unsafe trace.initialize(from: tableSums + (row - rows.lowerBound) * part.width, count: part.width)
            unsafe part.forward(trace, x, isShared: false)
            unsafe body(row, trace, x)
        }
    }
}
