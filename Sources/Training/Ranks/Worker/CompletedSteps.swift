// Undoes steps that were cut short at the end of a run on the wall clock. The rank's thread uses this code.

internal import Messaging
internal import Platform

/// A copy of x after the last step that took its full modelled time. Interrupting a run cuts waits short, and the
/// affected steps are discarded. Used only on the wall clock, and only if the model is not in a window.
struct CompletedSteps {
    private let x: Vector
    /// The number of completed steps, and the number of steps in which a fault stopped the rank. `scale` is the
    /// factor that x lacks.
    private var counts: (ended: UInt64, stopped: UInt64, scale: Float) = (0, 0, 1)

    init(parameters: Int) throws(InputError) { x = try Vector(count: parameters) }

    /// Call this at the top of each step. Saves `current`, unless waits have been cut short since the last copy.
    mutating func save(_ current: Vector, scale: Float, ended: UInt64, stopped: UInt64, _ communicator: Communicator) {
        if ended > 0 && communicator.hasEndedWallWaits { return }
        communicator.unpriced { x.copy(from: current) }
        counts = (ended, stopped, scale)
    }

    /// Copies the saved x to `current`, and returns the counts that belong to it.
    func restore(_ current: Vector) -> (ended: UInt64, stopped: UInt64, scale: Float) {
        current.copy(from: x)
        return counts
    }
}
