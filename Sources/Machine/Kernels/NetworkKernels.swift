// Passes one row through the dense part of a network on sparse rows, and updates this part. Every worker thread runs
// these functions. ModelAccess.swift describes the memory model.

/// The dense part of a network whose first layer is a table: the biases of that layer, and all later layers.
///
/// Its parameters begin with the H biases. Each later layer then has a row of weights for each output, and its biases.
///
/// The functions pass a row's values to each other in its trace, which has `traceCount` floats. For each hidden layer,
/// the trace has the sums z, the activations, and the derivatives of the loss along z. It ends with the scores.
@unsafe package struct DensePart {
    package enum Activation: Sendable { case relu, tanh, gelu }

    /// The widths of the hidden layers, and then the number of scores.
    private let widths: UnsafePointer<Int>
    private let hiddenLayers: Int
    private let activation: Activation
    private let isSoftmax: Bool
    /// Whether `TwoClassNetwork` applies.
    private let isFused: Bool
    /// H, the width of the table.
    package let width: Int
    package let outputs: Int
    package let traceCount: Int
    package let parameterCount: Int

    /// `widths` must stay valid. Without a softmax, the loss is the squared error of a single score.
    package init(widths: UnsafeBufferPointer<Int>, activation: Activation, isSoftmax: Bool) {
        unsafe self.widths = widths.baseAddress!
        unsafe hiddenLayers = widths.count - 1
        unsafe self.activation = activation
        unsafe self.isSoftmax = isSoftmax
        unsafe width = widths[0]
        unsafe outputs = widths[widths.count - 1]
        unsafe isFused = widths.count == 2 && widths[0] % 8 == 0 && widths[1] == 2 && isSoftmax && activation == .relu
        unsafe traceCount = 3 * widths.dropLast().reduce(0, +) + widths[widths.count - 1]
        unsafe parameterCount = (1..<widths.count).reduce(widths[0]) { unsafe $0 + (widths[$1 - 1] + 1) * widths[$1] }
    }

    /// Where a trace has the derivatives of the loss along the H sums of the table.
    package var tableDerivatives: Int { unsafe 2 &* width }
    /// Where a trace has the scores.
    package var scores: Int { unsafe traceCount &- outputs }

    /// Begins a trace with the biases of the table. The caller adds the products of the row with the table.
    package func begin(_ trace: UnsafeMutablePointer<Float>, _ part: ParameterPointer, isShared: Bool) {
        guard unsafe width & 7 == 0 else {
            return unsafe copyParameters(part, isShared: isShared, into: trace, count: width)
        }
        // This loop is quicker than a call of memcpy.
        for j in unsafe 0..<width / 8 {
            unsafe PlainAccess.storeEight(SharedAccess.loadEight(part + 8 &* j), atomics(trace + 8 &* j))
        }
    }

    /// Does the work of `forward` and then of `backward`.
    package func pass(_ trace: UnsafeMutablePointer<Float>, label: Float, _ part: ParameterPointer, isShared: Bool) {
        if unsafe !isFused {
            unsafe forward(trace, part, isShared: isShared)
            unsafe backward(trace, label: label, part, isShared: isShared)
        } else if isShared {
            unsafe TwoClassNetwork<SharedAccess>(part: part, width: width).pass(trace, label: label)
        } else {
            unsafe TwoClassNetwork<PlainAccess>(part: part, width: width).pass(trace, label: label)
        }
    }

    /// Computes the scores from the sums of the table.
    package func forward(_ trace: UnsafeMutablePointer<Float>, _ part: ParameterPointer, isShared: Bool) {
        unsafe forEachLayer { layer in
            let sums = unsafe trace + layer.trace
            let activations = unsafe sums + layer.inputs
            switch unsafe activation {
            case .relu: unsafe relu(into: activations, sums, count: layer.inputs)
            case .tanh: unsafe tanh(into: activations, sums, count: layer.inputs)
            case .gelu: unsafe gelu(into: activations, sums, count: layer.inputs)
            }
            let next = unsafe sums + 3 &* layer.inputs
            unsafe copyParameters(part + layer.biases, isShared: isShared, into: next, count: layer.outputs)
            unsafe addRowProducts(
                to: next, part + layer.weights, isShared: isShared, activations, width: layer.inputs,
                outputs: layer.outputs)
        }
    }

    /// Replaces the scores by the derivatives of the row's loss, and passes these back to the table. A class is its
    /// index, and -1 stands for class 0.
    package func backward(
        _ trace: UnsafeMutablePointer<Float>, label: Float, _ part: ParameterPointer, isShared: Bool
    ) {
        unsafe differentiate(trace + scores, label: label)
        var later = unsafe trace + scores
        var sums = unsafe later
        var end = unsafe parameterCount
        for k in unsafe (0..<hiddenLayers).reversed() {
            let (inputs, outputs) = unsafe (widths[k], widths[k &+ 1])
            end &-= (inputs &+ 1) &* outputs
            unsafe sums -= 3 &* inputs
            let derivatives = unsafe sums + 2 &* inputs
            if isShared {
                unsafe combineRows(SharedAccess.self, of: part + end, by: later, into: derivatives, inputs, outputs)
            } else {
                unsafe combineRows(PlainAccess.self, of: part + end, by: later, into: derivatives, inputs, outputs)
            }
            switch unsafe activation {
            case .relu: unsafe reluBackward(derivatives, sums, count: inputs)
            case .tanh: unsafe tanhBackward(derivatives, values: sums + inputs, count: inputs)
            case .gelu: unsafe geluBackward(derivatives, sums, count: inputs)
            }
            unsafe later = derivatives
        }
    }

    @inline(__always) private func differentiate(_ scores: UnsafeMutablePointer<Float>, label: Float) {
        if unsafe !isSoftmax {
            unsafe scores[0] -= label
        } else if unsafe outputs == 2 {
            let derivative = unsafe twoClassDerivative(scores[1] - scores[0], label: label)
            unsafe scores[0] = -derivative
            unsafe scores[1] = derivative
        } else {
            _ = unsafe softmaxDerivatives(scores, label: Int(label), classes: outputs)
        }
    }

    /// Adds `scale` times the gradient of a complete trace to `part`.
    package func addSteps(_ trace: UnsafePointer<Float>, scale: Float, to part: ParameterPointer, isShared: Bool) {
        if unsafe !isFused {
            unsafe addLayerSteps(trace, scale: scale, to: part, isShared: isShared)
        } else if isShared {
            unsafe TwoClassNetwork<SharedAccess>(part: part, width: width).addSteps(trace, scale: scale)
        } else {
            unsafe TwoClassNetwork<PlainAccess>(part: part, width: width).addSteps(trace, scale: scale)
        }
    }

    private func addLayerSteps(_ trace: UnsafePointer<Float>, scale: Float, to part: ParameterPointer, isShared: Bool) {
        @inline(__always) func add(_ derivatives: UnsafePointer<Float>, toBiases first: Int, count: Int) {
            var one: Float = 1
            unsafe addRowSteps(
                &one, scale: scale, to: part + first, isShared: isShared, derivatives, width: count, outputs: 1)
        }
        unsafe add(trace + tableDerivatives, toBiases: 0, count: width)
        unsafe forEachLayer { layer in
            unsafe addRowSteps(
                trace + layer.derivatives, scale: scale, to: part + layer.weights, isShared: isShared,
                trace + layer.activations, width: layer.inputs, outputs: layer.outputs)
            unsafe add(trace + layer.derivatives, toBiases: layer.biases, count: layer.outputs)
        }
    }

    /// Calls `body` for each parameter, with its index and its gradient for a complete trace.
    package func forEachGradient(of trace: UnsafePointer<Float>, _ body: (_ index: Int, _ gradient: Float) -> Void) {
        for j in unsafe 0..<width { unsafe body(j, trace[tableDerivatives + j]) }
        unsafe forEachLayer { layer in
            for k in 0..<layer.outputs {
                let derivative = unsafe trace[layer.derivatives + k]
                for j in 0..<layer.inputs {
                    unsafe body(layer.weights + k * layer.inputs + j, derivative * trace[layer.activations + j])
                }
                body(layer.biases + k, derivative)
            }
        }
    }

    /// Calls `body` with the indices of each layer's weights. Only these have a penalty.
    package func forEachWeightRange(_ body: (Range<Int>) -> Void) {
        unsafe forEachLayer { body($0.weights..<$0.biases) }
    }

    /// A layer after the table, with its places in the parameters and in a trace.
    private struct Layer {
        let inputs: Int
        let outputs: Int
        let weights: Int
        /// Where the sums of the layer before it begin.
        let trace: Int
        let isLast: Bool

        var biases: Int { weights &+ inputs &* outputs }
        var activations: Int { trace &+ inputs }
        /// Where the derivatives along its own sums begin.
        var derivatives: Int { trace &+ 3 &* inputs &+ (isLast ? 0 : 2 &* outputs) }
    }

    @inline(__always) private func forEachLayer(_ body: (Layer) -> Void) {
        var weights = unsafe width
        var trace = 0
        for k in unsafe 0..<hiddenLayers {
            let layer = unsafe Layer(
                inputs: widths[k], outputs: widths[k &+ 1], weights: weights, trace: trace,
                isLast: k &+ 1 == hiddenLayers)
            body(layer)
            weights = layer.biases &+ layer.outputs
            trace &+= 3 &* layer.inputs
        }
    }
}

