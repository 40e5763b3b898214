// Turns the time stamps of workers with their own models into tau. Runs on the coordinator's thread, in pauses.

internal import Measurement

/// Hands each worker's recorder the versions that a shared counter would have given its updates.
struct StampMerge {
    private let workers: [RankWorker]
    private let capacity: Int
    /// The updates of the run until the last pause, and how many minibatches of each worker were merged.
    private var earlierUpdates: UInt64 = 0
    private var minibatches: [UInt64]
    /// The updates that were left out, because a worker had no room for more stamps.
    private(set) var leftOut: UInt64 = 0

    init(_ workers: [RankWorker], capacity: Int) {
        self.workers = workers
        self.capacity = capacity
        minibatches = Array(repeating: 0, count: workers.count)
    }

    /// Merges the stamps since the last pause. The run has now made `updates`, and none is in flight.
    mutating func merge(until updates: UInt64) {
        // Once a worker's room is full, the others miss updates that no stamp shows.
        let full = workers.map(\.recorder).filter { $0.stamps.count == capacity }
        if let end = full.map({ $0.stamps[capacity - 1].afterWrite }).min() {
            for worker in workers { worker.recorder.stamps.removeAll { $0.afterWrite > end } }
        }
        var merged = StampedUpdates(workers: workers.count)
        var next = Array(repeating: 0, count: workers.count)
        merged.add(workers.map(\.recorder.stamps)) { rank, versions in
            let recorder = workers[rank].recorder
            let times = recorder.stamps[next[rank]]
            let (read, t) = (earlierUpdates + versions.read, earlierUpdates + versions.write)
            recorder.recordUpdate(read: read, t: t)
            recorder.recordTimes(
                minibatch: minibatches[rank], read: read, t: t, stepSize: .nan,
                readSeconds: Double(times.beforeRead) / 1e9, seconds: Double(times.afterWrite) / 1e9)
            next[rank] += 1
            minibatches[rank] += 1
        }
        if !full.isEmpty { leftOut += updates - earlierUpdates - merged.count }
        earlierUpdates = updates
        for worker in workers { worker.recorder.stamps.removeAll(keepingCapacity: true) }
    }
}
