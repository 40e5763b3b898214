// Runs training on threads that are pinned to CPUs. One calling thread, usually the main one, calls `run`. The loop
// that waits for work and the work itself run on the workers.

internal import CPlatformShims
internal import Glibc
internal import Synchronization

/// N persistent threads, each pinned to its CPU. They run one body at a time, once per rank.
///
/// The workers may far outnumber the CPUs. They sleep between runs, and end when the team is deallocated, which waits
/// for them.
public final class WorkerTeam: Sendable {
    /// The CPU and the memory node of each worker. Worker `rank` is described by `placement.workers[rank]`.
    package let placement: Placement
    /// The number of workers.
    public var count: Int { placement.workers.count }

    private let state: TeamState
    private let threads: [pthread_t]

    /// The approximate number of bytes that a worker thread uses while it runs, in addition to its start-up memory.
    /// This was measured, and covers stack pages and the C library's per-thread data.
    package static let threadBytes = 16 << 10

    /// Starts one thread per worker of `placement`, pins it to its CPU and checks that the kernel has done so. Where
    /// NUMA is available, the thread gets its memory from its memory node.
    ///
    /// Throws if the kernel refuses to pin a thread; the error names the rank and the CPU. Also throws if the kernel
    /// refuses to start more threads; the error names the number of threads that were started.
    public init(placement: Placement) throws(InputError) {
        precondition(!placement.workers.isEmpty, "a team of no workers")
        // The kernel's limits are read from files, and only for large teams.
        if placement.workers.count > 1_000, placement.workers.count > Self.threadLimit {
            throw InputError(
                at: "the number of workers", found: "\(placement.workers.count)",
                expected: "at most \(Self.threadLimit), the threads that this kernel allows")
        }
        self.placement = placement
        let state = TeamState(count: placement.workers.count)
        self.state = state
        var threads: [pthread_t] = []
        for worker in placement.workers {
            var thread = pthread_t()
            let argument = unsafe Unmanaged.passRetained(ThreadArgument(state: state, rank: worker.rank))
            let failure = unsafe startThread(
                &thread,
                { pointer in
                    let argument = unsafe Unmanaged<ThreadArgument>.fromOpaque(pointer!).takeRetainedValue()
                    argument.state.work(rank: argument.rank)
                    return nil
                }, argument.toOpaque())
            guard failure == 0 else {
                unsafe argument.release()
                self.threads = threads
                throw InputError(
                    at: "the number of workers",
                    found: "\(placement.workers.count), but only \(threads.count) threads could be started "
                        + "(\(describe(errorNumber: failure)))",
                    expected: "fewer threads")
            }
            threads.append(thread)
        }
        self.threads = threads
        try pinWorkers()
    }

    /// A team whose only worker is the calling thread, for work that takes less time than starting a thread. `run` then
    /// returns 0.
    package init(onCallingThread: Void) {
        placement = .unpinned(workers: 1)
        state = TeamState(count: 1)
        threads = []
    }

    /// Lets each worker pin itself to its CPU and prefer its memory node. Throws for the lowest rank that the kernel
    /// refuses.
    private func pinWorkers() throws(InputError) {
        let refusals = Locked<[Int: String]>([:])
        run { [placement] rank in
            let worker = placement.workers[rank]
            if let cpu = worker.cpu, let refusal = Affinity.pinCallingThread(to: cpu) {
                refusals.withLock { $0[rank] = "CPU \(cpu) refused by the kernel (\(refusal))" }
            }
            if let node = worker.memoryNode { NUMA.preferCallingThread(node: node) }
        }
        if let (rank, refusal) = refusals.withLock({ $0 }).min(by: { $0.key < $1.key }) {
            throw InputError(
                at: "worker \(rank)", found: refusal,
                expected: "a CPU on which this process may run; \(Setting.placement) none runs without pinning")
        }
    }

    /// The most threads that the kernel's limits allow. The stack of each thread takes two memory mappings.
    private static var threadLimit: Int {
        let limits = [("vm/max_map_count", 2), ("kernel/threads-max", 1), ("kernel/pid_max", 1)]
        let files = MachineFiles(root: "/")
        let counts = limits.compactMap { name, perThread in files.integer("/proc/sys/" + name).map { $0 / perThread } }
        return counts.min() ?? .max
    }

