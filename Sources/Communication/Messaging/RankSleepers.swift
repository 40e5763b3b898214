internal import Platform
internal import SwitchModel
internal import Synchronization

/// Lets ranks sleep, and lets their peers wake them. Each rank has a futex word on its own cache line. While the rank
/// sleeps, the word says which event it waits for, so that other events do not wake it.
///
/// This is only a view. The fabric owns the memory, which outlives the view.
@safe package struct RankSleepers: @unchecked Sendable {
    // Sendable: the pointer never changes, and its memory is only accessed atomically.

    /// The event that a sleeping rank waits for, as a token that is never 0. Peer p has tokens 2 p + 4 and 2 p + 5.
    struct Awaited: Equatable {
        fileprivate let token: UInt32

        private init(_ token: UInt32) { self.token = token }

        /// Any action of any other rank.
        static let anything = Awaited(1)
        /// A deadline. No peer's action ends this wait.
        static let time = Awaited(2)
        /// A message from `peer`, or the arrival of `peer` at a barrier.
        static func message(from peer: Int) -> Awaited { Awaited(2 * UInt32(peer) + 4) }
        /// The moment at which `peer` has read a message from this rank.
        static func reading(by peer: Int) -> Awaited { Awaited(2 * UInt32(peer) + 5) }
    }

    private let count: Int
    /// 128 bytes for each rank: its futex word at byte 0, its `Spinning` at 8, and a reference to its log at 16.
    private let base: UnsafeMutableRawPointer
    /// The fences against lost wake-ups. A rank's word is `order.idle`, or `token | order.idle` while it sleeps.
    let order: AsymmetricFence

    /// The bytes of zeroed memory that `init` needs.
    package static func byteCount(ranks: Int) -> Int { 128 * ranks }

    /// Pass true for `sleepsOften` if even ranks with a core of their own sleep regularly, as on the wall clock.
    package init(_ cores: RankCores, sleepsOften: Bool = false, memory: UnsafeMutableRawPointer) {
        count = cores.spinning.count
        unsafe base = memory
        order = AsymmetricFence(sleepsRarely: cores.allSpin && !sleepsOften)
        for (rank, spinning) in cores.spinning.enumerated() {
            // Relaxed: no rank runs yet.
            unsafe word(rank).pointee.store(order.idle, ordering: .relaxed)
            unsafe base.storeBytes(of: spinning, toByteOffset: 128 * rank + 8, as: Spinning.self)
        }
    }

    /// How long `rank` spins before it sleeps. This is stored next to its word.
    @inline(__always) func spinning(of rank: Int) -> Spinning {
        unsafe base.load(fromByteOffset: 128 &* rank &+ 8, as: Spinning.self)
    }

    /// Makes the waits of `rank` appear in `log`, which must outlive them. Call this before the rank runs.
    func logWaits(of rank: Int, in log: ThreadLog) {
        unsafe base.storeBytes(of: .passUnretained(log), toByteOffset: 128 * rank + 16, as: Unmanaged<ThreadLog>?.self)
    }

    /// Records an activity in the rank's log, if it has one. Waits happen only during transfers, so each wait ends with
    /// `.transfer`.
    @inline(__always) private func logActivity(_ activity: Activity, _ rank: Int) {
        let log = unsafe base.load(fromByteOffset: 128 &* rank &+ 16, as: Unmanaged<ThreadLog>?.self)
        unsafe log?._withUnsafeGuaranteedRef { $0.enter(activity) }
    }

    @inline(__always) private func word(_ rank: Int) -> UnsafeMutablePointer<Atomic<UInt32>> {
        unsafe (base + 128 &* rank).assumingMemoryBound(to: Atomic<UInt32>.self)
    }

    /// Waits until `condition` holds. `awaited` is the event that can make it true. The caller must already have found
    /// the condition false. Only the thread of `rank` may call this.
    @inline(__always) func wait(_ rank: Int, for awaited: Awaited, until condition: () -> Bool) {
        logActivity(.waiting, rank)
        unsafe order.wait(at: word(rank), token: awaited.token, spinning(of: rank), until: condition)
        logActivity(.transfer, rank)
    }

    /// The first part of `wait`. Returns whether `condition` came to hold.
    @inline(__always) func spinBriefly(_ rank: Int, until condition: () -> Bool) -> Bool {
        logActivity(.waiting, rank)
        guard order.spinBriefly(spinning(of: rank), until: condition) else { return false }
        logActivity(.transfer, rank)
        return true
    }

    /// The part of `wait` that follows `spinBriefly`.
    func keepWaiting(_ rank: Int, for awaited: Awaited, until condition: () -> Bool) {
        unsafe order.keepWaiting(at: word(rank), token: awaited.token, spinning(of: rank), until: condition)
        logActivity(.transfer, rank)
    }

    /// Sleeps for at most `nanoseconds`. Returns earlier if `isOver` is true at the start, if the `awaited` event
    /// happens, or if the run ends. Only the thread of `rank` may call this.
    func sleep(_ rank: Int, nanoseconds: Int64, for awaited: Awaited = .time, unless isOver: () -> Bool) {
        let token = awaited.token | order.idle
        // Relaxed: as in `AsymmetricFence.keepWaiting`.
        unsafe word(rank).pointee.store(token, ordering: .relaxed)
        order.beforeFinalCheck()
        if !isOver() { unsafe Futex.wait(on: word(rank), while: token, nanoseconds: nanoseconds) }
        unsafe word(rank).pointee.store(order.idle, ordering: .relaxed)
    }

    /// Wakes `rank` if it is asleep waiting for `awaited`, the event that the calling thread has just caused.
    @inline(__always) func wake(_ rank: Int, from awaited: @autoclosure () -> Awaited) {
        let sleeperWord = unsafe order.loadSleeperWord(at: word(rank))
        if sleeperWord != 0 { wake(rank, sleeperWord, from: awaited()) }
    }

    @inline(never) private func wake(_ rank: Int, _ sleeperWord: UInt32, from awaited: Awaited) {
        let token = unsafe order.sleeper(at: word(rank), found: sleeperWord)
        if token == awaited.token || token == Awaited.anything.token { unsafe order.wake(at: word(rank)) }
    }

    /// Wakes all ranks that wait for `Awaited.anything`. If `leaver` is given, also wakes the ranks that wait for that
    /// rank, because it has left the run.
    func wakeAll(awaiting leaver: Int? = nil) {
        order.afterChange()
        for rank in 0..<count {
            let token = unsafe word(rank).pointee.load(ordering: .relaxed) & ~order.idle
            if token == Awaited.anything.token {
                unsafe order.wake(at: word(rank))
            } else if let leaver, token / 2 == UInt32(leaver) + 2 {
                // Both tokens of peer p, 2 p + 4 and 2 p + 5, give p + 2 when they are halved.
                unsafe order.wake(at: word(rank))
            }
        }
    }

    /// Wakes all sleeping ranks, whatever they wait for. Call this when the run ends, or when waits for the wall clock
    /// are cancelled.
    func wakeAllForEnd() {
        order.afterChange()
        for rank in 0..<count where unsafe word(rank).pointee.load(ordering: .relaxed) != order.idle {
            unsafe order.wake(at: word(rank))
        }
    }
}
