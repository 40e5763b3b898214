// Removes the effect of inputs that never varied in training. The coordinator uses it when it saves a model.

internal import DataRows
internal import Losses

extension DenseProblem {
    /// Returns `parameters` with weights of 0 for each of the `candidates` that is constant in the training rows. The
    /// biases take over what these inputs added, so no prediction for those rows changes.
    ///
    /// No row has determined such weights. In a network they keep their random start, and would act on later values.
    package func withoutConstantInputs(_ parameters: [Float], among candidates: some Sequence<Int>) -> [Float] {
        func load(_ index: Int, into row: inout [Float]) {
            unsafe row.withUnsafeMutableBufferPointer { unsafe train.copyRow(index, into: $0.baseAddress!) }
        }
        guard network.inputs > 0, rowCount > 0 else { return parameters }
        var first = [Float](repeating: 0, count: network.inputs)
        var row = first
        load(0, into: &first)
        var constant = Array(candidates)
        for index in 1..<rowCount where !constant.isEmpty {
            load(index, into: &row)
            constant.removeAll { row[$0] != first[$0] }
        }
        let layer = network.layers[0]
        var changed = parameters
        for input in constant {
            for output in 0..<layer.outputs {
                let weight = output * layer.inputs + input
                changed[layer.biases + output] += changed[weight] * first[input]
                changed[weight] = 0
            }
        }
        return changed
    }
}
