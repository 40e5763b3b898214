// Defines the problem of fitting a neural network to sparse rows. All workers share one instance.

package import DataRows
internal import Glibc
internal import Kernels
package import Losses
internal import Measurement
package import Platform
internal import SwitchModel

/// A neural network on sparse rows. The first layer's weights are a table with an entry for each feature, of which a
/// row uses only a few. All other parameters form the small dense part, which every row uses.
///
/// So the two need different step sizes. All gradients for steps have their dense part multiplied by `denseShare`.
/// Evaluations use the true gradient.
package final class SparseNetworkProblem: MinibatchProblem {
    package let network: SparseNetwork
    let train: SparseDataset
    let test: SparseDataset?
    let denseShare: Float
    let penalty: SparsePenalty?
    private let sampledCurvature = Locked<Double?>(nil)

    /// Labels are targets, indices of classes, or -1 and +1 for two classes.
    package convenience init(_ network: SparseNetwork, train: SparseDataset, test: SparseDataset? = nil)
        throws(InputError)
    {
        let penalty = network.perceptron.l2 > 0 ? try SparsePenalty(train) : nil
        self.init(network, train, test, penalty, denseShare: 1)
    }

    private init(
        _ network: SparseNetwork, _ train: SparseDataset, _ test: SparseDataset?, _ penalty: SparsePenalty?,
        denseShare: Float
    ) {
        precondition(network.features == train.featureCount, "\(train.featureCount) features for \(network.features)")
        self.network = network
        self.train = train
        self.test = test
        self.penalty = penalty
        self.denseShare = denseShare
    }

    private var perceptron: MultilayerPerceptron { network.perceptron }
    private var isSoftmax: Bool { perceptron.loss == .softmax }
    var l2: Double { network.perceptron.l2 }
    var nonzerosPerRow: Double { Double(train.nonzeroCount) / Double(max(1, rowCount)) }

    package var parameterCount: Int { network.parameterCount }
    package var parameterShapes: [[Int]] {
        let laterLayers = perceptron.layers.dropFirst().flatMap { [[$0.outputs, $0.inputs], [$0.outputs]] }
        let padding = network.padding > 0 ? [[network.padding]] : []
        return [[network.features, network.width], [network.width]] + laterLayers + padding
    }
    package var rowCount: Int { train.rowCount }
    package var dataChecksum: UInt64 { train.checksum }
    package var hasSparseGradients: Bool { l2 == 0 }
    package var hasHessian: Bool { perceptron.activation != .relu }
    package func initialParameters(seed: UInt64) -> [Float] { network.initialParameters(seed: seed) }

    // MARK: Step sizes

    /// The dense share that suits most data, a power of two. The curvature along the table grows with the squared norm of
    /// the rows, and that along the dense part does not.
    package var defaultDenseShare: Double {
        let share = min(1, max(1 / 256, train.meanRowNormSquared / 32))
        return exp2(log2(share).rounded())
    }

    /// The squared loss has unbounded gradients, and up to four times the curvature of a softmax.
    private var steepness: Double { isSoftmax ? 1 : 4 }

    /// For short rows and a dense share of 1, this is about the step size of a network on dense rows.
    package var automaticStepSize: Double {
        let tableCurvature = train.meanRowNormSquared / 2
        let denseCurvature = 10 * Double(denseShare)
        return 1 / (steepness * (tableCurvature + denseCurvature) + l2)
    }

    /// A linear model's 1 / (4 (mean norm(x)^2 + l2)), with `steepness` and a term for the dense part.
    package var automaticRowStepSize: Double {
        1 / (steepness * (4 * train.meanRowNormSquared + 64 * Double(denseShare)) + 4 * l2)
    }

    /// Treats the table as a linear model, because the initial weights after it have a norm of about 1 for each score.
    /// The biases and the last layer each add about as much as an intercept.
    func largestCurvature() throws(InputError) -> Double? {
        try sampledCurvature.once { () throws(InputError) in
            let sample = try RowSample(LinearRows(self, sparse: train, outputs: 1, loss: nil, hasIntercept: false))
            let lossCurvature = isSoftmax ? min(0.25, sample.largestClassShare) : 1
            return lossCurvature * (sample.largestEigenvalue + 3 * Double(denseShare)) + l2
        }
    }

    // MARK: Rows

    package func makeEvaluator(team: WorkerTeam) throws(InputError) -> any ProblemEvaluator {
        let onTrain = try SparseNetworkEvaluator(network, on: train, team: team)
        let onTest = try test.map { rows throws(InputError) in try SparseNetworkEvaluator(network, on: rows, team: team)
        }
        return DatasetEvaluator(
            train: { onTrain.evaluate($0, figures: $1) },
            test: onTest.map { test in { test.evaluate($0, figures: $1) } },
            gradient: { x, sum throws(InputError) in try onTrain.gradient(at: x, into: &sum) },
            layOutGradient: { () throws(InputError) in try onTrain.layOutGradient() },
            penalty: { [network] in network.penalty(at: $0) })
    }

    package func place(_ ranges: NodeRanges) { train.place(ranges) }

    package var shuffledBytes: Int? { train.byteCount }

    package func shuffled(seed: UInt64, team: WorkerTeam) throws(InputError) -> any MinibatchProblem {
        with(train: try train.shuffled(seed: seed, team: team))
    }

    /// The same problem on rows with the same nonzeros.
    private func with(train: SparseDataset, denseShare: Float? = nil) -> SparseNetworkProblem {
        SparseNetworkProblem(network, train, test, penalty, denseShare: denseShare ?? self.denseShare)
    }

    package func values(ofColumn column: String?) throws(InputError) -> [Float] { try train.values(ofColumn: column) }

    package var summary: ProblemSummary {
        ProblemSummary(
            objective: perceptron.name, l2: l2, intercept: true, train: train.recordSummary, test: test?.recordSummary)
    }

    package var capabilities: ProblemCapabilities {
        // The weights and biases of each layer.
        var layers = perceptron.layers.map { ($0.inputs + 1) * $0.outputs }
        layers[0] = network.tableCount + network.width
        layers[layers.count - 1] += network.padding
        // A label and its flipped label add up to `labelSum`. Targets, and the labels -1 and +1, change their sign.
        let labelsAreIndices = isSoftmax && train.classes == nil
        let labelSum = labelsAreIndices ? Float(perceptron.outputs - 1) : 0
        var capabilities = ProblemCapabilities(
            inPlace: self, sparseRows: self, listedRows: self, layers: LayerSizes(parameters: layers),
            flippingLabels: { [self] () throws(InputError) in with(train: try train.relabelled { labelSum - $0 }) },
            releaseRows: { [self] in train.release(rows: $0) },
            constantLoss: { [self] isOnTrain in
                train.constantLoss(isSoftmax ? nil : .squared, classes: perceptron.outputs, on: isOnTrain ? nil : test)
            })
        capabilities.withDenseShare = { [self] in with(train: train, denseShare: Float($0)) }
        // Two operations per weight for the prediction, two for its gradient, and in the dense part two to propagate.
        capabilities.operationsPerRow = 4 * Double(network.width) * nonzerosPerRow + 6 * Double(network.denseCount)
        return capabilities
    }
}

extension SparseNetworkProblem: SampledProblem {
    /// A neural network needs more rows than a linear model to show what its rare features gain.
    package var usualSampleRows: ClosedRange<Double> { 20_000...50_000 }

    package func sample(share: Double) throws(InputError) -> SparseNetworkProblem? {
        guard let (rows, held) = try train.sample(share: share) else { return nil }
        return try SparseNetworkProblem(network, train: rows, test: held)
    }

    package func compactSample(share: Double, isShuffled: Bool) throws(InputError) -> (
        problem: SparseNetworkProblem, neededGrowth: Double
    )? {
        guard let sample = try SparseSample(of: train, share: share, isShuffled: isShuffled) else { return nil }
        let compact = try SparseNetwork(perceptron, features: sample.train.featureCount)
        return (try SparseNetworkProblem(compact, train: sample.train, test: sample.held), sample.neededGrowth)
    }

    package var minorityShare: Double { isSoftmax ? train.minorityShare(classes: perceptron.outputs) : 1 }
}
