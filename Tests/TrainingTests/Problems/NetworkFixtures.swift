import Datasets
import Objectives

@testable import Training

/// A network on some skewed rows of `features` features, with a softmax over `classes`, or the squared loss for 1.
func sparseNetwork(
    rows: Int = 48, features: Int = 60, classes: Int = 3, hidden: [Int] = [16], activation: Activation = .tanh,
    l2: Double = 0
) throws -> SparseNetworkProblem {
    let data = try skewedRows(rows, features: features, classes: max(2, classes))
    let perceptron = try MultilayerPerceptron(
        inputs: features, hidden: hidden, outputs: classes, activation: activation,
        loss: classes == 1 ? .squared : .softmax, l2: l2)
    return try SparseNetworkProblem(SparseNetwork(perceptron), train: data)
}

extension SparseNetworkProblem {
    /// The same network on a dense copy of the rows.
    func onDenseRows() throws -> DenseProblem {
        let perceptron = network.perceptron
        let rows = perceptron.outputs == 2 ? try train.relabelled { max($0, 0) } : train
        return try DenseProblem(network: perceptron, train: rows.asDense(columns: nil, hasLabels: true))
    }
}
