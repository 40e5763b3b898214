// Estimates the curvature of a network with the squared loss. The coordinator's thread uses it.

internal import Objectives
internal import Platform

/// The curvature of a network f with the squared loss, near its first model.
///
/// Along its own gradient, the loss of row i has the curvature c_i = norm(f'(x_i))^2. The gradient has no bound, unlike that
/// of softmax, so a step that overshoots makes the next one larger. The first weights keep the mean square of the inputs
/// in each layer. With d inputs and H hidden units in all, c_i is thus about norm(x_i)^2 (1 + H / d).
struct NetworkCurvature {
    /// Of the mean loss over all rows.
    let ofAllRows: Double
    /// The sum of c_i^2 divided by that of c_i. Steps along single rows are stable on average below twice its inverse.
    private let ofSingleRows: Double
    /// The largest c_i.
    private let ofLongestRow: Double

    init(_ network: MultilayerPerceptron, _ rows: LinearRows) throws(InputError) {
        let units = Double(network.hidden.reduce(0, +))
        var outputs = 0.0
        var sum = 0.0
        var squares = 0.0
        var largest = 0.0
        try rows.forEachRow { _, row in
            let length = row.normSquared
            // The squared norm of all hidden outputs. That of a tanh unit is at most 1.
            let hidden = units * min(length / Double(rows.columns), network.activation == .tanh ? 1 : .infinity)
            outputs += hidden
            sum += length + hidden
            squares += (length + hidden) * (length + hidden)
            largest = max(largest, length + hidden)
        }
        // The outputs of ReLUs are positive, so about 1 / pi of their square lies in one direction that all rows share.
        ofAllRows = try RowSample(rows).largestEigenvalue + outputs / Double(rows.count) / .pi + network.l2
        (ofSingleRows, ofLongestRow) = (squares / sum, largest)
    }

    /// The curvature that steps along `batchSize` rows meet, if a model trains on only `rowsOfModel` rows. The longest row
    /// may be one of them.
    func ofSteps(batchSize: Int, rowsOfModel: Int) -> Double {
        ofAllRows + ofSingleRows / Double(batchSize) + ofLongestRow / Double(max(1, rowsOfModel))
    }
}
