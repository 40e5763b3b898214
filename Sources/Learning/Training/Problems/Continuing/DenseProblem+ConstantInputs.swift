// Removes the effect of inputs that never varied in training. The coordinator uses it when it tests or saves a model.

internal import DataRows
internal import Losses
internal import Platform

extension DenseProblem {
    /// An input that has this value in all training rows.
    typealias ConstantInput = (input: Int, value: Float)

    /// Returns `parameters` with weights of 0 for each of the `candidates` that is constant in the training rows. The
    /// biases take over what these inputs added, so no prediction for those rows changes.
    ///
    /// No row has determined such weights. In a network they keep their random start, and would act on later values.
    package func withoutConstantInputs(_ parameters: [Float], among candidates: some Sequence<Int>) -> [Float] {
        removing(constantInputs(among: candidates), from: parameters)
    }

    /// The same problem, whose test rows get the predictions of the model `withoutConstantInputs`.
    package func testingWithoutConstantInputs(among candidates: some Sequence<Int>) -> DenseProblem {
        guard let test else { return self }
        let constant = constantInputs(among: candidates)
        let alsoConstantInTest = Set(Self.stillConstant(constant, in: test).map(\.input))
        return DenseProblem(self, inputsIgnoredInTest: constant.filter { !alsoConstantInTest.contains($0.input) })
    }

    /// Evaluates the test rows, without the effect of `inputsIgnoredInTest`.
    func evaluate(_ x: Span<Float>, by evaluator: DenseEvaluator, figures: EvaluationFigures) -> Evaluation {
        if inputsIgnoredInTest.isEmpty { return evaluator.evaluate(x, figures: figures) }
        let adjusted = removing(inputsIgnoredInTest, from: unsafe x.withUnsafeBufferPointer { unsafe Array($0) })
        return evaluator.evaluate(adjusted.span, figures: figures)
    }

    private func constantInputs(among candidates: some Sequence<Int>) -> [ConstantInput] {
        guard network.inputs > 0, rowCount > 0 else { return [] }
        var firstRow = [Float](repeating: 0, count: network.inputs)
        Self.load(0, of: train, into: &firstRow)
        return Self.stillConstant(candidates.map { (input: $0, value: firstRow[$0]) }, in: train)
    }

    /// The `inputs` that have their value in all rows of `data`.
    private static func stillConstant(_ inputs: [ConstantInput], in data: DenseDataset) -> [ConstantInput] {
        let constantInBlocks = Blocks.map(of: data.rowCount, length: Blocks.shortLength) { block -> Set<Int> in
            var constant = inputs
            var row = [Float](repeating: 0, count: data.columnCount)
            for index in block where !constant.isEmpty {
                load(index, of: data, into: &row)
                constant.removeAll { row[$0.input] != $0.value }
            }
            return Set(constant.map(\.input))
        }
        return inputs.filter { candidate in constantInBlocks.allSatisfy { $0.contains(candidate.input) } }
    }

    private static func load(_ index: Int, of data: DenseDataset, into row: inout [Float]) {
        unsafe row.withUnsafeMutableBufferPointer { unsafe data.copyRow(index, into: $0.baseAddress!) }
    }

    private func removing(_ inputs: [ConstantInput], from parameters: consuming [Float]) -> [Float] {
        let layer = network.layers[0]
        var changed = parameters
        for (input, value) in inputs {
            for output in 0..<layer.outputs {
                let weight = output * layer.inputs + input
                changed[layer.biases + output] += changed[weight] * value
                changed[weight] = 0
            }
        }
        return changed
    }
}