    deinit {
        state.stop()
        for thread in threads { pthread_join(thread, nil) }
    }

    /// Runs `body(rank)` once on every worker and returns the duration in seconds when all have finished. Until then,
    /// calls `whileWaiting` on the calling thread about every `seconds` seconds. Default: about 12 days.
    ///
    /// The duration begins when the last worker has arrived at the start, so it excludes waking the threads, and ends
    /// when the last worker has finished. Must not be called by two threads at once, nor from a body.
    @discardableResult
    public func run(
        _ body: @Sendable (_ rank: Int) -> Void, whileWaiting: () -> Void = {}, every seconds: Double = 1e6
    ) -> Double {
        withoutActuallyEscaping(body) { body in
            start(body)
            while !awaitEnd(whileWaiting: whileWaiting, every: seconds) {}
            return state.seconds
        }
    }

    /// The CPU to which each worker is still pinned, by rank; nil if it is not pinned. Linux removes the pinning
    /// permanently if the CPU goes offline. Has the same restrictions as `run`.
    package func pinnedCPUs() -> [Int?] {
        let cpus = Locked(placement.workers.map(\.cpu))
        if placement.workers.allSatisfy({ $0.cpu == nil }) { return cpus.withLock { $0 } }
        // Only a worker that has lost its pinning takes the lock. If every worker reported its CPU, all of them would
        // queue for the lock.
        run { [placement] rank in
            guard let cpu = placement.workers[rank].cpu, Affinity.ofCallingThread() != [cpu] else { return }
            cpus.withLock { $0[rank] = nil }
        }
        return cpus.withLock { $0 }
    }

    /// Starts `body(rank)` on every worker and returns at once. Call `awaitEnd` afterwards. Has the same restrictions
    /// as `run`.
    package func start(_ body: @escaping @Sendable (_ rank: Int) -> Void) {
        threads.isEmpty ? body(0) : state.begin(body)
    }

    /// Waits for the body that `start` has started. Returns true when all workers have finished it, or false as soon as
    /// one of them has called `callBack`. Calls `whileWaiting` about every `seconds` seconds.
    package func awaitEnd(whileWaiting: () -> Void = {}, every seconds: Double = 1e6) -> Bool {
        precondition(seconds > 0, "whileWaiting every \(seconds) seconds")
        // The limit of about 12 days prevents an overflow, and adding 1 prevents a period of 0.
        let mostSeconds = 1e6
        let nanosecondsPerSecond = 1e9
        let period = UInt64(min(seconds, mostSeconds) * nanosecondsPerSecond) + 1
        return state.waitUntilDone(calling: whileWaiting, everyNanoseconds: period)
    }

    /// Makes the current or next call of `awaitEnd` return false while the body still runs. A worker calls this.
    package func callBack() { state.callBack() }
}

/// The argument of a new thread.
private final class ThreadArgument: Sendable {
    let state: TeamState
    let rank: Int

    init(state: TeamState, rank: Int) {
        self.state = state
        self.rank = rank
    }
}

/// The state that the caller and the workers of a team share.
private final class TeamState: @unchecked Sendable {
    // Sendable: the caller writes `body` and `isStopping` only while no worker reads them: after the acquire of
    // `status` and before the release of `generation`. Everything else is atomic.

    // The values of `status`.
    private static var running: UInt32 { 0 }
    private static var finished: UInt32 { 1 }
    private static var calledBack: UInt32 { 2 }

    private let count: Int
    private var body: (@Sendable (Int) -> Void)?
    private var isStopping = false
    /// The number of times that the workers have been woken. They sleep on it between runs.
    private let generation = Futex(0)
    /// The word on which the caller sleeps while the workers run.
    private let status = Futex(TeamState.finished)
    private let startBarrier: Barrier
    private let unfinishedCount = PaddedCounter()
    /// When the last worker reached the start barrier and when the last one finished, in nanoseconds.
    private let lastArrival = PaddedCounter()
    private let lastEnd = PaddedCounter()

