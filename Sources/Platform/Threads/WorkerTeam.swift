// Runs training on threads that are pinned to CPUs. One calling thread, usually the main one, calls `run`. The loop
// that waits for work and the work itself run on the workers.

internal import CPlatformShims
internal import Glibc
internal import Synchronization

/// N persistent threads, each pinned to its CPU. They run one body at a time, once per rank.
///
/// The workers may far outnumber the CPUs. They sleep between runs, and end when the team is deallocated, which waits for them.
public final class WorkerTeam: Sendable {
    /// The places of the workers. Worker `rank` has the place `placement.workers[rank]`.
    public let placement: Placement
    /// The number of workers.
    public var count: Int { placement.workers.count }

    private let shared: Shared
    private let threads: [pthread_t]

    /// The approximate bytes that a running worker thread takes beyond its start-up memory. This measured figure covers
    /// stack pages and the C library's per-thread data.
    public static let threadBytes = 16 << 10

    /// Starts one thread per worker of `placement`, pins it to its CPU and checks that the kernel has done so. Where NUMA is available, the
    /// thread gets its memory from its memory node.
    ///
    /// Throws if the kernel refuses to pin a thread; the error names the rank and the CPU. Also throws if the kernel
    /// refuses to start more threads; the error names the number of threads that were started.
    public init(placement: Placement) throws(InputError) {
        precondition(!placement.workers.isEmpty, "a team of no workers")
        if placement.workers.count > 1_000, placement.workers.count > Self.mostThreads {
            throw InputError(
                at: "the number of workers", found: "\(placement.workers.count)",
                expected: "at most \(Self.mostThreads), the threads that this kernel allows")
        }
        self.placement = placement
        let shared = Shared(count: placement.workers.count)
        self.shared = shared
        var threads: [pthread_t] = []
        for worker in placement.workers {
            var thread = pthread_t()
            let start = unsafe Unmanaged.passRetained(Start(shared: shared, rank: worker.rank))
            let failure = unsafe pthread_create(
                &thread, nil,
                { argument in
                    let start = unsafe Unmanaged<Start>.fromOpaque(argument!).takeRetainedValue()
                    start.shared.work(rank: start.rank)
                    return nil
                }, start.toOpaque())
            guard failure == 0 else {
                unsafe start.release()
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

        let refusals = Locked<[Int: String]>([:])
        run { rank in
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

    /// A stack takes two mappings.
    private static var mostThreads: Int {
        let limits = [("vm/max_map_count", 2), ("kernel/threads-max", 1), ("kernel/pid_max", 1)]
        return limits.compactMap { name, each in MachineFiles(root: "/").integer("/proc/sys/" + name).map { $0 / each }
        }.min() ?? .max
    }

    deinit {
        shared.stop()
        for thread in threads { pthread_join(thread, nil) }
    }

    /// Runs `body(rank)` once on every worker and returns the duration in seconds when all have finished. Until then, calls `whileWaiting` on
    /// the calling thread about every `seconds` seconds.
    ///
    /// The duration begins when the last worker has arrived at the start, so it excludes waking the threads, and ends when the last worker has
    /// finished. Must not be called by two threads at once, nor from a body.
    @discardableResult
    public func run(
        _ body: @Sendable (_ rank: Int) -> Void, whileWaiting: () -> Void = {}, every seconds: Double = 1e6
    ) -> Double {
        withoutActuallyEscaping(body) { body in
            start(body)
            while !awaitEnd(whileWaiting: whileWaiting, every: seconds) {}
            return shared.seconds
        }
    }

    /// The CPU to which each worker is still pinned, by rank; nil if it is not pinned. Linux removes the pinning permanently if the CPU goes
    /// offline. Has the same restrictions as `run`.
    public func pinnedCPUs() -> [Int?] {
        let found = Locked(placement.workers.map(\.cpu))
        if placement.workers.allSatisfy({ $0.cpu == nil }) { return found.withLock { $0 } }
        // Only a thread that has lost its CPU takes the lock, because 128 threads would queue for it.
        run { [placement] rank in
            guard let cpu = placement.workers[rank].cpu, Affinity.ofCallingThread() != [cpu] else { return }
            found.withLock { $0[rank] = nil }
        }
        return found.withLock { $0 }
    }

    /// Starts `body(rank)` on every worker and returns at once. Call `awaitEnd` afterwards. Has the same restrictions as `run`.
    public func start(_ body: @escaping @Sendable (_ rank: Int) -> Void) { shared.begin(body) }

    /// Waits for the body that `start` has started. Returns true when all workers have finished it, or false as soon as
    /// one of them has called `callBack`. Calls `whileWaiting` about every `seconds` seconds.
    public func awaitEnd(whileWaiting: () -> Void = {}, every seconds: Double = 1e6) -> Bool {
        precondition(seconds > 0, "whileWaiting every \(seconds) seconds")
        return shared.waitUntilDone(calling: whileWaiting, everyNanoseconds: UInt64(min(seconds, 1e6) * 1e9) + 1)
    }

    /// Makes the current or next call of `awaitEnd` return. A worker calls this from a body.
    public func callBack() { shared.callBack() }
}

/// The argument of a new thread.
private final class Start: Sendable {
    let shared: Shared
    let rank: Int

    init(shared: Shared, rank: Int) {
        self.shared = shared
        self.rank = rank
    }
}

/// The state that the caller and the workers of a team share.
private final class Shared: @unchecked Sendable {
    // Sendable: the caller writes `body` and `stopping` only while no worker reads them: after the acquire of `done` and before the release of
    // `generation`. Everything else is atomic.

    private let count: Int
    private var body: (@Sendable (Int) -> Void)?
    private var stopping = false
    private let generation = Futex(0)
    /// 0 while the workers work, 1 when they have finished, 2 when one of them has called back.
    private let done = Futex(1)
    private let start: Barrier
    private let remaining = PaddedCounter()
    private let lastArrival = PaddedCounter()
    private let lastEnd = PaddedCounter()

    init(count: Int) {
        self.count = count
        start = Barrier(count: count)
    }

    // MARK: The caller's side

    func begin(_ body: @escaping @Sendable (Int) -> Void) {
        // Acquires the writes of the previous run: pairs with the release of the last worker that finished.
        let idle = unsafe done.word.pointee.compareExchange(expected: 1, desired: 0, ordering: .acquiring).exchanged
        precondition(idle, "a team runs one body at a time")
        self.body = body
        // Relaxed: published by the generation.
        remaining.value.store(UInt64(count), ordering: .relaxed)
        lastArrival.value.store(0, ordering: .relaxed)
        lastEnd.value.store(0, ordering: .relaxed)
        advance()
    }

    func waitUntilDone(calling whileWaiting: () -> Void, everyNanoseconds period: UInt64) -> Bool {
        var next = monotonicNanoseconds() + period
        while true {
            // Acquires the writes of the worker that called back: pairs with the release in `callBack`.
            if unsafe done.word.pointee.compareExchange(expected: 2, desired: 0, ordering: .acquiring).exchanged {
                return false
            }
            // Acquires the workers' writes: pairs with the release of the last worker that finished.
            if unsafe done.word.pointee.load(ordering: .acquiring) == 1 { break }
            let now = monotonicNanoseconds()
            if now < next {
                unsafe Futex.wait(on: done.word, while: 0, nanoseconds: Int64(next - now))
            } else {
                whileWaiting()
                next = monotonicNanoseconds() + period
            }
        }
        body = nil
        return true
    }

    func callBack() {
        // Releases the body's writes: pairs with the acquire in `waitUntilDone`.
        _ = unsafe done.word.pointee.compareExchange(expected: 0, desired: 2, ordering: .releasing)
        done.wakeAll()
    }

    /// The duration of the last run.
    var seconds: Double {
        // Relaxed: the acquire of `done` has already ordered the workers' last writes.
        Double(lastEnd.value.load(ordering: .relaxed) - lastArrival.value.load(ordering: .relaxed)) / 1e9
    }

    func stop() {
        stopping = true
        advance()
    }

    private func advance() {
        // Releases the body and the counters: pairs with the acquiring load in `work`.
        unsafe generation.word.pointee.add(1, ordering: .releasing)
        generation.wakeAll()
    }

    // MARK: The workers' side

    func work(rank: Int) {
        unsafe relaxed_name_thread("relaxed-\(rank)")
        var seen: UInt32 = 0
        while true {
            // An idle worker spins only briefly, because another team may need its core.
            var backoff = Backoff(threads: count + 1)
            // Acquires the body and the counters: pairs with the release in `advance`.
            while unsafe generation.word.pointee.load(ordering: .acquiring) == seen {
                if !backoff.pauseBriefly() { generation.wait(while: seen) }
            }
            seen &+= 1
            if stopping { return }
            runBody(rank)
            // Acquire and release: the last worker passes on the writes of all.
            if remaining.value.subtract(1, ordering: .acquiringAndReleasing).newValue == 0 {
                // Releases all workers' writes: pairs with the acquiring loads of the caller.
                unsafe done.word.pointee.store(1, ordering: .releasing)
                done.wakeAll()
            }
        }
    }

    /// Not inlined: the worker must drop its reference to the body before it reports that it has finished.
    @inline(never)
    private func runBody(_ rank: Int) {
        // Relaxed: the caller reads the maximum after all workers have finished, which orders it.
        lastArrival.value.max(monotonicNanoseconds(), ordering: .relaxed)
        start.wait(rank: rank)
        body!(rank)
        lastEnd.value.max(monotonicNanoseconds(), ordering: .relaxed)
    }
}
