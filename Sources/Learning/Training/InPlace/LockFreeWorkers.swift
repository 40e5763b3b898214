// Shares work among the threads of a run without a lock, and numbers their updates. The coordinator calls `share`; the
// workers call `label`.

internal import Measurement
internal import Platform
internal import Synchronization

/// Workers that take their work from one list, and give each update a sequence number, its label, after its read
/// (Leblond et al. 2018).
///
/// Update t is the t-th whose read is complete. Its read has therefore seen only updates with smaller labels. Its
/// staleness is the number of labels that other workers took during the read.
final class LockFreeWorkers: Sendable {
    private let team: WorkerTeam
    private let labels = PaddedCounter()
    /// The number of items of the current list that workers have taken.
    private let taken = PaddedCounter()
    private let recorders: [StalenessRecorder]
    private let recordsStaleness: Bool

    init(_ run: InPlaceSetup) throws(InputError) {
        team = run.team
        recordsStaleness = run.team.count > 1 && run.plan.options.staleness != .off
        try MemoryCount.add(StalenessRecorder.memoryBytes, times: run.team.count)
        recorders = (0..<run.team.count).map { _ in StalenessRecorder() }
    }

    /// The number of updates that have a label. Acquiring: pairs with `label`, and keeps a later read behind this load.
    var updates: UInt64 { labels.value.load(ordering: .acquiring) }

    /// Takes the next label. The ordering pairs with the same call on other workers. It keeps this worker's read of the
    /// model before the label, and its write after the label.
    @inline(__always) func label() -> UInt64 { labels.value.wrappingAdd(1, ordering: .acquiringAndReleasing).oldValue }

    @inline(__always) func record(staleness tau: UInt64, rank: Int) {
        if recordsStaleness { recorders[rank].record(tau) }
    }

    /// Calls `body` once for each item in 0 ..< count, unless the segment ends early. Workers take `chunk` items at a
    /// time. If `body` returns false, a value was not finite, and the segment is halted.
    func share(
        _ count: Int, chunk: Int, in segment: Segment, whileWaiting: () -> Void,
        _ body: @Sendable (_ item: Int, _ rank: Int) -> Bool
    ) {
        // Relaxed: starting the team orders this store, and the counter publishes no other data.
        taken.value.store(0, ordering: .relaxed)
        team.run(
            { rank in
                while !segment.isOver {
                    let first = Int(self.taken.value.wrappingAdd(UInt64(chunk), ordering: .relaxed).oldValue)
                    if first >= count { return }
                    for item in first..<min(count, first + chunk) where !body(item, rank) {
                        return segment.halt.request()
                    }
                }
            }, whileWaiting: whileWaiting, every: 0.1)
    }

    func complete(_ result: inout RunnerResult) {
        guard team.count > 1 else { return }
        result.variesBy = .threads
        result.staleness = StalenessSummary(
            .staleness, method: recordsStaleness ? .exact : .off, every: recordsStaleness ? 1 : 0, recorders: recorders)
    }
}
