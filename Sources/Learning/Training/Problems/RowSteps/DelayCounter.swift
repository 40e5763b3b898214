// Tells a worker without a lock how stale its gradient is, so that its step size can depend on that. Only that worker's
// thread uses an instance.

internal import Platform
internal import Synchronization

/// One worker's view of the shared count of finished updates.
final class DelayCounter {
    final class Total: Sendable { let count = PaddedCounter() }

    private let finished: Total
    private let rule: DelayedStep
    /// The count when this worker began to read the model.
    private var atRead: UInt64 = 0
    /// Keeps the state of different workers on different cache lines.
    private let padding = InlineArray<16, UInt64>(repeating: 0)

    init(_ finished: Total, rule: DelayedStep) {
        self.finished = finished
        self.rule = rule
    }

    /// Acquires the counted writes, so that the read sees them: pairs with the release in `endWrite`.
    func beginRead() { atRead = finished.count.value.load(ordering: .acquiring) }

    /// Returns the factor on the step size for tau, the number of updates that have finished since `beginRead`.
    /// Relaxed: the count only chooses that factor.
    func beginWrite() -> Float { rule.size(1, tau: finished.count.value.load(ordering: .relaxed) &- atRead) }

    func endWrite() { finished.count.value.wrappingAdd(1, ordering: .releasing) }
}
