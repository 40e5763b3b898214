// Passes rows through the dense layers of a network, and adds their gradient. Every worker thread runs this code.
// The parameters may be shared: see Strip.swift.

internal import Platform

#if arch(x86_64)
    internal import KernelsAVX512

    typealias WideKernels = KernelsAVX512.LayerKernels
#else
    typealias WideKernels = LayerKernels
#endif

/// The dense layers of a network, or the single one of a linear model.
///
/// In the parameters x, each layer has a row of weights for each output, and then its biases. On sparse rows the first
/// layer has no inputs here. Its weights are a separate table with a row for each feature, which precedes x.
///
/// A layer's sums are its outputs before the activation function, and the scores are the sums of the last layer.
/// "Derivatives" are always those of the loss with respect to sums.
///
/// Each data row has a trace: `traceCount` floats that hold its intermediate results. The trace has the activations and
/// the derivatives of each hidden layer, and ends with the scores.
@unsafe package struct DenseLayers {
    package enum Activation: Sendable { case relu, tanh, gelu }
    package enum Loss: Sendable { case softmax, logistic, squared }

    /// Owns the memory that `layers` refers to. Workers copy `layers`, so that they share no reference count.
    @safe package final class Layout: @unchecked Sendable {
        // Sendable: nothing changes after `init`.

        package let layers: DenseLayers

        /// `widths` begin with the number of inputs.
        package init(widths: [Int], activation: Activation, loss: Loss) {
            let storage = UnsafeMutableBufferPointer<Layer>.allocate(capacity: widths.count - 1)
            var parameterCount = 0
            var traceCount = 0
            /// Returns the offset of a new part of the trace, which has room for `count` floats.
            func reserveInTrace(_ count: Int) -> Int {
                defer { traceCount += wholeLines(count) }
                return traceCount
            }
            for (k, (inputs, outputs)) in zip(widths, widths.dropFirst()).enumerated() {
                let isHidden = k < storage.count - 1
                let sums = reserveInTrace(outputs)
                // Activations overwrite the sums, except with a GELU, whose derivative needs them.
                let values = isHidden && activation == .gelu ? reserveInTrace(outputs) : sums
                let layer = Layer(
                    inputs: inputs, outputs: outputs, weights: parameterCount, sums: sums, values: values,
                    derivatives: isHidden ? reserveInTrace(outputs) : sums)
                unsafe storage.initializeElement(at: k, to: layer)
                parameterCount += (inputs + 1) * outputs
            }
            unsafe layers = DenseLayers(
                layers: storage.baseAddress!, last: storage.count - 1, activation: activation, loss: loss,
                traceCount: oddLines(traceCount), parameterCount: parameterCount)
        }

        deinit { unsafe layers.layers.deallocate() }
    }

    /// Some data rows that go through the layers together.
    @unsafe package struct Batch {
        /// The dense rows. Unused if the rows are sparse.
        package var inputs: Matrix
        let traces: Matrix
        /// The scores, which their derivatives later replace. By default they are in the traces.
        package var scores: Matrix
        package let rows: Int
        /// Without scratch space, the rows pass one by one.
        let scratch: UnsafeMutablePointer<Float>?

        /// The part of each trace that begins at `offset`, as a matrix with one row per trace.
        @inline(__always) func matrix(at offset: Int) -> Matrix { unsafe (traces.first + offset, traces.stride) }
    }

    struct Layer {
        let inputs, outputs: Int
        /// The offset of the weights in x.
        let weights: Int
        /// Offsets in a trace. `values` are the activations.
        let sums, values, derivatives: Int

        var biases: Int { weights &+ inputs &* outputs }

        @inline(__always) func parameters(in x: ParameterPointer) -> LayerParameters {
            unsafe (floats(x) + weights, inputs, outputs)
        }
    }

    let layers: UnsafePointer<Layer>
    /// The index of the last layer.
    let last: Int
    private let activation: Activation
    private let loss: Loss
    package let traceCount: Int
    package let parameterCount: Int
    /// Whether to use the kernels for AVX-512.
    package var isWide = InstructionSet.bestForMatrices == .avx512

    /// The number of outputs of the first layer, and of the last.
    package var width: Int { unsafe layers[0].outputs }
    package var outputs: Int { unsafe layers[last].outputs }
    /// The offsets in a trace of the first layer's derivatives, and of the scores.
    package var firstDerivatives: Int { unsafe layers[0].derivatives }
    package var scores: Int { unsafe layers[last].sums }
    /// 1 if the first layer is a table, otherwise 0.
    private var firstDenseLayer: Int { unsafe layers[0].inputs == 0 ? 1 : 0 }

    /// The floats of scratch space for a batch of several rows.
    package var scratchCount: Int {
        let counts = unsafe (0...last).map {
            unsafe LayerKernels.scratchCount(inputs: layers[$0].inputs, outputs: layers[$0].outputs)
        }
        return counts.max()!
    }

    @inline(__always) package func batch(
        _ traces: UnsafeMutablePointer<Float>, rows: Int = 1, scratch: UnsafeMutablePointer<Float>? = nil
    ) -> Batch {
        unsafe Batch(
            inputs: (traces, 0), traces: (traces, traceCount), scores: (traces + scores, traceCount), rows: rows,
            scratch: scratch)
    }

    // MARK: Forward

    /// Computes the scores. For sparse rows, call `forwardTable` first.
    package func forward(_ batch: Batch, _ x: ParameterPointer) {
        for k in unsafe firstDenseLayer...last { unsafe forward(layer: k, batch, x) }
    }

    @inline(__always) private func forward(layer k: Int, _ batch: Batch, _ x: ParameterPointer) {
        let layer = unsafe layers[k].parameters(in: x)
        let inputs = unsafe inputs(of: k, batch)
        let sums = unsafe k == last ? batch.scores : batch.matrix(at: layers[k].sums)
        let (rows, floor) = unsafe (batch.rows, floor(of: k))
        if let scratch = unsafe batch.scratch {
            unsafe isWide
                ? WideKernels.forward(layer, inputs, rows: rows, floor: floor, into: sums, scratch: scratch)
                : LayerKernels.forward(layer, inputs, rows: rows, floor: floor, into: sums, scratch: scratch)
        } else {
            for i in 0..<rows {
                unsafe isWide
                    ? WideKernels.forwardRow(layer, row(i, of: inputs), floor: floor, into: row(i, of: sums))
                    : LayerKernels.forwardRow(layer, row(i, of: inputs), floor: floor, into: row(i, of: sums))
            }
        }
        unsafe activate(layer: k, batch)
    }

    @inline(__always) private func inputs(of k: Int, _ batch: Batch) -> Matrix {
        unsafe k == 0 ? batch.inputs : batch.matrix(at: layers[k &- 1].values)
    }

    /// The lower limit that the kernels put on the sums of layer k. A limit of 0 applies a ReLU.
    @inline(__always) func floor(of k: Int) -> Float { unsafe k < last && activation == .relu ? 0 : -.infinity }

    /// Applies tanh or GELU to the sums of a hidden layer. For a ReLU, see `floor(of:)`.
    @inline(__always) func activate(layer k: Int, _ batch: Batch) {
        guard unsafe k < last && activation != .relu else { return }
        let layer = unsafe layers[k]
        for i in unsafe 0..<batch.rows {
            let trace = unsafe row(i, of: batch.traces)
            if unsafe activation == .tanh {
                unsafe tanh(into: trace + layer.values, trace + layer.sums, count: layer.outputs)
            } else {
                unsafe gelu(into: trace + layer.values, trace + layer.sums, count: layer.outputs)
            }
        }
    }

    // MARK: Backward

    /// Backpropagation: computes the derivatives of all hidden layers from those of the scores.
    package func backward(_ batch: Batch, _ x: ParameterPointer) { unsafe backward(from: last, batch, x) }

    @inline(__always) private func backward(from top: Int, _ batch: Batch, _ x: ParameterPointer) {
        var k = top
        while k > 0 {
            defer { k &-= 1 }
            let layer = unsafe layers[k].parameters(in: x)
            let below = unsafe layers[k &- 1]
            let upstream = unsafe derivatives(of: k, batch)
            let downstream = unsafe batch.matrix(at: below.derivatives)
            // The kernel applies the derivative of a ReLU itself, from the activations in `gate`.
            let gate = unsafe activation == .relu ? batch.matrix(at: below.values) : nil
            unsafe isWide
                ? WideKernels.backward(
                    layer, upstream, rows: batch.rows, gate: gate, into: downstream, scratch: batch.scratch)
                : LayerKernels.backward(
                    layer, upstream, rows: batch.rows, gate: gate, into: downstream, scratch: batch.scratch)
            if unsafe activation == .relu { continue }
            for i in unsafe 0..<batch.rows {
                let trace = unsafe row(i, of: batch.traces)
                if unsafe activation == .tanh {
                    unsafe tanhBackward(trace + below.derivatives, values: trace + below.values, count: below.outputs)
                } else {
                    unsafe geluBackward(trace + below.derivatives, trace + below.sums, count: below.outputs)
                }
            }
        }
    }

    @inline(__always) private func derivatives(of k: Int, _ batch: Batch) -> Matrix {
        unsafe k == last ? batch.scores : batch.matrix(at: layers[k].derivatives)
    }

    /// The forward and the backward pass: `forward`, then `differentiate` for each row, then `backward`. Returns false
    /// if a derivative is not finite.
    @inline(__always) func pass(_ batch: Batch, labels: UnsafePointer<Float>, _ x: ParameterPointer) -> Bool {
        // Two classes after a ReLU have a kernel that does all the work of the last layer.
        let hasTwoClassKernel = unsafe loss == .softmax && outputs == 2 && activation == .relu && last > 0
        guard hasTwoClassKernel else {
            unsafe forward(batch, x)
            var isFinite = true
            for i in unsafe 0..<batch.rows where unsafe !differentiate(row(i, of: batch.scores), label: labels[i]) {
                isFinite = false
            }
            unsafe backward(batch, x)
            return isFinite
        }
        for k in unsafe firstDenseLayer..<last { unsafe forward(layer: k, batch, x) }
        let layer = unsafe layers[last].parameters(in: x)
        let (inputs, scores, rows) = unsafe (inputs(of: last, batch), batch.scores, batch.rows)
        let downstream = unsafe derivatives(of: last &- 1, batch)
        let isFinite =
            unsafe isWide
            ? WideKernels.passTwoClasses(layer, inputs, labels: labels, rows: rows, scores: scores, into: downstream)
            : LayerKernels.passTwoClasses(layer, inputs, labels: labels, rows: rows, scores: scores, into: downstream)
        if unsafe last > 1 { unsafe backward(from: last &- 1, batch, x) }
        return isFinite
    }

    /// Replaces a row's scores by the derivatives of its loss. Returns false if they are not finite. For classes,
    /// `label` is the index of the class, and -1 also stands for class 0.
    @inline(__always) package func differentiate(_ scores: UnsafeMutablePointer<Float>, label: Float) -> Bool {
        switch unsafe loss {
        case .softmax: return unsafe softmaxDerivatives(scores, label: max(0, Int(label)), classes: outputs)
        case .logistic: unsafe scores[0] = logisticDerivative(scores[0], label: label)
        case .squared: unsafe scores[0] -= label
        }
        return unsafe scores[0].isFinite
    }

    // MARK: Gradients

    /// x += scale * gradient, or x = scale * gradient if `isAdding` is false. Call this after the backward pass.
    @inline(__always)
    package func addGradient(_ batch: Batch, scale: Float, to x: ParameterPointer, isAdding: Bool = true) {
        for k in unsafe 0..<last &+ 1 {
            let layer = unsafe layers[k].parameters(in: x)
            let derivatives = unsafe self.derivatives(of: k, batch)
            let inputs = unsafe self.inputs(of: k, batch)
            let rows = unsafe batch.rows
            if rows == 1 && isAdding {
                unsafe isWide
                    ? WideKernels.addRowGradient(derivatives.first, inputs.first, scale, to: layer)
                    : LayerKernels.addRowGradient(derivatives.first, inputs.first, scale, to: layer)
                continue
            }
            unsafe isWide
                ? WideKernels.addGradient(derivatives, inputs, rows: rows, scale: scale, to: layer, isAdding: isAdding)
                : LayerKernels.addGradient(derivatives, inputs, rows: rows, scale: scale, to: layer, isAdding: isAdding)
        }
    }

    /// Calls `body` with each parameter's index and its gradient for the batch's first row, after the backward pass.
    package func forEachGradient(of batch: Batch, _ body: (_ index: Int, _ gradient: Float) -> Void) {
        for k in unsafe 0...last {
            let layer = unsafe layers[k]
            let derivatives = unsafe self.derivatives(of: k, batch).first
            let inputs = unsafe self.inputs(of: k, batch).first
            for output in 0..<layer.outputs {
                let weights = layer.weights + output * layer.inputs
                for j in 0..<layer.inputs { unsafe body(weights + j, derivatives[output] * inputs[j]) }
                unsafe body(layer.biases + output, derivatives[output])
            }
        }
    }

    /// Calls `body` with the indices of each layer's weights. Only these have a penalty.
    package func forEachWeightRange(_ body: (Range<Int>) -> Void) {
        for k in unsafe firstDenseLayer...last { unsafe body(layers[k].weights..<layers[k].biases) }
    }
}

/// Rounds a number of floats up to whole cache lines of 16 floats.
package func wholeLines(_ floats: Int) -> Int { (floats + 15) / 16 * 16 }

/// Rounds a number of floats up to an odd number of cache lines. Rows with that stride use all sets of a cache.
package func oddLines(_ floats: Int) -> Int { wholeLines(floats) | 16 }

/// Casts the parameters to the pointer type of the layer kernels, which still access them atomically.
@inline(__always) func floats(_ parameters: ParameterPointer) -> UnsafeMutablePointer<Float> {
    unsafe UnsafeMutableRawPointer(parameters).assumingMemoryBound(to: Float.self)
}
