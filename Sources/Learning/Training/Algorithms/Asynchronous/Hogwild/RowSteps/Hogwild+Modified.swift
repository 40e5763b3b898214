// Runs hogwild on a worker that is slowed down, that writes atomically, or that counts its writes. That worker's thread
// uses this code.

internal import Kernels
internal import Losses

extension Hogwild: LoggedAlgorithm {
    func run(_ worker: SharedWorker, blocks: Range<Int>, stepSize: EpochStepSize, on step: ProblemStep) {
        guard isAtomic || worker.stallsInStep || worker.isCountingWrites else {
            return runSpecialised(worker, blocks: blocks, stepSize: stepSize, on: step)
        }
        @inline(__always) func run(_ step: some SharedRowStep) {
            self.run(worker, blocks: blocks, stepSize: stepSize, with: ModifiedStep(step, worker, isAtomic: isAtomic))
        }
        switch step {
        case .linear(let step): unsafe run(step)
        case .softmax(let step): run(step)
        case .dense(let step): run(step)
        case .network(let step): run(step)
        case .rating(let step): run(step)
        case .weighted(let step): run(step)
        case .adagrad(let step): run(step)
        }
    }
}

extension GradientHogwild: LoggedAlgorithm {}

/// A step that may stall between the read of a row and its write, and that may write in another way.
///
/// The loops are compiled separately for this type, so the usual loops need no extra branch. One type has all three
/// variations, because each further type would compile all loops again for every kind of model.
///
/// An update that counts its writes is inlined like a usual one, because calls would bias the count of lost writes. A
/// write is at risk while it waits in the core's store buffer, and calls put other stores there. With calls, an AMD
/// EPYC loses up to 40 percent fewer writes.
@safe private struct ModifiedStep<Step: SharedRowStep>: RowStep {
    private let step: Step
    private let worker: SharedWorker
    private let stalls: Bool
    private let isAtomic: Bool
    /// A vector of ones while the worker counts its writes instead of training; otherwise nil.
    private let ones: UnsafePointer<Float>?

    init(_ step: Step, _ worker: SharedWorker, isAtomic: Bool) {
        self.step = step
        self.worker = worker
        self.isAtomic = isAtomic
        stalls = worker.stallsInStep
        unsafe ones = worker.ones
    }

    @inline(__always) var outputCount: Int { step.outputCount }
    var l2: Float { step.l2 }

    @inline(__always) func predict(_ row: Int, into outputs: UnsafeMutablePointer<Float>) {
        unsafe step.predict(row, into: outputs)
    }

    @inline(__always) func differentiate(_ row: Int, _ outputs: UnsafeMutablePointer<Float>) -> Bool {
        let isFinite = unsafe step.differentiate(row, outputs)
        if _slowPath(stalls) { Self.stall(worker) }
        return isFinite
    }

    @inline(never) private static func stall(_ worker: SharedWorker) {
        if let slowdown = worker.slowdown { slowdown.stall(step: slowdown.count) }
    }

    @inline(__always) func apply(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        if unsafe _fastPath(ones != nil), let ones = unsafe ones {
            worker.countedWrites &+= UInt64(truncatingIfNeeded: unsafe step.addCountedWrites(row, ones: ones))
        } else {
            unsafe train(row, derivatives, stepSize: stepSize)
        }
    }

    @inline(never) private func train(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        if isAtomic {
            unsafe step.applyAtomically(row, derivatives, stepSize: stepSize)
        } else {
            unsafe step.apply(row, derivatives, stepSize: stepSize)
        }
    }

    func mark(_ row: Int, in marks: LineMarks) { unsafe step.mark(row, in: marks) }
    func shrink(by share: Float) { step.shrink(by: share) }
    @inline(__always) func prefetchHeader(of row: Int) { step.prefetchHeader(of: row) }
    @inline(__always) func prefetch(_ rows: Range<Int>) { step.prefetch(rows) }
    @inline(__always) var prefetchesByRow: Bool { step.prefetchesByRow }
    @inline(__always) func prefetchWeights(of row: Int) { step.prefetchWeights(of: row) }
}
