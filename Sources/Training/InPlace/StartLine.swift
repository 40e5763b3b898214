// Lets many workers begin a segment at the same time. The workers' threads use it, and the coordinator between segments.

internal import Platform

/// A meeting of the workers right before their first rows.
///
/// A team starts its threads together, but each then counts references to objects that all share. With 128 threads that
/// takes milliseconds. In a short segment the first workers would be done before the last ones begin.
final class StartLine: Sendable {
    /// Fewer workers get ready within microseconds.
    private static let fewestWorkers = 9

    private let barrier: Barrier
    /// When each worker began and ended the latest segment, on the monotonic clock.
    private let begins: WorkerCounters
    private let ends: WorkerCounters
    private let workers: Int

    /// Nil if the workers are few, or take turns on their cores.
    convenience init?(workers: Int, on placement: Placement) {
        guard workers >= Self.fewestWorkers, placement.oversubscription <= 1 else { return nil }
        self.init(workers: workers)
    }

    init(workers: Int) {
        self.workers = workers
        barrier = Barrier(count: workers)
        begins = WorkerCounters(workers: workers)
        ends = WorkerCounters(workers: workers)
    }

    /// Waits for all workers.
    func begin(rank: Int) {
        barrier.wait(rank: rank)
        begins.publish(monotonicNanoseconds(), rank: rank)
    }

    func end(rank: Int) { ends.publish(monotonicNanoseconds(), rank: rank) }

    /// The time from the first worker's beginning to the last worker's end.
    var seconds: Double {
        let first = (0..<workers).reduce(UInt64.max) { min($0, begins[$1]) }
        return Double((0..<workers).reduce(first) { max($0, ends[$1]) } - first) / 1e9
    }
}
