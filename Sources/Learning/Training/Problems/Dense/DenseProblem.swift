// Defines the problem of fitting linear models and multi-layer perceptrons to dense rows. All workers share it.

package import DataRows
internal import Kernels
package import Losses
internal import Measurement
package import Platform

/// A dense model on dense rows.
package final class DenseProblem: MinibatchProblem {
    package let network: MultilayerPerceptron
    let train: DenseDataset
    let test: DenseDataset?
    /// The inputs that vary only in the test rows, and that evaluations ignore there.
    let inputsIgnoredInTest: [ConstantInput]
    let steepestRow = SteepestRow()
    let layout: DenseLayers.Layout
    /// Larger minibatches are split into matrix products of at most this many rows.
    static let maximumBlockRows = 256

    /// Throws if the rows do not fit the model.
    package init(network: MultilayerPerceptron, train: DenseDataset, test: DenseDataset? = nil) throws(InputError) {
        for data in [train, test].compactMap(\.self) { try unsafe network.check(Self.rows(of: data), name: data.name) }
        self.network = network
        self.train = train
        self.test = test
        inputsIgnoredInTest = []
        layout = network.layout()
    }

    init(_ other: DenseProblem, inputsIgnoredInTest: [ConstantInput]) {
        network = other.network
        train = other.train
        test = other.test
        self.inputsIgnoredInTest = inputsIgnoredInTest
        layout = other.layout
    }

    package var parameterCount: Int { network.parameterCount }
    package var parameterShapes: [[Int]] {
        let layers = zip([network.inputs] + network.hidden, network.hidden + [network.outputs])
        return layers.flatMap { inputs, outputs in [[outputs, inputs], [outputs]] }
    }
    package var rowCount: Int { train.rowCount }
    package var startsAtZero: Bool { network.hidden.isEmpty }
    package var hasHessian: Bool { network.hidden.isEmpty || network.activation != .relu }
    package var dataChecksum: UInt64 { train.checksum }

    /// Without hidden layers, this is 1 / (c mean norm((x, 1))^2 + l2), with c = `LinearRows.curvature`. It is at
    /// most 1/L for the gradient over all rows. With hidden layers, it is 1 / (10 + l2).
    package var automaticStepSize: Double {
        guard let linearRows else { return 1 / (10 + network.l2) }
        return 1 / (linearRows.curvature * (1 + train.meanRowNormSquared) + network.l2)
    }

    /// The loss as linear models name it; nil for softmax.
    var lossKind: LossKind? {
        switch network.loss {
        case .softmax: nil
        case .logistic: .logistic
        case .squared: .squared
        }
    }

    /// Nil if the model has hidden layers.
    var linearRows: LinearRows? {
        network.hidden.isEmpty ? LinearRows(self, dense: train, outputs: network.outputs, loss: lossKind) : nil
    }

    package func initialParameters(seed: UInt64) -> [Float] { network.initialParameters(seed: seed) }

    package func makeGradients(batchSize: Int) throws(InputError) -> any MinibatchGradients {
        DenseGradients(
            data: train, workspace: try network.makeWorkspace(maximumRows: min(batchSize, Self.maximumBlockRows)))
    }

    package func makeEvaluator(team: WorkerTeam) throws(InputError) -> any ProblemEvaluator {
        func evaluator(_ data: DenseDataset) throws(InputError) -> DenseEvaluator {
            try unsafe DenseEvaluator(objective: network, rows: Self.rows(of: data), name: data.name, team: team)
        }
        // Evaluating the test rows then needs a copy of the parameters, of 4 bytes each.
        if !inputsIgnoredInTest.isEmpty { try MemoryCount.add(4, times: parameterCount) }
        let onTrain = try evaluator(train)
        let onTest: DenseEvaluator? = if let test { try evaluator(test) } else { nil }
        return DatasetEvaluator(
            train: { onTrain.evaluate($0, figures: $1) },
            test: onTest.map { test in { self.evaluate($0, by: test, figures: $1) } },
            gradient: { x, sum throws(InputError) in try onTrain.gradient(at: x, into: &sum) },
            layOutGradient: { () throws(InputError) in try onTrain.layOutGradient() },
            // The evaluators read the problem's rows. Capturing `self` keeps those rows alive.
            penalty: { self.network.penalty(at: $0) })
    }

    package func place(_ ranges: NodeRanges) { train.place(ranges) }

    /// Returns the values of the named column, or the labels if `column` is nil. A text column gives the index of each
    /// row's category.
    package func values(ofColumn column: String?) throws(InputError) -> [Float] {
        guard let column else { return (0..<rowCount).map { train.label(ofRow: $0) } }
        if let index = train.columns.firstIndex(where: { $0.name == column }) {
            return (0..<rowCount).map { train.value($0, index) }
        }
        // A text column is stored as one indicator column for each of its categories.
        let categories = train.columns.indices.filter { index in
            if case .indicator(column, _) = train.columns[index].kind { true } else { false }
        }
        guard !categories.isEmpty else {
            let names = train.columns.count > 40 ? ["1 of \(train.columns.count)"] : train.columns.map(\.name)
            throw InputError(at: "\(Setting.partition)", unknown: column, expected: names, as: "a column: ")
        }
        // Only the indicator of the row's own category is above 0, regardless of scaling.
        return (0..<rowCount).map { row in
            Float(categories.firstIndex { train.value(row, $0) > 0 } ?? categories.count)
        }
    }

    package var summary: ProblemSummary {
        func size(_ data: DenseDataset) -> ProblemSummary.Rows {
            ProblemSummary.Rows(
                name: data.name, rows: data.rowCount, features: data.columnCount,
                nonzeros: data.rowCount * data.columnCount)
        }
        return ProblemSummary(
            objective: network.name, l2: network.l2, intercept: true, train: size(train), test: test.map(size))
    }

    static func rows(of data: DenseDataset) -> LabelledRows { unsafe LabelledRows(packed: data) }
}

