// Keeps the threads that help with the loops of `Blocks`.

internal import CPlatformShims
internal import Glibc
internal import Synchronization

/// A pool of helper threads, which serves one caller at a time. The threads start when a loop needs them, and sleep
/// between loops. They exit after 200 ms without work, so that the library leaves no idle threads in its host program.
///
/// The caller works on the loop too, and waits only for tasks that a helper has claimed. So a loop finishes even if no
/// helper starts.
@safe final class SpareThreads: @unchecked Sendable {
    // Sendable: only the thread that has set `isBusy` uses `owningProcess`, and writes `task` and `taskCount`.
    // A helper reads those two only between its claim of a task and its report to `unfinished`.

    private static let shared = SpareThreads()
    private static let idleNanoseconds: Int64 = 200_000_000
    /// See `Blocks.limitThreads`. Relaxed: it publishes no other data.
    static let requestedLimit = Atomic(Int.max)

    /// The maximum number of threads for one loop, including the caller.
    private var limit: Int { min(affordableCount, Self.requestedLimit.load(ordering: .relaxed)) }
    private let affordableCount = (try? Topology.ignoringLoad())?.affordableHelperCount ?? 1
    private let isBusy = Atomic(false)
    /// The number of helper threads. Relaxed: if the count is outdated, a loop merely gets fewer helpers.
    private let liveThreadCount = Atomic(0)
    /// The process that started the threads. The child of a `fork` has none of them.
    private var owningProcess = getpid()
    /// The body of the current loop, which takes the number of a task.
    private var task: UnsafePointer<(Int) -> Void>? = nil
    private var taskCount = 0
    /// The number of unclaimed tasks, as the bits of an Int64. It becomes negative when threads try to claim a task and
    /// none is left.
    private let unclaimed = PaddedCounter()
    /// The number of tasks that have not been reported as finished. The caller sleeps on it.
    private let unfinished = Futex(0)
    /// The number of loops so far. Idle helpers sleep on it.
    private let generation = Futex(0)

    /// The maximum number of threads for a loop that this thread starts, including this thread.
    ///
    /// A pinned thread gets no helpers, because the other cores belong to the rest of its team.
    static var count: Int { Affinity.ofCallingThread().count > 1 ? shared.limit : 1 }

    /// Calls `task` once with each number below `tasks`.
    static func run(tasks: Int, _ task: (Int) -> Void) {
        if tasks > 1, count > 1, shared.tryRun(tasks, task) { return }
        for number in 0..<tasks { task(number) }
    }

    /// Runs the tasks. Returns false at once if the threads are helping another caller.
    private func tryRun(_ tasks: Int, _ body: (Int) -> Void) -> Bool {
        // Acquires the state of the previous caller: pairs with the releasing store below.
        guard isBusy.compareExchange(expected: false, desired: true, ordering: .acquiring).exchanged else {
            return false
        }
        defer { isBusy.store(false, ordering: .releasing) }
        withoutActuallyEscaping(body) { body in
            unsafe withUnsafePointer(to: body) { body in
                unsafe task = body
                taskCount = tasks
                // Relaxed: published by `unclaimed`.
                unsafe unfinished.word.pointee.store(UInt32(tasks), ordering: .relaxed)
                // Releases the task: pairs with the acquire in `claim`.
                unclaimed.value.store(UInt64(tasks), ordering: .releasing)
                wakeOrStart(helpers: min(tasks, limit) - 1)
                runAndReportTasks()
                awaitEnd()
            }
        }
        return true
    }

    private func wakeOrStart(helpers: Int) {
        if owningProcess != getpid() {
            owningProcess = getpid()
            liveThreadCount.store(0, ordering: .relaxed)
        }
        // Releases `unclaimed`: pairs with the acquiring load in `serve`.
        unsafe generation.word.pointee.add(1, ordering: .releasing)
        let existing = liveThreadCount.load(ordering: .relaxed)
        if existing > 0 { unsafe Futex.wake(helpers, on: generation.word) }
        for _ in min(existing, helpers)..<helpers {
            var thread = pthread_t()
            guard unsafe startThread(&thread, Self.main, nil) == 0 else { return }
            pthread_detach(thread)
            liveThreadCount.add(1, ordering: .relaxed)
        }
    }

    private func awaitEnd() {
        var backoff = Backoff(threads: limit)
        while true {
            // Acquires the writes of the tasks: pairs with the release in `runAndReportTasks`.
            let left = unsafe unfinished.word.pointee.load(ordering: .acquiring)
            if left == 0 { return }
            if !backoff.pauseBriefly() { unfinished.wait(while: left) }
        }
    }

    private static let main: @convention(c) (UnsafeMutableRawPointer?) -> UnsafeMutableRawPointer? = { _ in
        SpareThreads.shared.serve()
        return nil
    }

    private func serve() {
        unsafe relaxed_name_thread("relaxed-spare")
        while true {
            // Acquires `unclaimed`: pairs with the release in `wakeOrStart`.
            let seen = unsafe generation.word.pointee.load(ordering: .acquiring)
            runAndReportTasks()
            // The thread does not spin, because a team may need its core next.
            if unsafe !Futex.wait(on: generation.word, while: seen, nanoseconds: Self.idleNanoseconds) { break }
        }
        liveThreadCount.subtract(1, ordering: .relaxed)
    }

    /// Runs tasks until none is left to claim.
    private func runAndReportTasks() {
        guard let first = claim() else { return }
        let finished = runTasks(from: first)
        // Releases the writes of the tasks: pairs with the acquiring load in `awaitEnd`.
        if unsafe unfinished.word.pointee.subtract(finished, ordering: .releasing).newValue == 0 {
            unfinished.wakeAll()
        }
    }

    /// Returns the number of tasks that it ran. Not inlined: the thread must drop its reference to the task before it
    /// reports to the caller.
    @inline(never)
    private func runTasks(from first: Int) -> UInt32 {
        let body = unsafe task!.pointee
        var finished: UInt32 = 1
        body(first)
        while let number = claim() {
            body(number)
            finished += 1
        }
        return finished
    }

    private func claim() -> Int? {
        // Acquires the task: pairs with the releasing store in `tryRun`.
        let left = Int(truncatingIfNeeded: unclaimed.value.wrappingSubtract(1, ordering: .acquiring).oldValue)
        return left > 0 ? taskCount - left : nil
    }
}

extension Topology {
    /// The maximum number of threads for reading the data, or for another pass over it.
    ///
    /// Under `ulimit -v`, the threads' stacks and malloc arenas may take at most an eighth of the free address space.
    package var affordableHelperCount: Int {
        // A stack of 8 MiB, and an arena of 64 MiB.
        let addressBytesPerThread = 72 << 20
        return max(1, min(defaultWorkerCount, (availableAddressBytes() ?? .max) / 8 / addressBytesPerThread))
    }
}
