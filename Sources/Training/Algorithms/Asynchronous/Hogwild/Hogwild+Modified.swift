// Runs hogwild on a worker that is a straggler, that writes atomically, or that counts its writes. That worker's thread
// uses this code.

internal import Kernels
internal import Objectives

extension Hogwild: LoggedAlgorithm {
    func run(_ worker: SharedWorker, blocks: Range<Int>, stepSize: EpochStepSize, on step: ProblemStep) {
        guard isAtomic || worker.slowdown != nil || worker.isCountingWrites else {
            return runSpecialised(worker, blocks: blocks, stepSize: stepSize, on: step)
        }
        @inline(__always) func run(_ step: some SharedRowStep) {
            self.run(worker, blocks: blocks, stepSize: stepSize, with: ModifiedStep(step, worker, isAtomic: isAtomic))
        }
        switch step {
        case .linear(let step): unsafe run(step)
        case .softmax(let step): run(step)
        case .dense(let step): run(step)
        case .rating(let step): run(step)
        case .weighted(let step): run(step)
        }
    }
}

extension GradientHogwild: LoggedAlgorithm {}

/// A step that may stall between the read of a row and its write, and that may write in another way.
///
/// The loops are compiled separately for this type, so the usual loops need no extra branch. One type has all three
/// variations, because each further type would compile all loops again for every kind of model.
@safe private struct ModifiedStep<Step: SharedRowStep>: RowStep {
    private let step: Step
    private let worker: SharedWorker
    private let slowdown: Slowdown?
    private let isAtomic: Bool
    private let ones: UnsafePointer<Float>?

    init(_ step: Step, _ worker: SharedWorker, isAtomic: Bool) {
        self.step = step
        self.worker = worker
        self.isAtomic = isAtomic
        slowdown = worker.slowdown
        unsafe ones = worker.ones
    }

    var outputCount: Int { step.outputCount }
    var l2: Float { step.l2 }

    func differentiate(_ row: Int, _ outputs: UnsafeMutablePointer<Float>) -> Bool {
        let isFinite = unsafe step.differentiate(row, outputs)
        if let slowdown { slowdown.stall(step: slowdown.count / UInt64(worker.batchSize)) }
        return isFinite
    }

    func predict(_ row: Int, into outputs: UnsafeMutablePointer<Float>) { unsafe step.predict(row, into: outputs) }

    func apply(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        if let ones = unsafe ones {
            worker.countedWrites &+= UInt64(truncatingIfNeeded: unsafe step.addCountedWrites(row, ones: ones))
        } else if isAtomic {
            unsafe step.applyAtomically(row, derivatives, stepSize: stepSize)
        } else {
            unsafe step.apply(row, derivatives, stepSize: stepSize)
        }
    }

    func mark(_ row: Int, in marks: LineMarks) { unsafe step.mark(row, in: marks) }
    func shrink(by share: Float) { step.shrink(by: share) }
    func prefetchRowOffset(of row: Int) { step.prefetchRowOffset(of: row) }
    func prefetch(_ rows: Range<Int>) { step.prefetch(rows) }
    var prefetchesByRow: Bool { step.prefetchesByRow }
    func prefetchWeights(of row: Int) { step.prefetchWeights(of: row) }
}
