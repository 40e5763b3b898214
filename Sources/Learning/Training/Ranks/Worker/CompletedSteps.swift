// Undoes steps that were cut short at the end of a run on the wall clock. The rank's thread uses this code.

internal import Kernels
internal import Messaging
internal import Platform

/// A copy of x after the last step that took its full modelled time. Interrupting a run cuts waits short, and the
/// affected steps are discarded. Used only on the wall clock, and only if the model is not in a window.
struct CompletedSteps {
    private let x: Vector
    /// The number of completed steps, and the number of steps in which a fault stopped the rank. The model is `scale`
    /// times x: see `SparseDescent`.
    private var counts: (ended: UInt64, stopped: UInt64, scale: Float) = (0, 0, 1)
    /// The entries that sparse steps have added to x since the last copy; nil if the rank's steps are dense.
    private let touched: SparseVector?
    /// The rank's count of passes over the model after the last copy; nil before the first.
    private var passesAtCopy: Int?

    init(parameters: Int, _ sparse: SparseDescent?) throws(InputError) {
        x = try Vector(count: parameters)
        // A list's width is its floats per index. A sum of lists may have another width than its terms, so use 1.
        touched = sparse.map { _ in SparseVector(width: 1) }
        sparse?.touched = touched
    }

    /// Call this at the top of each step. Saves the worker's x, unless waits have been cut short since the last copy.
    ///
    /// If the worker has made no pass over the whole model since the last copy, only the `touched` entries are copied.
    /// Otherwise all of x is, which counts as one more pass. The clock charges no time for either copy.
    mutating func save(_ worker: RankWorker, ended: UInt64, _ communicator: Communicator) {
        defer { touched?.removeAll() }
        if ended > 0 && communicator.hasEndedWallWaits { return }
        if let touched, passesAtCopy == worker.passes {
            communicator.unpriced {
                unsafe touched.entries.copyElements(from: worker.x.floats.baseAddress!, to: x.floats.baseAddress!)
            }
        } else {
            communicator.unpriced { x.copy(from: worker.x) }
            if passesAtCopy != nil && x.count > 0 { worker.countPass() }
        }
        passesAtCopy = worker.passes
        counts = (ended, worker.stoppedSteps, worker.pauses.scale)
    }

    /// Copies the saved x to `current`, and returns the counts that belong to it.
    func restore(_ current: Vector) -> (ended: UInt64, stopped: UInt64, scale: Float) {
        current.copy(from: x)
        return counts
    }
}
