// Converts a logistic model on dense rows to and from the softmax that its file and its predictions have.

internal import Losses
internal import Platform

extension DenseModel {
    /// The model with a score for each class. A logistic model with the score z gets the scores -z / 2 and z / 2, which
    /// give the same probabilities, and loses its optimizer's state. Other models stay as they are.
    package var asSoftmax: DenseModel {
        guard network.loss == .logistic else { return self }
        let halves = parameters.map { $0 / 2 }
        let weights = Array(halves.dropLast())
        let bias = halves[network.inputs]
        var softmax = self
        // The widths are valid, because the logistic model has the same inputs.
        softmax.network = try! MultilayerPerceptron(
            inputs: network.inputs, outputs: 2, activation: network.activation, loss: .softmax, l2: network.l2)
        // Subtracting from 0 keeps a weight of 0 from becoming -0.
        softmax.parameters = weights.map { 0 - $0 } + weights + [0 - bias, bias]
        softmax.optimizerState = nil
        return softmax
    }

    /// The inverse of `asSoftmax`. Throws unless this is a linear softmax of two classes. `name` is for the message.
    func asLogistic(_ name: String) throws(InputError) -> DenseModel {
        guard network.loss == .softmax, network.outputs == 2, network.hidden.isEmpty else {
            throw InputError(at: name, found: "a damaged logistic model", expected: "one that train wrote")
        }
        let inputs = network.inputs
        let weights = (0..<inputs).map { parameters[inputs + $0] - parameters[$0] }
        let bias = parameters[2 * inputs + 1] - parameters[2 * inputs]
        var logistic = self
        logistic.network = try MultilayerPerceptron(
            inputs: inputs, outputs: 1, activation: network.activation, loss: .logistic)
        logistic.parameters = weights + [bias]
        return logistic
    }
}
