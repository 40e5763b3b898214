// Defines the request to end a run at the next safe point. A signal handler or any thread may make it, and all workers
// read it.

internal import Synchronization

/// A flag that can be set, but never cleared.
public final class StopRequest: Sendable {
    private let flag = Atomic<Bool>(false)

    /// Creates a flag that is not set yet.
    public init() {}

    /// Asks the run to end. This is a single store, so it is safe in a signal handler. The releasing store pairs with
    /// the acquiring load in `isRequested`: a thread that sees the request also sees earlier writes, such as the signal
    /// number.
    public func request() { flag.store(true, ordering: .releasing) }

    /// Whether the run was asked to end.
    package var isRequested: Bool { flag.load(ordering: .acquiring) }
}
