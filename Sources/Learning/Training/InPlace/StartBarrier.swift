// Lets many workers begin a segment at the same time. The workers' threads use it, and the coordinator between
// segments.

internal import Platform

/// A barrier at which the workers wait right before their first rows.
///
/// A team starts its threads together, but they then contend for the reference counts of shared objects. With 128
/// threads that takes milliseconds. Without the barrier, the first workers could finish a short segment before the last
/// ones begin.
final class StartBarrier: Sendable {
    /// The barrier is used from this many workers on. Fewer workers get ready within microseconds.
    private static let fewestWorkers = 9

    private let barrier: Barrier
    /// When each worker began and ended the latest segment, on the monotonic clock.
    private let begins: WorkerCounters
    private let ends: WorkerCounters
    private let workers: Int

    /// Returns nil if no barrier is useful: with few workers, or with more workers than cores.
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
        let firstBegin = (0..<workers).reduce(UInt64.max) { min($0, begins[$1]) }
        let lastEnd = (0..<workers).reduce(firstBegin) { max($0, ends[$1]) }
        return Double(lastEnd - firstBegin) / 1e9
    }
}
