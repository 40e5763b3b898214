// Contains the loop that d2 and exact-diffusion share. The thread of each rank runs this code.

internal import Messaging
internal import Platform

/// Gossip with a correction for differences between the workers' data. With the mixing weights A, worker n computes
///
///     y_t = x_t - gamma_t g_t(x_t)                    a step of this worker alone; y_(-1) = x_0
///     x_(t+1) = sum_j A_nj (x_t + y_t - y_(t-1))_j    the sum is over n and its neighbours j
///
/// With the graph's mixing matrix A = W this is d2, and with A = (W + I) / 2 it is exact diffusion. At a fixed point,
/// the gradients of workers with different data would push their models apart; y_t - y_(t-1) cancels this.
///
/// The loop computes the same from the worker's correction c_t = x_t - y_(t-1):
///
///     u = y_t + c_t
///     c_(t+1) = c_t + sum_j A_nj (u_j - u_n)
///     x_(t+1) = y_t + c_(t+1)
///
/// The corrections of all workers must sum to 0, or the final gradient is their sum divided by gamma instead of 0. This
/// form rounds only numbers as small as steps. Differences of models would let the models' rounding errors add up.
struct CorrectedGossip {
    /// The correction c.
    private let correction: Vector
    /// The vector u that is sent to the neighbours.
    private let sent: Vector

    init(for worker: RankWorker) throws(InputError) {
        correction = try worker.makeVector()
        sent = try worker.makeVector()
    }

    func run(_ worker: RankWorker, over communicator: Communicator, _ neighbours: Neighbourhood) throws {
        while let step = try worker.nextStep() {
            try worker.computeGradient()
            worker.descend(step.size)
            sent.copy(from: worker.x)
            sent.add(times: correction)
            try neighbours.addDifferences(of: sent, to: correction, step: step.t, over: communicator)
            worker.x.add(times: correction)
        }
    }
}
