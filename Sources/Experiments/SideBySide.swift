// Executes several runs concurrently, each on its own thread. The main thread uses this code.

internal import Platform
internal import Training

extension [PreparedRun] {
    /// How many of these runs can execute concurrently: 1 to `most`.
    func width(most: Int) -> Int {
        guard count > 1, let bytes = map(\.memoryBytes).max(), let workers = map(\.workers).max() else { return 1 }
        return RunScheduler.width(most, bytes: bytes, workers: workers)
    }

    /// Executes the runs, `width` at a time. `take` is called periodically on the calling thread, with the runs that
    /// have ended since its last call.
    func makeSideBySide(
        width: Int, stop: StopRequest, _ take: ([(index: Int, result: TrainingResult)]) -> Void
    ) throws {
        try makeSideBySide(width: width, stop: stop, by: { try $0.make(team: $1, stop: $2) }, take)
    }

}

extension Array where Element: Sendable {
    /// Executes the runs by calling `make`, `width` at a time. Each call gets a team of one thread.
    func makeSideBySide<Result: Sendable>(
        width: Int, stop: StopRequest, by make: @Sendable (Element, WorkerTeam, StopRequest) throws -> Result,
        _ take: ([(index: Int, result: Result)]) -> Void
    ) throws {
        let queue = Locked((next: 0, ended: [(index: Int, result: Result)](), failure: (any Error)?.none))
        func collect() {
            var ended: [(index: Int, result: Result)] = []
            queue.withLock { Swift.swap(&ended, &$0.ended) }
            take(ended)
        }
        // The threads are not pinned, so that they share the machine with other programs.
        try WorkerTeam(placement: .unpinned(workers: Swift.min(width, count))).run(
            { _ in
                do {
                    let evaluator = try WorkerTeam(placement: .unpinned(workers: 1))
                    while !stop.isRequested {
                        let next = queue.withLock { queue in
                            defer { queue.next += 1 }
                            return queue.failure == nil ? queue.next : count
                        }
                        guard next < count else { return }
                        let result = try make(self[next], evaluator, stop)
                        queue.withLock { $0.ended.append((next, result)) }
                    }
                } catch { queue.withLock { $0.failure = $0.failure ?? error } }
            }, whileWaiting: collect, every: 0.02)
        collect()
        if let failure = queue.withLock({ $0.failure }) { throw failure }
    }
}
