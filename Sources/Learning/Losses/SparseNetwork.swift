package import Kernels
package import Platform

/// A perceptron with hidden layers, whose parameters are laid out for sparse rows.
///
/// The first layer is a table with H adjacent weights for each feature, so that a row reads only those of its nonzeros.
/// H is the number of units in the first hidden layer. All other parameters follow, and are called the dense part. It
/// is padded to a multiple of H, so that it can count as further features that every row has.
@safe package final class SparseNetwork: @unchecked Sendable {
    // Sendable: nothing changes after `init`.

    /// The features per task in a parallel pass over the table.
    private static let blockFeatures = 4_096

    package let perceptron: MultilayerPerceptron
    /// The features that the table has. They are the inputs of `perceptron`, except for a sample of the rows.
    package let features: Int
    /// The layers of the dense part; valid while this object is alive.
    package let densePart: DenseLayers
    /// Owns the memory of `densePart`.
    private let layout: DenseLayers.Layout
    /// The features of the training rows, if they are known. Others start with weights of 0, because no step would
    /// correct random ones. So they have no effect on test rows or later predictions, as in a linear model.
    private let seen: SeenFeatures?

    /// With fewer `features` than inputs, the table is smaller, but its initial weights have the same range.
    package init(_ perceptron: MultilayerPerceptron, features: Int? = nil, seen: SeenFeatures? = nil) throws(InputError)
    {
        precondition(!perceptron.hidden.isEmpty, "a network on sparse rows needs a hidden layer")
        self.perceptron = perceptron
        self.seen = seen
        self.features = features ?? perceptron.inputs
        layout = perceptron.layout(hasTable: true)
        unsafe densePart = layout.layers
        width = perceptron.hidden[0]
        denseCount = (unsafe densePart.parameterCount + width - 1) / width * width
    }

    /// H, the number of weights of a feature.
    package let width: Int
    /// The number of parameters in the table.
    package var tableCount: Int { features * width }
    /// The number of parameters after the table, with the padding.
    package let denseCount: Int
    package var padding: Int { unsafe denseCount - densePart.parameterCount }
    package var parameterCount: Int { tableCount + denseCount }

    /// The initial parameters of `perceptron`, in this layout.
    package func initialParameters(seed: UInt64) -> [Float] {
        let firstLayer = perceptron.initialWeights(ofLayer: 0, seed: seed)
        var parameters = unsafe table(followedBy: Array(repeating: 0, count: denseCount)) { unit, block, column in
            // `perceptron` draws its weights unit after unit, so skip the draws before this block.
            var weights = firstLayer
            weights.stream = firstLayer.stream.skipping(words: unit * features + block.lowerBound)
            for feature in block { unsafe column[feature &* width] = weights.next() }
            guard let seen else { return }
            for feature in block where !seen.contains(feature) { unsafe column[feature &* width] = 0 }
        }
        // A smaller table moves the later layers forward.
        let omittedWeights = (perceptron.inputs - features) * width
        for (k, layer) in perceptron.layers.enumerated().dropFirst() {
            var weights = perceptron.initialWeights(ofLayer: k, seed: seed)
            for j in layer.weights..<layer.biases { parameters[j - omittedWeights] = weights.next() }
        }
        return parameters
    }

    /// Converts the parameters of `perceptron` to this layout.
    package func parameters(fromDense dense: [Float]) -> [Float] {
        unsafe table(followedBy: dense[tableCount...] + Array(repeating: 0, count: padding)) { unit, block, column in
            for feature in block { unsafe column[feature &* width] = dense[unit &* features &+ feature] }
        }
    }

    /// Converts parameters in this layout to those of `perceptron`.
    package func denseParameters(from parameters: [Float]) -> [Float] {
        let (features, width, tableCount) = (features, width, tableCount)
        return unsafe [Float](uninitialised: perceptron.parameterCount) { buffer, initialised in
            let dense = unsafe buffer
            Blocks.forEach(of: features, length: Self.blockFeatures) { block in
                for unit in 0..<width {
                    for feature in block {
                        unsafe dense[unit &* features &+ feature] = parameters[feature &* width &+ unit]
                    }
                }
            }
            for j in tableCount..<dense.count { unsafe dense[j] = parameters[j] }
            initialised = dense.count
        }
    }

    /// Returns a table, followed by `rest`. `fill` runs on all cores, and writes one unit's weights for some features:
    /// that of feature j goes to `column[j * H]`.
    private func table(
        followedBy rest: [Float],
        _ fill: (_ unit: Int, _ features: Range<Int>, _ column: UnsafeMutablePointer<Float>) -> Void
    ) -> [Float] {
        unsafe [Float](uninitialised: parameterCount) { buffer, initialised in
            let parameters = buffer.baseAddress!
            Blocks.forEach(of: features, length: Self.blockFeatures) { block in
                for unit in 0..<width { unsafe fill(unit, block, parameters + unit) }
            }
            unsafe (parameters + tableCount).initialize(from: rest, count: rest.count)
            initialised = parameterCount
        }
    }

    /// The penalty, (l2 / 2) norm(weights)^2.
    package func penalty(at parameters: Span<Float>) -> Double {
        guard perceptron.l2 > 0 else { return 0 }
        return unsafe parameters.withUnsafeBufferPointer { x in
            var sum = Blocks.sum(of: tableCount, length: SharedParameters.blockLength) {
                unsafe sumOfSquares(x.baseAddress! + $0.lowerBound, count: $0.count)
            }
            unsafe densePart.forEachWeightRange {
                unsafe sum += sumOfSquares(x.baseAddress! + tableCount + $0.lowerBound, count: $0.count)
            }
            return perceptron.l2 / 2 * sum
        }
    }
}
