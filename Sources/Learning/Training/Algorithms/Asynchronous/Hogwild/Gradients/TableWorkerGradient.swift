// Makes Hogwild's updates with an optimizer or clipping on single sparse rows. The worker's thread uses this code.

internal import Kernels
internal import Platform

/// The update of a model that is a table, with a row of weights for each feature, followed by dense parameters.
///
/// It reads the shared model like plain SGD, and writes it in the optimizer's own loop. It copies no parameters, and
/// stores no gradient of the table.
@safe final class TableWorkerGradient: UncopiedGradient {
    private let worker: SharedWorker
    private let step: any TableStep
    /// Nil for plain SGD.
    private let optimizer: CoordinateOptimizer?
    private let clipNorm: Double?
    private let model: ParameterPointer
    private let derivatives: PageBuffer<Float>
    private let denseValues: PageBuffer<Float>
    /// The gradient of the dense parameters, in the form of a table's gradient: `denseValues` times a row that has
    /// only feature 0, with value 1. The next two buffers hold that row.
    private let denseGradient: OuterProduct
    private let unitRowIndex: PageBuffer<UInt32>
    private let unitRowValue: PageBuffer<Float>
    private var gamma: Float = 0

    /// Nil if the problem has no table.
    init?(_ worker: SharedWorker, _ run: InPlaceSetup) throws(InputError) {
        let shared = run.model(of: worker.rank)
        guard let step = try run.problem.makeSteps(spreadsPenalty: false)(worker, shared).table else { return nil }
        let range = step.denseParameters
        self.worker = worker
        self.step = step
        optimizer = run.optimizers.builtIn.dropFirst(worker.rank).first
        clipNorm = run.plan.options.stepRule.clipNorm
        unsafe model = shared.pointer
        derivatives = try PageBuffer(count: step.outputCount)
        denseValues = try PageBuffer(count: range.count)
        unitRowIndex = try PageBuffer(count: 1)
        unitRowValue = try PageBuffer(count: 1)
        let one = unsafe unitRowValue.pointer
        unsafe one.pointee = 1
        let row = unsafe SparseRow(indices: unitRowIndex.pointer, values: one, count: 1)
        unsafe denseGradient = OuterProduct(
            row: row, factors: denseValues.pointer, width: range.count, first: range.lowerBound)
    }

    func read(rows: Int, upcoming: Int?) {
        if let upcoming { step.prefetch(upcoming..<upcoming + 1) }
    }

    func compute(rows: Int, stepSize: Float) -> Bool {
        gamma = stepSize
        return unsafe step.read(worker.batchRows.pointer[0], into: derivatives.pointer)
    }

    func write() {
        let row = unsafe worker.batchRows.pointer[0]
        var tableGradient = unsafe step.gradient(of: row, derivatives.pointer, dense: denseValues.pointer)
        var denseGradient = unsafe denseGradient
        if let clipNorm {
            let norm = unsafe (tableGradient.normSquared + denseGradient.normSquared).squareRoot()
            unsafe tableGradient.scale = norm > clipNorm ? Float(clipNorm / norm) : 1
            unsafe denseGradient.scale = tableGradient.scale
        }
        guard let optimizer else { return unsafe writePlain(row, stepSize: gamma * tableGradient.scale) }
        var write = unsafe ModelWrite(model: model, factor: -gamma)
        if worker.isCountingWrites {
            // A pass that counts lost writes does not train: each write adds a known constant instead.
            unsafe write = ModelWrite(model: model, factor: 0, constant: countedWrite)
            worker.countedWrites += unsafe UInt64(tableGradient.row.count * tableGradient.width + denseGradient.width)
        }
        optimizer.beginStep()
        unsafe optimizer.descend(along: denseGradient, write)
        unsafe optimizer.descend(along: tableGradient, write)
    }

    private func writePlain(_ row: Int, stepSize: Float) {
        if let ones = unsafe worker.ones {
            worker.countedWrites += unsafe UInt64(step.addCountedWrites(row, ones: ones))
        } else {
            unsafe step.apply(row, derivatives.pointer, stepSize: stepSize)
        }
    }
}
