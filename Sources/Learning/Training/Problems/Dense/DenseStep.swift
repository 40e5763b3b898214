// Takes the step on one dense row of a model without hidden layers. Each worker's thread has its own step.

internal import DataRows
internal import Kernels
internal import Losses
internal import Synchronization

/// The step of a model without hidden layers. The parameters are W, with a row of weights for each output, and then the
/// biases b.
@safe struct DenseStep: SharedRowStep {
    /// Nil if the rows are packed.
    private let rows: DenseRows?
    private let packed: PackedRows?
    private let labels: UnsafePointer<Float>
    private let model: ParameterPointer
    private let layer: DenseLayers
    private let inputCount: Int
    private let scoreCount: Int
    private let worker: SharedWorker
    /// The L2 coefficient that each single-row step applies; 0 if steps leave the penalty out.
    private let appliedL2: Double
    let l2: Float
    /// The floats of scratch space for one row: its scores, and then its values if they must be expanded to floats.
    let outputCount: Int

    /// The step is only valid while `problem` is alive.
    init(_ problem: DenseProblem, l2: Double, model: ParameterPointer, worker: SharedWorker) {
        let data = problem.train
        let network = problem.network
        unsafe packed = unsafe data.packedRows
        unsafe rows = unsafe data.packedRows == nil ? data.rows : nil
        unsafe labels = unsafe data.labelPointer
        unsafe self.model = unsafe model
        self.worker = worker
        unsafe layer = problem.layout.layers
        inputCount = network.inputs
        scoreCount = network.outputs
        appliedL2 = l2
        self.l2 = Float(network.l2)
        outputCount = worker.outputs
    }

    /// Where a row's expanded values begin in its scratch space: the cache line (16 floats) after the scores.
    private var expandedRowOffset: Int { (scoreCount &+ 15) & ~15 }

    /// The row's values as floats. For byte or packed data, `predict` has stored the floats after the outputs.
    private func features(_ row: Int, _ outputs: UnsafePointer<Float>) -> UnsafePointer<Float> {
        if case .floats(let values) = unsafe rows?.values { return unsafe values + row &* inputCount }
        return unsafe outputs + expandedRowOffset
    }

    @inline(__always) private func batch(_ outputs: UnsafePointer<Float>, _ x: UnsafePointer<Float>)
        -> DenseLayers.Batch
    {
        var batch = unsafe layer.batch(UnsafeMutablePointer(mutating: outputs))
        unsafe batch.inputs.first = UnsafeMutablePointer(mutating: x)
        return unsafe batch
    }

    func predict(_ row: Int, into outputs: UnsafeMutablePointer<Float>) {
        if let packed = unsafe packed {
            unsafe packed.expand(row, into: outputs + expandedRowOffset)
        } else if case .bytes(let values, let divisor) = unsafe rows?.values {
            unsafe expand(
                values + row &* inputCount, divisor: divisor, into: outputs + expandedRowOffset, count: inputCount)
        }
        unsafe layer.forward(batch(outputs, features(row, outputs)), model)
    }

    func differentiate(_ row: Int, _ outputs: UnsafeMutablePointer<Float>) -> Bool {
        unsafe layer.differentiate(outputs, label: labels[row])
    }

    func apply(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        if let share = worker.dueShrinkage(adding: Double(stepSize) * appliedL2) { shrink(by: share) }
        unsafe layer.addGradient(batch(derivatives, features(row, derivatives)), scale: -stepSize, to: model)
    }

    func applyAtomically(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        if let share = worker.dueShrinkage(adding: Double(stepSize) * appliedL2) {
            for j in 0..<inputCount &* scoreCount {
                unsafe changeAtomically(model + j) { $0.addingProduct(-share, $0) }
            }
        }
        unsafe layer.forEachGradient(of: batch(derivatives, features(row, derivatives))) {
            unsafe addProductAtomically(-stepSize, $1, to: model + $0)
        }
    }

    func addCountedWrites(_ row: Int, ones: UnsafePointer<Float>) -> Int {
        unsafe layer.addGradient(batch(ones, ones), scale: countedWrite, to: model)
        return scoreCount &* (inputCount &+ 1)
    }

    func mark(_ row: Int, in marks: LineMarks) {
        // A step changes all parameters, so mark them as the weights of a single feature.
        var feature: UInt32 = 0
        unsafe markClassLines(marks, &feature, 1, classes: scoreCount &* (inputCount &+ 1))
    }

    func shrink(by share: Float) { unsafe Kernels.shrink(model, by: share, count: inputCount &* scoreCount) }

    func prefetchHeader(of row: Int) {}

    func prefetch(_ range: Range<Int>) {
        guard let rows = unsafe rows else { return }
        let (start, rowBytes): (UnsafeRawPointer, Int) =
            switch unsafe rows.values {
            case .floats(let values):
                unsafe (UnsafeRawPointer(values + range.lowerBound &* inputCount), 4 &* inputCount)
            case .bytes(let values, _): unsafe (UnsafeRawPointer(values + range.lowerBound &* inputCount), inputCount)
            }
        for line in stride(from: 0, to: min(rowBytes, 4_096), by: 64) { unsafe prefetchForReading(start + line) }
        unsafe prefetchForReading(rows.labels + range.lowerBound)
    }
}
