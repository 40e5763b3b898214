// Takes the step of a minibatch on a network with sparse rows. The network's "table" has the first layer's weights for
// each feature, and its "dense part" has all other parameters. Each worker's thread has its own instance.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform

extension SparseNetworkProblem {
    func scratchCount(rows: Int) -> Int { unsafe SparseBlock.floatCount(network.densePart, rows: rows) }

    /// A worker that is alone steps in place. On a shared model, a worker steps a private copy of the dense part,
    /// because every row changes all of it. If that pays, it also copies the minibatch's part of the table.
    func makeBatchStep(_ setup: BatchSetup) throws(InputError) -> (any BatchStep)? {
        let worker = setup.worker
        let step = NetworkStep(self, of: worker, on: setup.model, spreadsPenalty: setup.spreadsPenalty)
        if worker.isAlone { return NetworkBatch(step, of: worker) }
        let denseCount = unsafe network.densePart.parameterCount
        let shape = TableShape(rows: train, width: network.width, denseCount: denseCount, penalty: penalty)
        guard shape.isWorthGathering(for: worker) else { return try SummedNetworkBatch(step, setup, denseCount) }
        let memory = unsafe worker.batchDerivatives.pointer
        return try unsafe GatheredBatch(shape, setup) { model in
            let step = unsafe NetworkStep(self, of: worker, on: model)
            // The current minibatch: `read` sets it for the other two closures.
            var block = unsafe step.block(of: 0..<0, in: memory)
            return MinibatchLoops(
                read: { rows in
                    unsafe block = step.block(of: 0..<rows, in: memory)
                    return unsafe step.read(block)
                },
                applyTogether: { _, stepSize in unsafe step.applyToDensePart(block, stepSize: stepSize) },
                apply: { rows, stepSize in unsafe step.applyToTable(block, rows, stepSize: stepSize) })
        }
    }
}

/// Passes a minibatch through the network as one block of rows. It changes the parameters of its `NetworkStep`
/// directly, and makes no copy.
@safe final class NetworkBatch: BatchStep {
    fileprivate let step: NetworkStep
    private let memory: UnsafeMutablePointer<Float>
    fileprivate var block: SparseBlock
    private var areAllFinite = true
    fileprivate var stepSize: Float = 0

    init(_ step: NetworkStep, of worker: SharedWorker) {
        self.step = step
        unsafe memory = worker.batchDerivatives.pointer
        unsafe block = step.block(of: 0..<0, in: memory)
    }

    func read(_ rows: UnsafeBufferPointer<Int>) {
        unsafe block = step.block(of: rows, in: memory)
        areAllFinite = unsafe step.read(block)
    }

    func compute(rowStepSize: Float) -> Bool {
        stepSize = rowStepSize
        return areAllFinite
    }

    func write() {
        unsafe step.applyToDensePart(block, stepSize: stepSize)
        unsafe step.applyToTable(block, 0..<block.rows, stepSize: stepSize)
    }
}

/// Steps a private copy of the dense part, and adds its change to the model once. It reads and writes the table row by
/// row, which suits rows that have few features in common.
@safe final class SummedNetworkBatch: BatchStep {
    /// A step on the shared table and on `changes`.
    private let batch: NetworkBatch
    private let dense: ParameterPointer
    private let writer: ChangeWriter
    /// The dense part as it was read, and the copy that the step moves. `compute` subtracts the former from the latter.
    private let atRead, changes: PageBuffer<Float>
    private var rows = unsafe UnsafeBufferPointer<Int>(start: nil, count: 0)

    init(_ step: NetworkStep, _ setup: BatchSetup, _ denseCount: Int) throws(InputError) {
        atRead = try PageBuffer(count: denseCount)
        changes = try PageBuffer(count: denseCount)
        var stepOnCopy = step
        unsafe dense = step.dense
        unsafe stepOnCopy.dense = atomics(changes.pointer)
        batch = NetworkBatch(stepOnCopy, of: setup.worker)
        writer = setup.writer
    }

    func read(_ rows: UnsafeBufferPointer<Int>) {
        unsafe self.rows = rows
        unsafe copyParameters(dense, isShared: true, into: atRead.pointer, count: atRead.count)
        unsafe changes.pointer.update(from: atRead.pointer, count: atRead.count)
        unsafe batch.read(rows)
    }

    func compute(rowStepSize: Float) -> Bool {
        unsafe batch.step.applyToDensePart(batch.block, stepSize: rowStepSize)
        unsafe writer.makeChanges(changes.pointer, since: atRead.pointer, count: changes.count)
        return batch.compute(rowStepSize: rowStepSize)
    }

    func write() {
        let worker = unsafe writer.worker
        let (step, block) = unsafe (batch.step, batch.block)
        if let ones = unsafe worker.ones {
            // The worker is measuring how many writes are lost, and does not train.
            for i in unsafe 0..<rows.count {
                worker.countedWrites &+= unsafe UInt64(step.addCountedWritesToTable(rows[i], ones: ones))
            }
        } else if writer.isAtomic {
            for i in unsafe 0..<rows.count {
                unsafe step.applyToTableAtomically(rows[i], block.trace(i), stepSize: batch.stepSize)
            }
        } else {
            unsafe step.applyToTable(block, 0..<block.rows, stepSize: batch.stepSize)
        }
        unsafe writer.add(changes.pointer, to: dense, count: changes.count)
    }
}