extension DenseProblem: InPlaceProblem {
    /// Models with hidden layers are trained on minibatches, with matrix products.
    var canStepInPlace: Bool { network.hidden.isEmpty }
    var hasSparseSteps: Bool { false }
    /// The floats of scratch space per row: one per output, and one per feature if the data are stored as bytes or
    /// packed.
    var outputCount: Int { wholeLines(network.outputs) + (expandsRowsToFloats ? wholeLines(network.inputs) : 0) }
    /// The work per row, in parameters. Every row touches all parameters, but eight adjacent parameters count as one,
    /// because they are processed together.
    var parametersPerRow: Double { Double(parameterCount) / 8 }

    /// 1 / (4 (mean norm((x, 1))^2 + l2)). As on sparse rows, this is a quarter of the step size that would fit an
    /// average row exactly.
    var automaticInPlaceStepSize: Double { 1 / (4 * (1 + train.meanRowNormSquared + network.l2)) }

    /// Estimates the largest curvature. A neural network with softmax is treated as a linear model on its inputs and
    /// hidden outputs: see `NetworkCurvature`.
    func largestCurvature() throws(InputError) -> Double? {
        if let rows = capabilities.linearRows { return try rows.largestCurvature() }
        guard network.loss == .softmax else { return nil }
        let sample = try RowSample(LinearRows(self, dense: train, outputs: network.outputs, loss: nil))
        // Each hidden unit is assumed to have the mean square of an input.
        let hiddenUnits = Double(network.hidden.reduce(0, +))
        let hiddenNormSquared = hiddenUnits * sample.meanNormSquared / Double(network.inputs + 1)
        // The curvature of softmax along its scores is at most 1/2, and at most the largest probability of a class.
        let lossCurvature = min(0.5, sample.largestClassShare)
        let estimate = lossCurvature * (sample.largestEigenvalue + hiddenNormSquared / .pi) + network.l2
        return min(estimate, 1 / automaticStepSize)
    }

    private var expandsRowsToFloats: Bool {
        if unsafe train.packedRows != nil { return true }
        if case .bytes = unsafe train.rows.values { return true }
        return false
    }

    func mergePeriod(replicas: Int, rows: Int) throws(InputError) -> MergePeriod {
        try MergePeriod(
            train, outputs: network.outputs,
            curvature: network.loss == .squared ? 1 : meanClassCurvature(classes: network.classCount),
            l2: Float(network.l2), largestEigenvalue: RowSample(capabilities.linearRows!).largestEigenvalue,
            replicas: replicas, rows: rows)
    }

    func makeSteps(spreadsPenalty: Bool) -> StepMaker {
        { worker, parameters in
            unsafe .dense(
                DenseStep(self, l2: spreadsPenalty ? self.network.l2 : 0, model: parameters.pointer, worker: worker))
        }
    }
}

@safe private final class DenseGradients: MinibatchGradients {
    /// Keeps the memory of `rows` alive. Gradients use `rows` directly, because all workers would contend for the
    /// reference count of `data`.
    private let data: DenseDataset
    private let rows: LabelledRows
    private let workspace: any DenseWorkspace

    init(data: DenseDataset, workspace: any DenseWorkspace) {
        self.data = data
        unsafe rows = DenseProblem.rows(of: data)
        self.workspace = workspace
    }

    func gradient(at parameters: Span<Float>, chosen: Span<Int>, into gradient: inout MutableSpan<Float>) -> Bool {
        unsafe workspace.gradient(at: parameters, of: rows, chosen: chosen, into: &gradient).isFinite
    }
}
