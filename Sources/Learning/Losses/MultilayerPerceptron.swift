package import Kernels
package import Platform

/// The nonlinearity between layers, with its name on the command line.
public enum Activation: String, CaseIterable, Codable, Sendable {
    /// The rectifier, max(0, z).
    case relu
    /// The hyperbolic tangent, with values from -1 to 1.
    case tanh
    /// x (1 + tanh(sqrt(2/pi) (x + 0.044715 x^3))) / 2, the tanh approximation.
    case gelu
}

/// The loss after the last layer, with its name on the command line.
package enum OutputLoss: String, CaseIterable, Codable, Sendable {
    /// log(sum_k exp(z_k)) - z_label over K classes.
    case softmax
    /// The sum of (z_k - y_k)^2 / 2 over the outputs.
    case squared
    /// log(1 + exp(-y z)) for the single score z of a linear model. y is -1 for class 0, and 1 for class 1.
    case logistic
}

/// A multi-layer perceptron; without hidden layers, logistic or softmax regression, or linear least squares.
///
/// f(x) = (1/M) sum_m F(z(x; row m), label m) + (l2 / 2) norm(weights)^2, where z_0 = row and z_(k+1) = W_k
/// a(z_k) + b_k. The activation a applies only to hidden layers, and biases are not penalised. The flat parameter
/// vector has W_k (outputs x inputs, row-major) and b_k for each layer in order.
package struct MultilayerPerceptron: DenseObjective, Codable, Equatable {
    package let inputs: Int
    /// The widths of the hidden layers, starting after the input.
    package let hidden: [Int]
    /// The number of scores of a row: one for each class of a softmax, and one for the logistic loss.
    package let outputs: Int
    package let activation: Activation
    package let loss: OutputLoss
    /// The strength of the L2 penalty, at least 0.
    package var l2: Double
    package let parameterCount: Int

    /// The upper limit for the width of a layer, and for the rows that pass through the layers together. The product of
    /// two such numbers cannot overflow.
    static let maximumExtent = Int(Int32.max)

    package var predictionsPerRow: Int { outputs }

    /// The number of classes; 0 for a regression.
    package var classCount: Int {
        switch loss {
        case .softmax: outputs
        case .logistic: 2
        case .squared: 0
        }
    }

    /// Throws if a width is below 1 or above 2^31 - 1, if a softmax has fewer than 2 classes, or if there are too many
    /// parameters to count.
    package init(
        inputs: Int, hidden: [Int] = [], outputs: Int, activation: Activation = .relu, loss: OutputLoss, l2: Double = 0
    ) throws(InputError) {
        let widths = [inputs] + hidden + [outputs]
        for width in widths where width < 1 || width > Self.maximumExtent {
            throw InputError(
                at: "the model", found: "a layer of width \(width)", expected: "1 to \(Self.maximumExtent)")
        }
        if loss == .softmax && outputs < 2 {
            throw InputError(at: "the model", found: "a softmax over \(outputs) class", expected: "at least 2 classes")
        }
        if loss == .logistic && (outputs > 1 || !hidden.isEmpty) {
            throw InputError(
                at: "the model", found: "the logistic loss for several scores or layers", expected: "softmax")
        }
        if !(l2 >= 0 && l2.isFinite) {
            throw InputError(at: "the model", found: "the penalty \(l2)", expected: "a finite penalty of at least 0")
        }
        var count = 0
        for (from, to) in zip(widths, widths.dropFirst()) {
            let (weightsAndBiases, overflow) = to.multipliedReportingOverflow(by: from + 1)
            let (sum, overflowOfSum) = count.addingReportingOverflow(weightsAndBiases)
            // The size in bytes must not overflow either.
            if overflow || overflowOfSum || sum > Int.max / 8 {
                throw InputError(
                    at: "the model", found: "widths \(widths.map { "\($0)" }.joined(separator: "-"))",
                    expected: "a model that fits into memory")
            }
            count = sum
        }
        self.inputs = inputs
        self.hidden = hidden
        self.outputs = outputs
        self.activation = activation
        self.loss = loss
        self.l2 = l2
        parameterCount = count
    }

    /// The loss, with the widths and the activation if there are hidden layers, as in `softmax 784-256-10 relu`.
    package var name: String {
        let widths = ([inputs] + hidden + [outputs]).map { "\($0)" }.joined(separator: "-")
        return loss.rawValue + (hidden.isEmpty ? "" : " \(widths) \(activation.rawValue)")
    }

    /// The position of one layer in the flat parameter vector.
    package struct Layer {
        package let inputs: Int
        package let outputs: Int
        /// Where W begins; it has outputs x inputs elements.
        package let weights: Int
        /// Where b begins.
        package var biases: Int { weights + inputs * outputs }
    }

    /// The layers, starting after the input.
    package var layers: [Layer] {
        let widths = [inputs] + hidden + [outputs]
        var start = 0
        return zip(widths, widths.dropFirst()).map { from, to in
            defer { start += (from + 1) * to }
            return Layer(inputs: from, outputs: to, weights: start)
        }
    }

    /// The layers as the kernels need them. With `hasTable`, the layout leaves out the weights of the first layer,
    /// which a `SparseNetwork` keeps in its table.
    package func layout(hasTable: Bool = false) -> DenseLayers.Layout {
        let kernelActivation: DenseLayers.Activation =
            switch activation {
            case .relu: .relu
            case .tanh: .tanh
            case .gelu: .gelu
            }
        let kernelLoss: DenseLayers.Loss =
            switch loss {
            case .softmax: .softmax
            case .logistic: .logistic
            case .squared: .squared
            }
        return DenseLayers.Layout(
            widths: [hasTable ? 0 : inputs] + hidden + [outputs], activation: kernelActivation,
            loss: kernelLoss)
    }

    /// Returns zeros if there are no hidden layers, because the objective is then convex. Otherwise biases are 0 and
    /// weights are uniform in +-limit.
    ///
    /// The limit is He's sqrt(6 / inputs) before a ReLU or GELU, and Glorot's sqrt(6 / (inputs + outputs)) before a
    /// tanh and in the last layer.
    package func initialParameters(seed: UInt64) -> [Float] {
        var parameters = [Float](repeating: 0, count: parameterCount)
        guard !hidden.isEmpty else { return parameters }
        for (k, layer) in layers.enumerated() {
            var weights = initialWeights(ofLayer: k, seed: seed)
            for j in layer.weights..<layer.biases { parameters[j] = weights.next() }
        }
        return parameters
    }

    /// Draws the initial weights of a layer, uniform in +-`limit`, in the order in which W stores them.
    struct InitialWeights {
        let limit: Float
        var stream: RandomStream

        @inline(__always) mutating func next() -> Float { limit * (2 * stream.nextUnitFloat() - 1) }
    }

    func initialWeights(ofLayer k: Int, seed: UInt64) -> InitialWeights {
        let layer = layers[k]
        let isGlorot = k == hidden.count || activation == .tanh
        return InitialWeights(
            limit: (6 / Float(layer.inputs + (isGlorot ? layer.outputs : 0))).squareRoot(),
            stream: RandomStream(seed: seed, for: .modelStart, rank: UInt32(truncatingIfNeeded: k)))
    }

    /// Throws unless the rows have the model's width and valid labels. Errors call the data `name`.
    package func check(_ rows: LabelledRows, name: String) throws(InputError) {
        guard unsafe rows.width == inputs else {
            throw unsafe InputError(at: name, found: "\(rows.width) features", expected: "\(inputs), as the model has")
        }
        let labelsPerRow = loss == .squared ? outputs : 1
        let classLimit = Float(classCount)
        guard let labels = unsafe rows.labels, unsafe rows.labelsPerRow == labelsPerRow else {
            throw unsafe InputError(
                at: name, found: rows.labels == nil ? "no labels" : "\(rows.labelsPerRow) labels a row",
                expected: "\(labelsPerRow) for each row")
        }
        let firstInvalidOfBlocks = Blocks.map(of: unsafe rows.rowCount * labelsPerRow) { block in
            block.first { i in
                let label = unsafe labels[i]
                return switch loss {
                case .softmax, .logistic: !(label >= 0 && label < classLimit && label == label.rounded())
                case .squared: !label.isFinite
                }
            }
        }
        if let i = firstInvalidOfBlocks.compactMap(\.self).first {
            throw InputError(
                at: "\(name), row \(i / labelsPerRow + 1)", found: "the label \(unsafe labels[i])",
                expected: loss == .squared ? "a finite number" : "a class, 0 to \(classCount - 1)")
        }
    }

    package func penalty(at parameters: Span<Float>) -> Double {
        precondition(parameters.count == parameterCount, "\(parameters.count) parameters of \(parameterCount)")
        guard l2 > 0 else { return 0 }
        let sum = unsafe parameters.withUnsafeBufferPointer { x in
            layers.reduce(0.0) { sum, layer in
                unsafe sum + sumOfSquares(x.baseAddress! + layer.weights, count: layer.inputs * layer.outputs)
            }
        }
        return l2 / 2 * sum
    }

    package func makeWorkspace(maximumRows: Int) throws(InputError) -> any DenseWorkspace {
        try PerceptronWorkspace(self, maximumRows: maximumRows)
    }
}
