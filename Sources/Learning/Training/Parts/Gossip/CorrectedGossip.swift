// Contains the loop that d2 and exact-diffusion share. The thread of each rank runs this code.

internal import Messaging
internal import Platform

/// Gossip with a correction for differences between the workers' data: x_(t+1) = sum_j A_nj (x_t + y_t - y_(t-1))_j,
/// where y_t = x_t - gamma_t g_t(x_t) is a step of this worker alone, and y_(-1) = x_0.
///
/// With A = W this is d2, since y_t - y_(t-1) = x_t - x_(t-1) - gamma_t g_t + gamma_(t-1) g_(t-1). With A = (W + I)/2
/// it is exact diffusion. At a fixed point, the gradients of workers with different data would push their models apart;
/// the difference y_t - y_(t-1) cancels this.
///
/// The loop keeps the correction of a worker, c_t = x_t - y_(t-1): c_(t+1) = c_t + sum_j A_nj (u_j - u_n) with u = y_t
/// + c_t, and x_(t+1) = y_t + c_(t+1). The corrections of all workers must sum to 0. In this form, only numbers as
/// small as steps are rounded. If the corrections were computed as differences of models, the rounding errors of the
/// models would add up in the sum of the corrections, and nothing would remove them. The gradient at the end of the run
/// would then be this sum divided by gamma, and not 0.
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
