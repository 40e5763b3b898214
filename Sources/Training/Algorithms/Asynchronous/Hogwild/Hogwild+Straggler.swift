// Runs hogwild on a worker that is a straggler. That worker's thread uses this code.

internal import Kernels
internal import Objectives

extension Hogwild: LoggedAlgorithm {
    /// Like `run(_:blocks:stepSize:on:)`, but slowed down. The loops are compiled separately for stragglers, so that
    /// the normal loops need no extra branch.
    func run(
        _ worker: SharedWorker, blocks: Range<Int>, stepSize: EpochStepSize, slowedBy slowdown: Slowdown
    ) {
        @inline(__always) func run(_ step: some RowStep) {
            let slow = SlowStep(step: step, slowdown: slowdown, batchSize: UInt64(worker.batchSize))
            self.run(worker, blocks: blocks, stepSize: stepSize, with: slow)
        }
        switch worker.step! {
        case .linear(let step): unsafe run(step)
        case .softmax(let step): run(step)
        case .dense(let step): run(step)
        case .rating(let step): run(step)
        case .weighted(let step): run(step)
        }
    }
}

extension GradientHogwild: LoggedAlgorithm {}

/// A step that stalls between the read of each row and its write.
private struct SlowStep<Step: RowStep>: RowStep {
    let step: Step
    let slowdown: Slowdown
    let batchSize: UInt64

    static var isSingleRowOnly: Bool { Step.isSingleRowOnly }
    var outputCount: Int { step.outputCount }
    var l2: Float { step.l2 }

    func differentiate(_ row: Int, _ outputs: UnsafeMutablePointer<Float>) -> Bool {
        let isFinite = unsafe step.differentiate(row, outputs)
        slowdown.stall(step: slowdown.count / batchSize)
        return isFinite
    }

    func predict(_ row: Int, into outputs: UnsafeMutablePointer<Float>) { unsafe step.predict(row, into: outputs) }

    func apply(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        unsafe step.apply(row, derivatives, stepSize: stepSize)
    }

    func applyCheckingLostWrite(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float, coordinate: Int)
        -> Float?
    {
        unsafe step.applyCheckingLostWrite(row, derivatives, stepSize: stepSize, coordinate: coordinate)
    }

    func checkableCoordinates(_ row: Int) -> Int { step.checkableCoordinates(row) }
    func mark(_ row: Int, in marks: LineMarks) { unsafe step.mark(row, in: marks) }
    func shrink(by share: Float) { step.shrink(by: share) }
    func prefetchRowOffset(of row: Int) { step.prefetchRowOffset(of: row) }
    func prefetch(_ rows: Range<Int>) { step.prefetch(rows) }
    var prefetchesByRow: Bool { step.prefetchesByRow }
    func prefetchWeights(of row: Int) { step.prefetchWeights(of: row) }
}
