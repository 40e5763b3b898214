// Decides which thread of a process polls the link. All threads use it.

internal import Platform
internal import Synchronization

/// The lock around a `Dispatcher`. A thread sends its own packets, and polls the link while it waits.
///
/// If several threads wait, one of them drives: it polls, and rings the bells of the others. When it leaves, the next one
/// takes over. The service thread polls only while no thread drives.
final class LinkDriver: @unchecked Sendable {
    // Sendable: the lock protects the dispatcher and all variables.

    /// The longest sleeps of a polling thread, and those of a service thread that nothing needs, in nanoseconds. Even
    /// then it must notice failures, and accept long messages for ranks that compute.
    private static let naps: (inRun: UInt64, unneeded: UInt64, betweenRuns: UInt64) = (500_000, 5_000_000, 20_000_000)

    private let lock = FutexLock()
    private let dispatcher: Dispatcher
    let stalls: StallWatch
    /// The bell of each waiting thread. The first thread drives.
    private var waiters: [(ticket: Int, bell: Doorbell)] = []
    private let serviceBell = Doorbell()
    /// The number of waits so far, and whether transfers are in flight. Both change under the lock. Relaxed: without
    /// the lock, they only tell whether it is worth taking.
    private let tickets = Atomic(0)
    private let isTransferring = Atomic(false)

    init(_ dispatcher: Dispatcher, stalls: StallWatch) { (self.dispatcher, self.stalls) = (dispatcher, stalls) }

    @inline(__always) func withLock<Value>(_ body: (Dispatcher) -> Value) -> Value {
        lock.lock()
        defer {
            isTransferring.store(dispatcher.wire.isTransferring, ordering: .relaxed)
            lock.unlock()
        }
        return body(dispatcher)
    }

    /// Takes in what has arrived, without waiting. The limit keeps fast senders from holding the caller here.
    func catchUp() {
        withLock { for _ in 0..<256 where !$0.poll() { break } }
        handOver()
    }

    /// Lets the service thread finish the transfers in flight, because the caller will not poll soon.
    func handOver() { if isTransferring.load(ordering: .relaxed) { wakeService() } }

    func wakeService() { serviceBell.ring() }

    // MARK: Waiting

    /// Waits until `isDone`, which runs under the lock. `bell` should ring when its answer may have changed.
    ///
    /// `stall` is for a `StallWatch`. For the coordinator, every packet is progress, because it waits for whole epochs.
    @inline(__always) func wait(on bell: Doorbell, stall: () -> String?, until isDone: (Dispatcher) -> Bool) {
        var pace = PollPace()
        var ticket = 0
        var nap = Self.naps.inRun
        var hasRung = true
        var (watch, rounds) = (StallWatch?.none, 0)
        while true {
            let seen = bell.rings
            var (drives, hasWorked) = (false, false)
            let hasEnded = withLock { dispatcher in
                if !isDone(dispatcher) {
                    if ticket == 0 { (ticket, nap) = (join(bell), longestNap) }
                    drives = waiters[0].ticket == ticket
                    hasWorked = drives && dispatcher.poll(attempts: 8)
                    guard hasWorked && isDone(dispatcher) else { return false }
                }
                if ticket != 0 { leave(ticket) }
                return true
            }
            if hasEnded { return }
            if hasWorked {
                pace.noteWork()
                if bell === dispatcher.coordinator { watch = nil }
            } else if drives {
                pace.rest(
                    on: bell, after: seen, isTransferring: isTransferring.load(ordering: .relaxed), longestNap: nap)
            } else {
                // The sleep is short, because deadlines ring no bell.
                hasRung = bell.wait(
                    after: seen, spinNanoseconds: hasRung ? 200_000 : 0, deadline: monotonicNanoseconds() + 1_000_000)
            }
            rounds += 1
            if rounds.isMultiple(of: 16) {
                if watch == nil { watch = stalls }
                watch?.check(stall)
            }
        }
    }

    private var longestNap: UInt64 { dispatcher.bridge == nil ? Self.naps.betweenRuns : Self.naps.inRun }

    private func join(_ bell: Doorbell) -> Int {
        let ticket = tickets.load(ordering: .relaxed) + 1
        tickets.store(ticket, ordering: .relaxed)
        waiters.append((ticket, bell))
        return ticket
    }

    private func leave(_ ticket: Int) {
        let place = waiters.firstIndex { $0.ticket == ticket }!
        waiters.remove(at: place)
        if place == 0 { waiters.first?.bell.ring() }
        if waiters.isEmpty && dispatcher.servesRequests { wakeService() }
    }

    // MARK: The service thread

    /// Polls whenever the link needs it and no other thread does. Closes the link once all processes have said goodbye.
    func serve() {
        var pace = PollPace()
        var isNeeded = true
        var nap = Self.naps.betweenRuns
        var seen = serviceBell.rings
        while true {
            let known = tickets.load(ordering: .relaxed)
            if !isNeeded {
                let end = monotonicNanoseconds() + max(nap, Self.naps.unneeded)
                if !serviceBell.wait(after: seen, deadline: end), known != tickets.load(ordering: .relaxed) { continue }
                pace.noteWork()
            }
            seen = serviceBell.rings
            var hasWorked = false
            let hasEnded = withLock { dispatcher in
                hasWorked = waiters.isEmpty && dispatcher.poll()
                isNeeded = waiters.isEmpty && (hasWorked || dispatcher.wire.isTransferring || dispatcher.servesRequests)
                nap = longestNap
                if dispatcher.hasEnded { dispatcher.wire.close() }
                return dispatcher.hasEnded
            }
            if hasEnded { return }
            if hasWorked {
                pace.noteWork()
            } else if isNeeded {
                pace.rest(
                    on: serviceBell, after: seen, isTransferring: isTransferring.load(ordering: .relaxed),
                    longestNap: nap)
            }
        }
    }
}