    init(count: Int) {
        self.count = count
        startBarrier = Barrier(count: count)
    }

    // MARK: The caller's side

    func begin(_ body: @escaping @Sendable (Int) -> Void) {
        // Acquires the writes of the previous run: pairs with the release of the last worker that finished.
        let wasIdle = changeStatus(from: Self.finished, to: Self.running)
        precondition(wasIdle, "a team runs one body at a time")
        self.body = body
        // Relaxed: published by the generation.
        unfinishedCount.value.store(UInt64(count), ordering: .relaxed)
        lastArrival.value.store(0, ordering: .relaxed)
        lastEnd.value.store(0, ordering: .relaxed)
        wakeWorkers()
    }

    func waitUntilDone(calling whileWaiting: () -> Void, everyNanoseconds period: UInt64) -> Bool {
        var next = monotonicNanoseconds() + period
        while true {
            // Acquires the writes of the worker that called back: pairs with the release in `callBack`.
            if changeStatus(from: Self.calledBack, to: Self.running) { return false }
            // Acquires the workers' writes: pairs with the release of the last worker that finished.
            if unsafe status.word.pointee.load(ordering: .acquiring) == Self.finished { break }
            let now = monotonicNanoseconds()
            if now < next {
                unsafe Futex.wait(on: status.word, while: Self.running, nanoseconds: Int64(next - now))
            } else {
                whileWaiting()
                next = monotonicNanoseconds() + period
            }
        }
        body = nil
        return true
    }

    /// Sets `status` to `new` if it is `old`, with acquiring order. Returns whether it did.
    private func changeStatus(from old: UInt32, to new: UInt32) -> Bool {
        unsafe status.word.pointee.compareExchange(expected: old, desired: new, ordering: .acquiring).exchanged
    }

    func callBack() {
        // Releases the body's writes: pairs with the acquire in `waitUntilDone`.
        _ = unsafe status.word.pointee.compareExchange(
            expected: Self.running, desired: Self.calledBack, ordering: .releasing)
        status.wakeAll()
    }

    /// The duration of the last run.
    var seconds: Double {
        // Relaxed: the acquire of `status` has already ordered the workers' last writes.
        Double(lastEnd.value.load(ordering: .relaxed) - lastArrival.value.load(ordering: .relaxed)) / 1e9
    }

    func stop() {
        isStopping = true
        wakeWorkers()
    }

    private func wakeWorkers() {
        // Releases the body and the counters: pairs with the acquiring load in `work`.
        unsafe generation.word.pointee.add(1, ordering: .releasing)
        generation.wakeAll()
    }

    // MARK: The workers' side

    func work(rank: Int) {
        unsafe relaxed_name_thread("relaxed-\(rank)")
        var seen: UInt32 = 0
        while true {
            // An idle worker spins only briefly, because another team may need its core. The + 1 is the caller.
            var backoff = Backoff(threads: count + 1)
            // Acquires the body and the counters: pairs with the release in `wakeWorkers`.
            while unsafe generation.word.pointee.load(ordering: .acquiring) == seen {
                if !backoff.pauseBriefly() { generation.wait(while: seen) }
            }
            seen &+= 1
            if isStopping { return }
            runBody(rank)
            // Acquire and release: the last worker to finish acquires the writes of all the others, and passes them on
            // below.
            if unfinishedCount.value.subtract(1, ordering: .acquiringAndReleasing).newValue == 0 {
                // Releases all workers' writes: pairs with the acquiring loads of the caller.
                unsafe status.word.pointee.store(Self.finished, ordering: .releasing)
                status.wakeAll()
            }
        }
    }

    /// Not inlined: the worker must drop its reference to the body before it reports that it has finished.
    @inline(never)
    private func runBody(_ rank: Int) {
        // Relaxed: the caller reads the maximum only after all workers have finished, and that wait orders the
        // accesses.
        lastArrival.value.max(monotonicNanoseconds(), ordering: .relaxed)
        startBarrier.wait(rank: rank)
        body!(rank)
        lastEnd.value.max(monotonicNanoseconds(), ordering: .relaxed)
    }
}
