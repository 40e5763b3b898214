// Records what a thread does in real time. Only that thread writes the log. The coordinator reads it while the thread
// pauses or after it has ended.

internal import Platform
package import Synchronization

/// An `ActivityLog` that reads the clock itself, once for each change of activity.
@safe package final class ThreadLog: @unchecked Sendable {
    // Sendable: pauses and the end of the run separate the thread's writes from the coordinator's reads.

    /// Real time without the pauses of a run. All threads of the run share one.
    @safe package struct Clock {
        private let stamps = StampClock.best
        private let secondsPerTick: Double
        private let origin: UInt64
        private let paused: UnsafePointer<Atomic<UInt64>>

        /// `paused` points to the total nanoseconds of all pauses. It must stay valid while the clock is used.
        package init(paused: UnsafePointer<Atomic<UInt64>>) {
            unsafe self.paused = paused
            secondsPerTick = 1 / stamps.ticksPerSecond
            origin = stamps.now()
        }

        /// Relaxed: the count changes only in pauses, and threads acquire it when they continue.
        package var seconds: Double {
            let ticks = Int64(truncatingIfNeeded: stamps.aboutNow() &- origin)
            let pausedNanoseconds = unsafe Int64(truncatingIfNeeded: paused.pointee.load(ordering: .relaxed))
            return Double(ticks) * secondsPerTick - Double(pausedNanoseconds) * 1e-9
        }
    }

    /// Unchecked, because Swift's check for exclusive access would double the cost of recording a change.
    @exclusivity(unchecked) private var storage: ActivityLog
    private let clock: Clock
    /// Keeps the logs of different threads on different cache lines.
    private let padding = InlineArray<16, UInt64>(repeating: 0)

    /// Creates the log for one of `threads` threads. All of them together store about `keptEvents` changes of activity,
    /// but each at least 16. If `keptEvents` is 0, the log has only the totals.
    package init(keptEvents: Int, threads: Int, _ clock: Clock) {
        unsafe storage = ActivityLog(capacity: keptEvents == 0 ? 0 : max(16, keptEvents / threads))
        self.clock = clock
    }

    package var log: ActivityLog { unsafe storage }

    package func begin() { unsafe storage.begin(at: clock.seconds) }

    package func enter(_ activity: Activity) {
        if unsafe storage.current != activity { unsafe storage.enter(activity, at: clock.seconds) }
    }

    /// Records a wait of `seconds` from now, followed by a transfer. If `seconds` is not positive, the transfer begins
    /// at once.
    package func queue(seconds: Double) {
        let now = clock.seconds
        unsafe storage.queue(at: now, until: now + seconds)
    }

    /// The seconds that the thread has computed so far.
    package var computingSeconds: Double { unsafe storage.seconds(of: .computing, until: clock.seconds) }
}
