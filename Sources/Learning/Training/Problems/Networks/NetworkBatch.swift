// Takes the step of a minibatch on a shared network with sparse rows. Each worker's thread has its own instance.

internal import Kernels
internal import Losses
internal import Platform

extension SparseNetworkProblem {
    /// The dense part is always summed, because every row changes all of it.
    func makeBatchStep(_ setup: BatchSetup) throws(InputError) -> (any BatchStep)? {
        let worker = setup.worker
        let shape = unsafe TableShape(
            rows: train, width: network.width, denseCount: network.densePart.parameterCount, penalty: penalty)
        guard shape.isWorthGathering(for: worker) else { return try NetworkBatch(self, setup) }
        return try unsafe GatheredBatch(shape, setup) {
            unsafe MinibatchLoops(NetworkStep(self, of: worker, on: $0), of: worker)
        }
    }
}

/// Steps a private copy of the dense part, and adds its change to the model once. It reads and writes the table row by
/// row, which suits rows that have few features in common.
@safe final class NetworkBatch: BatchStep {
    /// A step on the shared table and on `changes`.
    private let step: NetworkStep
    private let dense: ParameterPointer
    private let traces: UnsafeMutablePointer<Float>
    private let writer: ChangeWriter
    /// The dense part as it was read, and the copy that the step moves. `compute` subtracts the former from the latter.
    private let atRead, changes: PageBuffer<Float>
    private var rows = unsafe UnsafeBufferPointer<Int>(start: nil, count: 0)
    private var areAllFinite = true
    private var stepSize: Float = 0

    init(_ problem: SparseNetworkProblem, _ setup: BatchSetup) throws(InputError) {
        let count = unsafe problem.network.densePart.parameterCount
        atRead = try PageBuffer(count: count)
        changes = try PageBuffer(count: count)
        var step = NetworkStep(problem, of: setup.worker, on: setup.model, spreadsPenalty: setup.spreadsPenalty)
        unsafe dense = step.dense
        unsafe step.dense = atomics(changes.pointer)
        self.step = step
        unsafe traces = setup.worker.batchDerivatives.pointer
        writer = setup.writer
    }

    private func trace(_ place: Int) -> UnsafeMutablePointer<Float> { unsafe traces + place &* step.outputCount }

    func read(_ rows: UnsafeBufferPointer<Int>) {
        unsafe self.rows = rows
        unsafe copyParameters(dense, isShared: true, into: atRead.pointer, count: atRead.count)
        unsafe changes.pointer.update(from: atRead.pointer, count: atRead.count)
        areAllFinite = true
        for i in 0..<rows.count where unsafe !step.read(rows[i], into: trace(i)) { areAllFinite = false }
    }

    func compute(rowStepSize: Float) -> Bool {
        stepSize = rowStepSize
        for i in unsafe 0..<rows.count { unsafe step.applyToDensePart(trace(i), stepSize: rowStepSize) }
        unsafe writer.makeChanges(changes.pointer, since: atRead.pointer, count: changes.count)
        return areAllFinite
    }

    func write() {
        let worker = unsafe writer.worker
        for i in unsafe 0..<rows.count {
            if let ones = unsafe worker.ones {
                worker.countedWrites &+= unsafe UInt64(step.addCountedWritesToTable(rows[i], ones: ones))
            } else if writer.isAtomic {
                unsafe step.applyToTableAtomically(rows[i], trace(i), stepSize: stepSize)
            } else {
                unsafe step.applyToTable(rows[i], trace(i), stepSize: stepSize)
            }
        }
        unsafe writer.add(changes.pointer, to: dense, count: changes.count)
    }
}