/// target[j] = sum over k of factors[k] * weights[k * width + j], for all j below `width`.
@inline(__always) private func combineRows<Access: ModelAccess>(
    _: Access.Type, of weights: ParameterPointer, by factors: UnsafePointer<Float>,
    into target: UnsafeMutablePointer<Float>, _ width: Int, _ rows: Int
) {
    var j = 0
    while j &+ 16 <= width {
        var low = SIMD8<Float>.zero
        var high = SIMD8<Float>.zero
        for k in 0..<rows {
            let factor = unsafe SIMD8(repeating: factors[k])
            unsafe low.addProduct(Access.loadEight(weights + (k &* width &+ j)), factor)
            unsafe high.addProduct(Access.loadEight(weights + (k &* width &+ j &+ 8)), factor)
        }
        unsafe PlainAccess.storeEight(low, atomics(target + j))
        unsafe PlainAccess.storeEight(high, atomics(target + j + 8))
        j &+= 16
    }
    while j < width {
        var sum: Float = 0
        for k in 0..<rows { unsafe sum.addProduct(Access.load(weights + (k &* width &+ j)), factors[k]) }
        unsafe target[j] = sum
        j &+= 1
    }
}

/// Adds `count` of a worker's own changes to shared parameters, and sets the changes to 0.
package func moveChanges(_ changes: UnsafeMutablePointer<Float>, to parameters: ParameterPointer, count: Int) {
    var one: Float = 1
    unsafe addRowSteps(&one, scale: 1, to: parameters, isShared: true, changes, width: count, outputs: 1)
    unsafe changes.update(repeating: 0, count: count)
}
