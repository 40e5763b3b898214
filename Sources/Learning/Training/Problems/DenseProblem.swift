// Defines the problem of fitting linear models and multi-layer perceptrons to dense rows. It also has the in-place step
// for models without hidden layers. All workers share the problem, and each has its own step.

public import DataRows
internal import Kernels
public import Losses
internal import Measurement
public import Platform
internal import Synchronization

/// A dense model on dense rows.
public final class DenseProblem: MinibatchProblem {
    public let network: MultilayerPerceptron
    let train: DenseDataset
    let test: DenseDataset?
    /// The inputs that vary only in the test rows, and that evaluations ignore there.
    let untested: [ConstantInput]
    let steepestRow = SteepestRow()
    /// Larger minibatches are split into matrix products of at most this many rows.
    private static let maximumBlockRows = 1_024

    /// Throws if the rows do not fit the model.
    public init(network: MultilayerPerceptron, train: DenseDataset, test: DenseDataset? = nil) throws(InputError) {
        for data in [train, test].compactMap(\.self) { try unsafe network.check(Self.rows(of: data), name: data.name) }
        self.network = network
        self.train = train
        self.test = test
        untested = []
    }

    init(_ other: DenseProblem, untested: [ConstantInput]) {
        network = other.network
        train = other.train
        test = other.test
        self.untested = untested
    }

    public var parameterCount: Int { network.parameterCount }
    public var parameterShapes: [[Int]] {
        zip([network.inputs] + network.hidden, network.hidden + [network.outputs]).flatMap { [[$1, $0], [$1]] }
    }
    public var rowCount: Int { train.rowCount }
    public var startsAtZero: Bool { network.hidden.isEmpty }
    public var hasHessian: Bool { network.hidden.isEmpty || network.activation != .relu }
    public var dataChecksum: UInt64 { train.checksum }

    /// Without hidden layers, this is 1 / (c mean norm((x, 1))^2 + l2), with c = 1/2 for softmax and 1 for squared
    /// loss. It is at most 1/L for the gradient over all rows. With hidden layers, it is 1 / (10 + l2).
    public var automaticStepSize: Double {
        guard network.hidden.isEmpty else { return 1 / (10 + network.l2) }
        return 1 / ((network.loss == .softmax ? 0.5 : 1) * (1 + train.meanRowNormSquared) + network.l2)
    }

    public func initialParameters(seed: UInt64) -> [Float] { network.initialParameters(seed: seed) }

    public func makeGradients(batchSize: Int) throws(InputError) -> any MinibatchGradients {
        DenseGradients(
            data: train, workspace: try network.makeWorkspace(maximumRows: min(batchSize, Self.maximumBlockRows)))
    }

    public func makeEvaluator(team: WorkerTeam) throws(InputError) -> any ProblemEvaluator {
        func evaluator(_ data: DenseDataset) throws(InputError) -> DenseEvaluator {
            try unsafe DenseEvaluator(objective: network, rows: Self.rows(of: data), name: data.name, team: team)
        }
        if !untested.isEmpty { try MemoryCount.add(4, times: parameterCount) }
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

    public func place(_ ranges: NodeRanges) { train.place(ranges) }

    /// Returns the values of the named column, or the labels if `column` is nil. A text column gives the index of each
    /// row's category.
    public func values(ofColumn column: String?) throws(InputError) -> [Float] {
        guard let column else { return (0..<rowCount).map { train.label(ofRow: $0) } }
        if let place = train.columns.firstIndex(where: { $0.name == column }) {
            return (0..<rowCount).map { train.value($0, place) }
        }
        let categories = train.columns.indices.filter { place in
            if case .indicator(column, _) = train.columns[place].kind { true } else { false }
        }
        guard !categories.isEmpty else {
            let names = train.columns.count > 40 ? ["1 of \(train.columns.count)"] : train.columns.map(\.name)
            throw InputError(at: "\(Setting.partition)", unknown: column, expected: names, as: "a column: ")
        }
        // Find each row's category among the indicator columns. Only the indicator of the row's own category is above
        // 0, regardless of scaling.
        return (0..<rowCount).map { row in
            Float(categories.firstIndex { train.value(row, $0) > 0 } ?? categories.count)
        }
    }

    public var summary: ProblemSummary {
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
    var outputCount: Int { network.outputs + (areUnpacked ? network.inputs : 0) }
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
        let hidden = Double(network.hidden.reduce(0, +)) * sample.meanNormSquared / Double(network.inputs + 1)
        let estimate = min(0.5, sample.largestClassShare) * (sample.largestEigenvalue + hidden / .pi) + network.l2
        return min(estimate, 1 / automaticStepSize)
    }

    private var areUnpacked: Bool {
        if unsafe train.packedRows != nil { return true }
        if case .bytes = unsafe train.rows.values { return true }
        return false
    }

    func mergePeriod(replicas: Int, rows: Int) throws(InputError) -> MergePeriod {
        try MergePeriod(
            train, outputs: network.outputs,
            curvature: network.loss == .softmax ? meanClassCurvature(classes: network.outputs) : 1,
            l2: Float(network.l2), largestEigenvalue: RowSample(capabilities.linearRows!).largestEigenvalue,
            replicas: replicas, rows: rows)
    }

    func makeSteps(spreadsPenalty: Bool) -> StepMaker {
        { worker, parameters in
            unsafe .dense(
                DenseStep(
                    data: self.train, network: self.network, l2: spreadsPenalty ? self.network.l2 : 0,
                    model: parameters.pointer, worker: worker))
        }
    }
}

/// The step of a model without hidden layers. The parameters are W, with a row of weights for each output, and then the
/// biases b.
@safe struct DenseStep: SharedRowStep {
    /// Nil if the rows are packed.
    private let rows: DenseRows?
    private let packed: PackedRows?
    private let labels: UnsafePointer<Float>
    private let model: ParameterPointer
    private let isShared: Bool
    private let inputs: Int
    private let outputs: Int
    private let isSoftmax: Bool
    private let worker: SharedWorker
    /// The L2 coefficient that each single-row step applies; 0 if steps leave the penalty out.
    private let ownL2: Double
    let l2: Float
    let outputCount: Int

