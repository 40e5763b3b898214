// Applies the gradient of one sparse row atomically, and reads the model for the next row. The worker's thread uses
// this code.

internal import DataRows
internal import Kernels
internal import Losses
internal import Messaging

/// What a worker asks of the server.
struct RowUpdate {
    var row = 0
    /// The derivative of the row's loss at version `readVersion` of the model.
    var derivative: Float = 0
    var readVersion: UInt64 = 0
    /// The row whose weights are read right after the update.
    var nextRow = 0
}

/// A way to make updates atomic.
protocol RowLock {
    /// Returns t, the number of earlier updates, and the prediction for the next row. Nil if the model takes no more
    /// updates. `waitStamp` is for `RankWorker.endWait`.
    mutating func apply(_ update: RowUpdate, waitStamp: UInt64) -> (t: UInt64, prediction: Float)?
    /// Lets the other workers continue without this one, which may pause or end now. Default: does nothing.
    mutating func leave()
}

extension RowLock {
    mutating func leave() {}
}

/// The model, and the rule for its step sizes.
@safe struct RowServer {
    let worker: RankWorker
    let rank: Int
    let window: DirectWindow
    let step: LinearStep
    /// The reciprocal of the weight of this worker's rows.
    let divisor: Float
    private let delayed: DelayedStep

    /// The server of `link`, whose vector is `x`.
    init(_ link: ServerLink, _ problem: LinearProblem, _ penalty: RowPenalty?, x: Vector) {
        worker = link.worker
        rank = worker.rank
        window = DirectWindow(link.server)
        unsafe step = LinearStep(
            objective: problem.objective, features: problem.train.featureCount, rows: problem.train.rows,
            model: atomics(x.floats.baseAddress!), penaltyWeights: penalty?.shares, dither: penalty?.dither)
        divisor = SparseGradient.divisor(rows: 1, weight: worker.sampler.weight)
        delayed = link.algorithm.delayed
    }

    /// The step size of one row, given the scheduled size `gamma`, the staleness `tau` and its worker's `divisor`.
    @inline(__always) func stepSize(_ gamma: Float, tau: UInt64, divisor: Float) -> Float {
        let size = delayed.size(gamma, tau: tau)
        // Other workers are waiting, so avoid the division if possible.
        return divisor == 1 ? size : size / divisor
    }
}

/// The lock of a worker that is alone. Its updates follow each other, and no other core needs the model.
///
/// A special path: on the flights, it is 1.3 times as fast as a `SharedRowLock` that asks whether its worker is alone.
struct SoleRowLock: RowLock {
    let server: RowServer

    @inline(__always) func apply(_ update: RowUpdate, waitStamp: UInt64) -> (t: UInt64, prediction: Float)? {
        server.window.lockAlone()
        defer { server.window.unlockAlone() }
        guard let t = server.window.beginUpdate(of: 0) else { return nil }
        let gamma = server.worker.stepSize(ofNextUpdate: t)
        let size = server.stepSize(gamma, tau: t &- update.readVersion, divisor: server.divisor)
        unsafe server.step.apply(update.row, derivative: update.derivative, stepSize: size)
        return unsafe (t, server.step.prediction(update.nextRow))
    }
}

/// Each worker takes the window's lock itself, so the model's cache lines travel with the lock.
struct SharedRowLock: RowLock {
    let server: RowServer

    @inline(__always) func apply(_ update: RowUpdate, waitStamp: UInt64) -> (t: UInt64, prediction: Float)? {
        let step = unsafe server.step
        server.window.lock()
        defer { server.window.unlock() }
        server.worker.endWait(waitStamp)
        // Prefetch both rows' weights for writing, so that the waits overlap. They take most of an update's time.
        unsafe step.claim(update.row)
        unsafe step.claim(update.nextRow)
        guard let t = server.window.beginUpdate(of: server.rank) else { return nil }
        let gamma = server.worker.stepSize(ofUpdate: t)
        let size = server.stepSize(gamma, tau: t &- update.readVersion, divisor: server.divisor)
        unsafe step.apply(update.row, derivative: update.derivative, stepSize: size)
        return unsafe (t, step.prediction(update.nextRow))
    }
}
