internal import DataRows
package import Kernels
package import Platform

/// One worker's buffers for the forward and backward pass of a perceptron.
///
/// Rows pass through the layers in blocks of at most `maximumRows`. The buffers hold one block.
@safe package final class PerceptronWorkspace: DenseWorkspace, @unchecked Sendable {
    // Sendable: only one thread uses it at a time, and handing it to another thread orders the accesses.

    private let model: MultilayerPerceptron
    private let layout: DenseLayers.Layout
    private let layers: DenseLayers
    private let maximumRows: Int
    private let memory: PageBuffer<Float>
    /// The parts of `memory`: copies of a block's rows and labels, the results of the layers for each row (its trace),
    /// the outputs of the last layer, and the kernels' scratch space.
    private let gathered, gatheredLabels, traces, scores, scratch: UnsafeMutablePointer<Float>
    /// The rows of the last call of `backpropagate`.
    private var lastBatch: DenseLayers.Batch?

    package init(_ model: MultilayerPerceptron, maximumRows: Int) throws(InputError) {
        precondition(maximumRows > 0, "blocks of \(maximumRows) rows")
        guard maximumRows <= MultilayerPerceptron.maximumExtent else {
            throw InputError(
                at: "minibatch", found: "\(maximumRows) rows", expected: "at most \(MultilayerPerceptron.maximumExtent)"
            )
        }
        self.model = model
        self.maximumRows = maximumRows
        layout = model.layout()
        unsafe layers = layout.layers
        // The floats that one row takes in `gathered`, `gatheredLabels`, `traces` and `scores`.
        let widths = unsafe [model.inputs, model.outputs, layers.traceCount, model.outputs]
        var starts: [Int] = []
        var count = 0
        for width in widths {
            starts.append(count)
            // Align every part to cache lines. The product cannot overflow, because widths and rows are below 2^31.
            let (sum, overflow) = count.addingReportingOverflow(wholeLines(width * maximumRows))
            guard !overflow else {
                throw InputError(
                    at: "memory", found: "blocks of \(maximumRows) rows", expected: "a size that memory can hold")
            }
            count = sum
        }
        // A single row writes whole vectors, which may reach beyond its scores.
        let paddingFloats = 16
        memory = try unsafe PageBuffer(count: count + paddingFloats + layers.scratchCount)
        unsafe gathered = memory.pointer + starts[0]
        unsafe gatheredLabels = memory.pointer + starts[1]
        unsafe traces = memory.pointer + starts[2]
        unsafe scores = memory.pointer + starts[3]
        unsafe scratch = memory.pointer + count + paddingFloats
    }

    package func gradient(
        at parameters: Span<Float>, of rows: LabelledRows, in range: Range<Int>, into gradient: inout MutableSpan<Float>
    ) -> Double {
        unsafe self.gradient(at: parameters, of: rows, selection: .range(range), into: &gradient)
    }

    package func gradient(
        at parameters: Span<Float>, of rows: LabelledRows, chosen: Span<Int>, into gradient: inout MutableSpan<Float>
    ) -> Double {
        unsafe chosen.withUnsafeBufferPointer { chosen in
            unsafe self.gradient(at: parameters, of: rows, selection: .list(chosen), into: &gradient)
        }
    }

    package func sums(at parameters: Span<Float>, of rows: LabelledRows, in range: Range<Int>) -> DenseSums {
        var total = DenseSums()
        unsafe withModel(parameters) { x in
            unsafe forEachBlock(of: rows, .range(range), withLabels: true) { block in
                unsafe layers.forward(batch(of: block, scratch: scratch), x)
                switch model.loss {
                case .softmax:
                    let blockSums = unsafe softmaxLoss(
                        scores, labels: block.labels!, rows: block.count, classes: model.outputs)
                    total += DenseSums(loss: blockSums.loss, right: blockSums.right)
                case .logistic:
                    let blockSums = unsafe logisticLoss(scores, labels: block.labels!, count: block.count)
                    total += DenseSums(loss: blockSums.loss, right: blockSums.right)
                case .squared:
                    // Only the returned loss is needed, not the derivatives that replace the scores.
                    let loss = unsafe squaredGradient(
                        scores, targets: block.labels!, count: block.count * model.outputs, scale: 1)
                    total += DenseSums(loss: loss)
                }
            }
        }
        return total
    }

    package func predict(
        at parameters: Span<Float>, for rows: LabelledRows, in range: Range<Int>,
        into predictions: inout MutableSpan<Float>
    ) {
        precondition(
            predictions.count == range.count * model.outputs, "\(predictions.count) predictions of \(range.count) rows")
        unsafe predictions.withUnsafeMutableBufferPointer { predictions in
            var done = 0
            unsafe withModel(parameters) { x in
                unsafe forEachBlock(of: rows, .range(range), withLabels: false) { block in
                    unsafe layers.forward(batch(of: block, scratch: scratch), x)
                    let count = unsafe block.count * model.outputs
                    unsafe (predictions.baseAddress! + done).update(from: scores, count: count)
                    done += count
                }
            }
        }
    }

    // MARK: - Blocks

    /// The rows of a minibatch.
    @unsafe private enum Selection {
        case range(Range<Int>)
        case list(UnsafeBufferPointer<Int>)

        var count: Int {
            switch unsafe self {
            case .range(let range): range.count
            case .list(let rows): rows.count
            }
        }
    }

    /// Up to `maximumRows` rows, `stride` floats apart.
    @unsafe private struct Block {
        let values: UnsafePointer<Float>
        let stride: Int
        let labels: UnsafePointer<Float>?
        let count: Int
    }

    private func withModel(_ parameters: Span<Float>, _ body: (ParameterPointer) -> Void) {
        precondition(
            parameters.count == model.parameterCount, "\(parameters.count) parameters of \(model.parameterCount)")
        unsafe parameters.withUnsafeBufferPointer { unsafe body(parameterPointer($0.baseAddress!)) }
    }

    /// Calls `body` for each block of rows. Consecutive rows of floats are used in place. All others, including
    /// packed rows and bytes, are first expanded to floats in `gathered`.
    private func forEachBlock(
        of rows: LabelledRows, _ selection: Selection, withLabels: Bool, _ body: (Block) -> Void
    ) {
        precondition(unsafe rows.width == model.inputs, "rows for another model")
        let labelWidth = model.loss == .squared ? model.outputs : 1
        precondition(
            unsafe !withLabels || rows.labels != nil && rows.labelsPerRow == labelWidth, "missing or unsuitable labels")
        let labels = unsafe withLabels ? rows.labels : nil
        let total = unsafe selection.count
        for start in stride(from: 0, to: total, by: maximumRows) {
            let count = min(maximumRows, total - start)
            switch unsafe selection {
            case .range(let range):
                precondition(unsafe range.lowerBound >= 0 && range.upperBound <= rows.rowCount, "rows \(range)")
                let first = range.lowerBound + start
                let blockLabels = unsafe labels.map { unsafe $0 + first * labelWidth }
                if let packed = unsafe rows.packed {
                    for i in 0..<count { unsafe packed.expand(first + i, into: gathered + i * model.inputs) }
                    unsafe body(Block(values: gathered, stride: model.inputs, labels: blockLabels, count: count))
                    continue
                }
                switch unsafe rows.values {
                case .floats(let values):
                    unsafe body(
                        Block(
                            values: values + first * rows.stride, stride: rows.stride, labels: blockLabels, count: count
                        ))
                case .bytes(let values, let divisor):
                    for i in 0..<count {
                        unsafe expand(
                            values + (first + i) * rows.stride, divisor: divisor, into: gathered + i * model.inputs,
                            count: model.inputs)
                    }
                    unsafe body(Block(values: gathered, stride: model.inputs, labels: blockLabels, count: count))
                }
            case .list(let chosen):
                let indices = unsafe chosen.baseAddress! + start
                for i in 0..<count {
                    precondition(unsafe indices[i] >= 0 && indices[i] < rows.rowCount, "a row index out of range")
                }
                if let packed = unsafe rows.packed {
                    for i in 0..<count { unsafe packed.expand(indices[i], into: gathered + i * model.inputs) }
                } else {
                    unsafe gather(rows, indices, count)
                }
                if let labels = unsafe labels {
                    unsafe gatherRows(
                        into: gatheredLabels, from: labels, stride: labelWidth, width: labelWidth, rows: indices,
                        count: count)
                }
                unsafe body(
                    Block(
                        values: gathered, stride: model.inputs,
                        labels: withLabels ? UnsafePointer(gatheredLabels) : nil, count: count))
            }
        }
    }

    private func gather(_ rows: LabelledRows, _ indices: UnsafePointer<Int>, _ count: Int) {
        switch unsafe rows.values {
        case .floats(let values):
            unsafe gatherRows(
                into: gathered, from: values, stride: rows.stride, width: model.inputs, rows: indices, count: count)
        case .bytes(let values, let divisor):
            unsafe gatherRows(
                into: gathered, from: values, divisor: divisor, stride: rows.stride, width: model.inputs, rows: indices,
                count: count)
        }
    }

    // MARK: - Passes

    private func gradient(
        at parameters: Span<Float>, of rows: LabelledRows, selection: Selection, into gradient: inout MutableSpan<Float>
    ) -> Double {
        precondition(gradient.count == model.parameterCount, "\(gradient.count) coordinates of \(model.parameterCount)")
        let rowCount = unsafe selection.count
        precondition(rowCount > 0, "a minibatch of no rows")
        var loss = 0.0
        unsafe gradient.withUnsafeMutableBufferPointer { gradient in
            let target = gradient.baseAddress!
            unsafe withModel(parameters) { x in
                var isFirst = true
                unsafe forEachBlock(of: rows, selection, withLabels: true) { block in
                    unsafe loss += backpropagate(block, at: x)
                    unsafe layers.addGradient(
                        lastBatch!, scale: 1 / Float(rowCount), to: atomics(target), isAdding: !isFirst)
                    isFirst = false
                }
            }
            guard model.l2 > 0 else { return }
            unsafe parameters.withUnsafeBufferPointer { x in
                unsafe layers.forEachWeightRange {
                    unsafe addScaled(
                        into: target + $0.lowerBound, x.baseAddress! + $0.lowerBound, scale: Float(model.l2),
                        count: $0.count)
                }
            }
        }
        return loss / Double(rowCount)
    }

    private func batch(of block: Block, scratch: UnsafeMutablePointer<Float>?) -> DenseLayers.Batch {
        var batch = unsafe layers.batch(traces, rows: block.count, scratch: scratch)
        unsafe batch.inputs = (UnsafeMutablePointer(mutating: block.values), block.stride)
        unsafe batch.scores = (scores, model.outputs)
        return unsafe batch
    }

    /// Computes the derivatives of a block's losses, and returns the sum of these losses.
    private func backpropagate(_ block: Block, at x: ParameterPointer) -> Double {
        let (labels, count) = unsafe (block.labels!, block.count)
        // Without scratch space, the kernels pass the rows one by one. That is faster for one or two rows.
        let batch = unsafe batch(of: block, scratch: count > 2 ? scratch : nil)
        unsafe layers.forward(batch, x)
        let loss =
            switch model.loss {
            case .softmax: unsafe softmaxGradient(scores, labels: labels, rows: count, classes: model.outputs, scale: 1)
            case .logistic: unsafe logisticGradient(scores, labels: labels, count: count)
            case .squared: unsafe squaredGradient(scores, targets: labels, count: count * model.outputs, scale: 1)
            }
        unsafe layers.backward(batch, x)
        unsafe lastBatch = batch
        return loss
    }

    // MARK: - Steps in place

    /// Passes at most `maximumRows` rows through a model that other workers may change. Returns false if the loss is not
    /// finite.
    package func backpropagate(_ chosen: UnsafeBufferPointer<Int>, of rows: LabelledRows, at x: ParameterPointer)
        -> Bool
    {
        precondition(chosen.count <= maximumRows, "\(chosen.count) rows for blocks of \(maximumRows)")
        var loss = 0.0
        unsafe forEachBlock(of: rows, .list(chosen), withLabels: true) { unsafe loss = backpropagate($0, at: x) }
        return loss.isFinite
    }

    /// Adds `scale` times the sum of the gradients of the rows that `backpropagate` has passed, without the penalty.
    package func addGradient(scale: Float, to x: ParameterPointer) {
        unsafe layers.addGradient(lastBatch!, scale: scale, to: x)
    }

    /// Makes the next `addGradient` add `scale` to every parameter, in the same time as a real gradient would take.
    /// A worker that counts its lost writes calls this.
    package func makeGradientOnes() {
        // A weight's gradient is the sum over the rows of input * derivative. Fill the first row with 1, others with 0.
        let rows = unsafe lastBatch!.rows
        for unsafe(floats, width) in unsafe [
            (gathered, model.inputs), (traces, layers.traceCount), (scores, model.outputs),
        ] {
            unsafe floats.update(repeating: 0, count: rows * width)
            unsafe floats.update(repeating: 1, count: width)
        }
    }

    /// Multiplies the penalised parameters by 1 - `share`.
    package func shrink(_ x: ParameterPointer, by share: Float) {
        unsafe layers.forEachWeightRange { unsafe Kernels.shrink(x + $0.lowerBound, by: share, count: $0.count) }
    }
}