    /// The step is only valid while `data` is alive.
    init(data: DenseDataset, network: MultilayerPerceptron, l2: Double, model: ParameterPointer, worker: SharedWorker) {
        unsafe packed = unsafe data.packedRows
        unsafe rows = unsafe data.packedRows == nil ? data.rows : nil
        unsafe labels = unsafe data.labelPointer
        unsafe self.model = unsafe model
        self.worker = worker
        isShared = !worker.isAlone
        inputs = network.inputs
        outputs = network.outputs
        isSoftmax = network.loss == .softmax
        ownL2 = l2
        self.l2 = Float(network.l2)
        outputCount = worker.outputs
    }

    private var biases: ParameterPointer { unsafe model + outputs &* inputs }

    /// The row's values as floats. For byte or packed data, `predict` has stored the floats after the outputs.
    private func features(_ row: Int, _ outputs: UnsafePointer<Float>) -> UnsafePointer<Float> {
        if case .floats(let values) = unsafe rows?.values { return unsafe values + row &* inputs }
        return unsafe outputs + self.outputs
    }

    func predict(_ row: Int, into outputs: UnsafeMutablePointer<Float>) {
        if let packed = unsafe packed {
            unsafe packed.expand(row, into: outputs + self.outputs)
        } else if case .bytes(let values, let divisor) = unsafe rows?.values {
            unsafe expand(values + row &* inputs, divisor: divisor, into: outputs + self.outputs, count: inputs)
        }
        for k in 0..<self.outputs { unsafe outputs[k] = biases[k].load(ordering: .relaxed) }
        unsafe addRowProducts(
            to: outputs, model, isShared: isShared, features(row, outputs), width: inputs, outputs: self.outputs)
    }

    func differentiate(_ row: Int, _ outputs: UnsafeMutablePointer<Float>) -> Bool {
        let label = unsafe labels[row]
        if isSoftmax { return unsafe softmaxDerivatives(outputs, label: Int(label), classes: self.outputs) }
        unsafe outputs[0] -= label
        return unsafe outputs[0].isFinite
    }

    func apply(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        if let share = worker.dueShrinkage(adding: Double(stepSize) * ownL2) { shrink(by: share) }
        unsafe add(derivatives, scale: -stepSize, features(row, derivatives))
    }

    /// Adds `scale` times the gradient that follows from `derivatives`, for a row with the values `x`.
    @inline(__always) private func add(_ derivatives: UnsafePointer<Float>, scale: Float, _ x: UnsafePointer<Float>) {
        unsafe addRowSteps(derivatives, scale: scale, to: model, isShared: isShared, x, width: inputs, outputs: outputs)
        for k in 0..<outputs { unsafe addProduct(scale, derivatives[k], to: biases + k) }
    }

    func applyAtomically(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        if let share = worker.dueShrinkage(adding: Double(stepSize) * ownL2) {
            for j in 0..<inputs &* outputs { unsafe changeAtomically(model + j) { $0.addingProduct(-share, $0) } }
        }
        let x = unsafe features(row, derivatives)
        for k in 0..<outputs {
            let scale = unsafe -stepSize * derivatives[k]
            for j in 0..<inputs { unsafe addProductAtomically(scale, x[j], to: model + (k &* inputs &+ j)) }
            unsafe addProductAtomically(-stepSize, derivatives[k], to: biases + k)
        }
    }

    func addCountedWrites(_ row: Int, ones: UnsafePointer<Float>) -> Int {
        unsafe add(ones, scale: countedWrite, ones)
        return outputs &* (inputs &+ 1)
    }

    func mark(_ row: Int, in marks: LineMarks) {
        var all: UInt32 = 0
        unsafe markClassLines(marks, &all, 1, classes: outputs &* (inputs &+ 1))
    }

    func shrink(by share: Float) { unsafe Kernels.shrink(model, by: share, count: inputs &* outputs) }

    func prefetchRowOffset(of row: Int) {}

    func prefetch(_ range: Range<Int>) {
        guard let rows = unsafe rows else { return }
        let (start, bytes): (UnsafeRawPointer, Int) =
            switch unsafe rows.values {
            case .floats(let values): unsafe (UnsafeRawPointer(values + range.lowerBound &* inputs), 4 &* inputs)
            case .bytes(let values, _): unsafe (UnsafeRawPointer(values + range.lowerBound &* inputs), inputs)
            }
        for line in stride(from: 0, to: min(bytes, 4_096), by: 64) { unsafe prefetchForReading(start + line) }
        unsafe prefetchForReading(rows.labels + range.lowerBound)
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
