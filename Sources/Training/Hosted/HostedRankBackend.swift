// Defines what differs between the clocks for one rank of a host's algorithm. The rank's thread uses it.

internal import Messaging

/// What a worker sends to a window.
enum HostedPush {
    case gradient(Vector)
    /// Without `content`, the host has kept the message.
    case own(bytes: Int, content: [UInt8]?)

    var bytes: Int {
        switch self {
        case .gradient(let vector): 4 * vector.count
        case .own(let bytes, _): bytes
        }
    }
}

enum PushOutcome {
    /// `t` counts the window's updates before this one.
    case applied(t: UInt64)
    case dropped, lost
}

/// `gradients` is always the number that this rank has computed.
protocol HostedRankBackend: AnyObject {
    var link: any RankLink { get }

    func run(_ program: () throws -> Void) throws
    func note(gradients: Int)
    /// The step of the schedule at the beginning of this rank's own `step`.
    func progress(at step: UInt64, gradients: Int) throws -> UInt64
    /// Begins a step. Returns false, after it has passed, if this worker is absent in it.
    func beginStep(_ step: UInt64, _ exchange: HostedExchange) throws -> Bool
    /// Makes this worker absent from now on.
    func leave(_ exchange: HostedExchange) throws
    /// Returns the task's number.
    func startTask(beside exchange: HostedExchange) throws -> Int
    func push(_ message: HostedPush, to window: Window, read: UInt64, gradients: Int, _ exchange: HostedExchange) throws
        -> PushOutcome
    func record(staleness: Int, of client: Int)
}
