package import DataRows
internal import Kernels
package import Platform

/// Computes the metrics, the scores and the full gradient of a network on sparse rows.
///
/// The same parameters give the same bits with any number of workers. A label is a target or the index of a class, and -1
/// stands for class 0.
///
/// The parameters start with the first layer, an embedding table. The remaining ones are the dense part.
package final class SparseNetworkEvaluator {
    private let network: SparseNetwork
    private let table: TableProducts
    /// The derivatives of each row's loss with respect to the outputs of the table (the first layer), used by
    /// `gradient`.
    private var derivatives: PageBuffer<Float>

    package init(_ network: SparseNetwork, on data: SparseDataset, team: WorkerTeam) throws(InputError) {
        self.network = network
        table = TableProducts(data: data, features: network.features, width: network.width, hasBiases: true, team: team)
        let floatsPerBlock = unsafe SparseBlock.floatCount(network.densePart, rows: TableProducts.blockRows)
        let scoresPerBlock = TableProducts.blockRows * network.perceptron.outputs
        try MemoryCount.add(MemoryLayout<Float>.stride * (floatsPerBlock + scoresPerBlock), times: team.count)
        derivatives = try PageBuffer(count: 0)
    }

    /// Returns the mean loss, and the accuracy or R2. The AUC needs two classes, and always covers all rows.
    package func evaluate(_ parameters: Span<Float>, figures: EvaluationFigures) -> Evaluation {
        let blocks = table.blocks(onSample: figures.contains(.sample))
        let data = table.data
        let labels = unsafe data.rows.labels
        let classes = network.perceptron.outputs
        let isSoftmax = network.perceptron.loss == .softmax
        let partial = Locked([DenseSums](repeating: DenseSums(), count: blocks.count))
        unsafe forEachBlockOfScores(blocks, parameters) { block, rows, scores, blockLabels in
            var sums = DenseSums()
            if isSoftmax {
                // Turn the label -1 into class 0.
                for i in 0..<rows.count { unsafe blockLabels[i] = max(blockLabels[i], 0) }
                (sums.loss, sums.right) = unsafe softmaxLoss(
                    scores, labels: blockLabels, rows: rows.count, classes: classes)
            } else {
                sums.loss = unsafe squaredGradient(scores, targets: blockLabels, count: rows.count, scale: 1)
            }
            partial.withLock { $0[block] = sums }
        }
        var total = DenseSums()
        for sums in partial.withLock({ $0 }) { total += sums }
        let count = blocks.reduce(0) { $0 + $1.count }
        var result = Evaluation(
            loss: total.loss / Double(max(1, count)), accuracy: total.right.map { Double($0) / Double(count) })
        if figures.contains(.sample) { result.sampledRows = count }
        if !isSoftmax {
            // R2 = 1 - (sum of squared errors) / totalSquares. The loss of a row is half its squared error.
            let totalSquares = sumOfSquaresAboutMean(in: blocks, count: count)
            if totalSquares > 0 { result.r2 = 1 - 2 * total.loss / totalSquares }
        }
        if figures.contains(.auc), isSoftmax, classes == 2 {
            let classOfRow = Blocks.elements(of: data.rowCount) { unsafe max(labels[$0], 0) }
            result.auc = areaUnderROC(pairs: scores(parameters), classes: classOfRow)
        }
        return result
    }

    private func sumOfSquaresAboutMean(in blocks: [Range<Int>], count: Int) -> Double {
        let labels = unsafe table.data.rows.labels
        func total(_ term: (_ label: Double) -> Double) -> Double {
            Blocks.sum(of: blocks.count, length: Blocks.usualLength / TableProducts.blockRows) { taskBlocks in
                blocks[taskBlocks].joined().reduce(0.0) { unsafe $0 + term(Double(labels[$1])) }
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
            unsafe forEachBlockOfScores(table.blocks(), parameters) { _, rows, scores, _ in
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
        let rowDerivatives = unsafe SendablePointer(derivatives.pointer)
        let denseStart = network.tableCount
        let dense = denseParameters(in: parameters)
        var denseSums = [Double](repeating: 0, count: dense.count)
        // Each block of rows gets its own gradient of the dense part. To limit their memory, the blocks run in groups.
        let maxFloatsPerGroup = 1 << 22
        let allBlocks = table.blocks()
        let blocksAtOnce = max(1, maxFloatsPerGroup / dense.count)
        for start in stride(from: 0, to: allBlocks.count, by: blocksAtOnce) {
            let blocks = Array(allBlocks[start..<min(allBlocks.count, start + blocksAtOnce)])
            let partial = try PageBuffer<Float>(count: blocks.count * dense.count)
            let blockGradients = unsafe SendablePointer(partial.pointer)
            unsafe forEachBlock(blocks, parameters) { index, rows, block, x in
                // The forward and backward pass saves each row's activations and derivatives, called its trace.
                _ = unsafe block.pass(x, x + denseStart)
                unsafe block.addGradient(scale: 1, toDensePart: atomics(blockGradients.pointer + index * dense.count))
                // Save the derivatives at the table's outputs. `writeGradient` turns them into the table's gradient.
                for (i, row) in rows.enumerated() {
                    unsafe (rowDerivatives.pointer + row * network.width).update(
                        from: block.trace(i) + network.densePart.firstDerivatives, count: network.width)
                }
            }
            // `partial` has the gradients of the blocks, one after the other.
            for j in 0..<partial.count { unsafe denseSums[j % dense.count] += Double(partial.pointer[j]) }
        }
        let l2 = network.perceptron.l2
        unsafe table.writeGradient(from: derivatives.pointer, l2: l2, at: parameters, to: &gradient)
        for j in denseSums.indices { gradient[denseStart + j] = denseSums[j] / Double(max(1, table.data.rowCount)) }
        unsafe network.densePart.forEachWeightRange {
            for j in $0 { gradient[denseStart + j] += l2 * Double(dense[j]) }
        }
    }

    private func denseParameters(in parameters: Span<Float>) -> [Float] {
        unsafe parameters.withUnsafeBufferPointer { unsafe Array($0[network.tableCount...]) }
    }

    /// Runs `body` for each block of rows, with their scores and a copy of their labels.
    private func forEachBlockOfScores(
        _ blocks: [Range<Int>], _ parameters: Span<Float>,
        _ body:
            @Sendable (
                _ block: Int, _ rows: Range<Int>, _ scores: UnsafeMutablePointer<Float>,
                _ labels: UnsafeMutablePointer<Float>
            ) -> Void
    ) {
        let (tableCount, outputs) = (network.tableCount, network.perceptron.outputs)
        unsafe forEachBlock(blocks, parameters) { index, rows, block, x in
            unsafe withUnsafeTemporaryAllocation(of: Float.self, capacity: rows.count * outputs) { scores in
                unsafe block.predict(x, x + tableCount, into: scores.baseAddress!)
                unsafe body(index, rows, scores.baseAddress!, block.labels)
            }
        }
    }

    /// Runs `body` for each block of rows, with the parameters `x`. The workers share the blocks.
    private func forEachBlock(
        _ blocks: [Range<Int>], _ parameters: Span<Float>,
        _ body: @Sendable (_ index: Int, _ rows: Range<Int>, _ block: SparseBlock, _ x: ParameterPointer) -> Void
    ) {
        let network = network
        let (known, data) = unsafe (table.knownFeatures, table.data.rows)
        let floatCount = unsafe SparseBlock.floatCount(network.densePart, rows: blocks.map(\.count).max() ?? 0)
        unsafe parameters.withUnsafeBufferPointer { parameters in
            let x = unsafe SendablePointer(UnsafeMutablePointer(mutating: parameters.baseAddress!))
            table.distribute(blocks) { indices in
                let memory = UnsafeMutableRawPointer.allocate(byteCount: 4 * floatCount, alignment: 64)
                defer { unsafe memory.deallocate() }
                for index in indices {
                    let rows = blocks[index]
                    let floats = unsafe memory.bindMemory(to: Float.self, capacity: floatCount)
                    let block = unsafe SparseBlock(network.densePart, rows: rows.count, in: floats)
                    for i in 0..<rows.count { unsafe block.nonzeros[i] = known.nonzeros(of: rows.lowerBound &+ i) }
                    unsafe block.labels.update(from: data.labels + rows.lowerBound, count: rows.count)
                    unsafe body(index, rows, block, atomics(x.pointer))
                }
            }
        }
    }
}
