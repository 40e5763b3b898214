// Executes several runs concurrently, each on its own thread. The main thread uses this code.

internal import Glibc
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
        try SideBySide().make(self, width: width, stop: stop, by: { try $0.make(team: $1, stop: $2) }, take)
    }
}

/// Threads that make one job each at a time. They are kept between calls, because starting them can take longer than
/// the trials of a study. They are not pinned, so that they share the machine with other programs.
final class SideBySide: Sendable {
    private let team = Locked(WorkerTeam?.none)
    /// For each thread of `team`, the team of one thread that evaluates its jobs.
    private let evaluators = Locked([Int: WorkerTeam]())
    private let free = Locked(FreeCores())

    /// How many cores other programs leave, as far as the latest jobs have shown.
    var freeCores: Double { free.withLock { $0.count } }

    /// Executes `jobs` by calling `make`, `width` at a time. Each call gets a team of one thread. `take` is called
    /// periodically on the calling thread, with the jobs that have ended since its last call.
    func make<Job: Sendable, Result: Sendable>(
        _ jobs: [Job], width: Int, stop: StopRequest,
        by make: @Sendable (Job, WorkerTeam, StopRequest) throws -> Result,
        _ take: ([(index: Int, result: Result)]) -> Void
    ) throws {
        let threadCount = min(width, jobs.count)
        let queue = Locked((next: 0, ended: [(index: Int, result: Result)](), failure: (any Error)?.none))
        func collect() {
            var ended: [(index: Int, result: Result)] = []
            queue.withLock { swap(&ended, &$0.ended) }
            take(ended)
        }
        let team = try threads(atLeast: threadCount)
        let start = realClock()
        let startOfProcessor = clock()
        // The time for which the threads were busy, summed. `FreeCores` compares it with their processor time.
        let wantedSeconds = Locked(0.0)
        team.run(
            { rank in
                guard rank < threadCount else { return }
                defer { wantedSeconds.withLock { $0 += realClock() - start } }
                do {
                    let evaluator = try evaluators.withLock { $0[rank] } ?? WorkerTeam(placement: .unpinned(workers: 1))
                    evaluators.withLock { $0[rank] = evaluator }
                    while !stop.isRequested {
                        // After a failure, no further job starts.
                        let next = queue.withLock { queue in
                            defer { queue.next += 1 }
                            return queue.failure == nil ? queue.next : jobs.count
                        }
                        guard next < jobs.count else { return }
                        let result = try make(jobs[next], evaluator, stop)
                        queue.withLock { $0.ended.append((next, result)) }
                    }
                } catch { queue.withLock { $0.failure = $0.failure ?? error } }
            }, whileWaiting: collect, every: 0.02)
        let received = Double(clock() - startOfProcessor) / Double(CLOCKS_PER_SEC)
        free.withLock {
            $0.note(seconds: realClock() - start, wanted: wantedSeconds.withLock { $0 }, received: received)
        }
        collect()
        if let failure = queue.withLock({ $0.failure }) { throw failure }
    }

    private func threads(atLeast count: Int) throws(InputError) -> WorkerTeam {
        if let known = team.withLock({ $0 }), known.count >= count { return known }
        let larger = try WorkerTeam(placement: .unpinned(workers: count))
        team.withLock { $0 = larger }
        return larger
    }
}
