// Estimates the curvature of a neural network with the squared loss. The coordinator's thread uses this code.

internal import Losses
internal import Platform

/// The curvature of a neural network f with the squared loss, near its initial model.
///
/// Along its own gradient, the loss of row i has the curvature c_i = norm(f'(x_i))^2. Unlike with softmax, the gradient
/// is unbounded, so a step that overshoots makes the next one larger. The initial weights preserve the mean square of
/// the inputs in each layer. So with d inputs and H hidden units in total, c_i is about norm(x_i)^2 (1 + H / d).
struct NetworkCurvature {
    /// The curvature of the mean loss over all rows.
    let ofAllRows: Double
    /// sum(c_i^2) / sum(c_i). Single-row steps are stable on average if the step size is below 2 divided by this value.
    private let ofSingleRows: Double
    /// The largest c_i.
    private let ofLongestRow: Double

    init(_ network: MultilayerPerceptron, _ rows: LinearRows) throws(InputError) {
        let hiddenUnits = Double(network.hidden.reduce(0, +))
        let largestSquaredOutput: Double = network.activation == .tanh ? 1 : .infinity
        var hiddenNormsSquared = 0.0
        var sum = 0.0
        var squares = 0.0
        var largest = 0.0
        try rows.forEachRow { _, row in
            let inputNormSquared = row.normSquared
            let hiddenNormSquared = hiddenUnits * min(inputNormSquared / Double(rows.columns), largestSquaredOutput)
            let curvature = inputNormSquared + hiddenNormSquared
            hiddenNormsSquared += hiddenNormSquared
            sum += curvature
            squares += curvature * curvature
            largest = max(largest, curvature)
        }
        // The outputs of ReLUs are positive, so about 1 / pi of their squared norm lies in one direction that all rows
        // share.
        ofAllRows = try RowSample(rows).largestEigenvalue + hiddenNormsSquared / Double(rows.count) / .pi + network.l2
        ofSingleRows = squares / sum
        ofLongestRow = largest
    }

    /// The effective curvature for minibatches of `batchSize` rows, for a model that trains on only `rowsOfModel` rows.
    /// The row with the largest norm is assumed to be among these rows.
    func ofSteps(batchSize: Int, rowsOfModel: Int) -> Double {
        ofAllRows + ofSingleRows / Double(batchSize) + ofLongestRow / Double(max(1, rowsOfModel))
    }
}
