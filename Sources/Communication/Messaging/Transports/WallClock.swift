internal import CPlatformShims
internal import Glibc
internal import Platform
internal import SwitchModel

/// The state that all ranks share on the wall clock: the real time, and the reservations of the switch's ports.
///
/// Each rank keeps a due time: the time at which it would be if the operating system had never woken it late. Its
/// messages count as posted at the due time, and take the ports in that order. So late wake-ups do not add up.
final class WallClock: Sendable {
    let ports: ReservationBook
    let cost: NetworkCost
    /// The value of `runTime` when the fabric was created. The run's time counts from there.
    private let origin: UInt64
    private let runTime: RunTime

    /// Each rank's due time at a barrier, in two rows that successive barriers use in turn. One row would not be
    /// enough, because a rank may reach the next barrier while others still read the times of the current one.
    private let barrierDueTimes: PageBuffer<Double>
    private let rankCount: Int

    init(count: Int, cost: NetworkCost, gate: PauseGate) throws(InputError) {
        barrierDueTimes = try PageBuffer(count: 2 * count)
        rankCount = count
        ports = ReservationBook(ranks: count, cost: cost)
        self.cost = cost
        runTime = gate.time
        origin = runTime.nanoseconds
    }

    /// Seconds since the run began, pauses excluded.
    var seconds: Double { Double(runTime.nanoseconds - origin) / 1e9 }

    /// Records when this rank is due at barrier number `barrier`. Call this before that barrier, which makes the value
    /// visible to the other ranks.
    func announce(dueSeconds: Double, barrier: Int, rank: Int) {
        unsafe barrierDueTimes.pointer[(barrier % 2) * rankCount + rank] = dueSeconds
    }

    /// When the last rank should have reached barrier number `barrier`. Call this between that barrier and the next.
    func latestDueSeconds(barrier: Int) -> Double {
        (0..<rankCount).reduce(0) { unsafe max($0, barrierDueTimes.pointer[(barrier % 2) * rankCount + $1]) }
    }

    /// Waits until `seconds` reaches `deadline`. It calls `sleep` for most of the wait, and spins or yields for the
    /// rest. Returns by how many seconds it is late, or nil if `isOver` has ended the wait early.
    func wait(
        until deadline: Double, _ spinning: Spinning, or isOver: () -> Bool, sleep: (_ nanoseconds: Int64) -> Void
    ) -> Double? {
        // A sleep may end late by about this much, so the thread stays awake for the rest of the wait.
        let awakeSeconds = 100e-6
        // Keeps the nanoseconds of one sleep within Int64.
        let longestSleepSeconds = 1e6
        while true {
            let remaining = deadline - seconds
            if remaining <= 0 { return -remaining }
            if isOver() { return nil }
            if remaining > awakeSeconds {
                sleep(Int64(min(remaining - awakeSeconds, longestSleepSeconds) * 1e9))
            } else if spinning == .never {
                sched_yield()
            } else {
                relaxed_pause()
            }
        }
    }

    /// Asks the kernel to wake the calling thread at most 1,000 ns late, instead of its default of 50,000 ns.
    static func reduceTimerSlack() { relaxed_set_timer_slack(1_000) }
}

/// Processor time of the calling thread, in seconds.
package func threadSeconds() -> Double {
    var time = timespec()
    unsafe clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
    return Double(time.tv_sec) + Double(time.tv_nsec) / 1e9
}
