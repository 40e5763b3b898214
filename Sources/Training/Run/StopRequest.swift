// Defines the request to end a run at the next safe point. A signal handler or any thread may make it, and all workers
// read it.

internal import Synchronization

/// A flag that can be set, but never cleared.
@_documentation(visibility: internal)
public final class StopRequest: Sendable {
    private let flag = Atomic<Bool>(false)

    public init() {}

    /// Asks the run to end. Safe in a signal handler, since it is a single store. Releasing and acquiring: a thread that
    /// sees the request also sees what was stored before it, such as the signal.
    public func request() { flag.store(true, ordering: .releasing) }

    /// Whether the run was asked to end.
    public var isRequested: Bool { flag.load(ordering: .acquiring) }
}
