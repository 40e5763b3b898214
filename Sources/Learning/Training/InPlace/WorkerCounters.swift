// Counts the progress of each worker in a run. Each worker writes its own counter; any thread reads them.

internal import Platform
internal import Synchronization

/// One counter for each worker, each on its own cache line. They count a worker's updates or rows, for example.
@safe struct WorkerCounters: ~Copyable, @unchecked Sendable {
    // Sendable: atomics, which never move.

    private let counters: UnsafeMutablePointer<PaddedCounter>
    private let workers: Int

    init(workers: Int) {
        self.workers = workers
        unsafe counters = .allocate(capacity: workers)
        for rank in 0..<workers { unsafe (counters + rank).initialize(to: PaddedCounter()) }
    }

    deinit {
        unsafe counters.deinitialize(count: workers)
        unsafe counters.deallocate()
    }

    /// Sets a worker's count. Relaxed: it publishes no other data.
    @inline(__always) func publish(_ count: UInt64, rank: Int) {
        unsafe counters[rank].value.store(count, ordering: .relaxed)
    }

    /// The count that a worker published last. Relaxed, as above.
    subscript(rank: Int) -> UInt64 { unsafe counters[rank].value.load(ordering: .relaxed) }

    /// Adds to the count of a worker. Only that worker may call it.
    func add(_ amount: UInt64, rank: Int) {
        publish(unsafe counters[rank].value.load(ordering: .relaxed) &+ amount, rank: rank)
    }

    /// The sum over all workers. Relaxed: no counter decreases, so the sum that a thread sees does not either.
    func total() -> UInt64 {
        var sum: UInt64 = 0
        for rank in 0..<workers { unsafe sum &+= counters[rank].value.load(ordering: .relaxed) }
        return sum
    }
}
