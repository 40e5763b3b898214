// Defines the operations of a hosted rank that differ between virtual time and MPI. The rank's thread uses this code.

internal import Messaging

/// What a worker sends to a window, which is the server's model.
enum HostedPush {
    case gradient(Vector)
    /// A message in the host's own format. `content` is nil if the host keeps the data and only reports their size.
    case own(bytes: Int, content: [UInt8]?)

    var bytes: Int {
        switch self {
        case .gradient(let vector): 4 * vector.count
        case .own(let bytes, _): bytes
        }
    }
}

/// What became of a push: the server applied it, the host dropped it, or a fault lost it.
enum PushOutcome {
    /// `t` counts the window's updates before this one.
    case applied(t: UInt64)
    case dropped, lost
}

/// Runs one rank in virtual time or in an MPI process. In all methods, `gradients` is the number of gradients that this
/// rank has computed so far.
protocol HostedRankBackend: AnyObject {
    var link: any RankLink { get }

    /// Runs the rank's whole program, with the backend's set-up and clean-up.
    func run(_ program: () throws -> Void) throws
    /// Call this after each gradient.
    func note(gradients: Int)
    /// Returns the step of the run's schedule at which this rank begins its local `step`.
    func progress(at step: UInt64, gradients: Int) throws -> UInt64
    /// Begins a step. If this worker is absent in it, waits until the step is over and returns false.
    func beginStep(_ step: UInt64, _ exchange: HostedExchange) throws -> Bool
    /// Makes this worker absent from now on.
    func leave(_ exchange: HostedExchange) throws
    /// Starts a background task of this rank, and returns the task's number.
    func startTask(beside exchange: HostedExchange) throws -> Int
    /// Sends a message to the server's window. `read` is the version of the window that this rank pulled last.
    func push(_ message: HostedPush, to window: Window, read: UInt64, gradients: Int, _ exchange: HostedExchange) throws
        -> PushOutcome
    /// Called on the server, to record the staleness of a client's message.
    func record(staleness: Int, of client: Int)
}
