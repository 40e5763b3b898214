// Records what a thread does in real time. That thread writes its log, and the coordinator reads it while the thread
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

        /// `paused` counts the nanoseconds of all pauses. It must outlive every reading.
        package init(paused: UnsafePointer<Atomic<UInt64>>) {
            unsafe self.paused = paused
            secondsPerTick = 1 / stamps.ticksPerSecond
            origin = stamps.now()
        }

        /// Relaxed: the count changes only in pauses, and threads acquire it when they continue.
        package var seconds: Double {
            let ticks = Int64(truncatingIfNeeded: stamps.aboutNow() &- origin)
            let nanoseconds = unsafe Int64(truncatingIfNeeded: paused.pointee.load(ordering: .relaxed))
            return Double(ticks) * secondsPerTick - Double(nanoseconds) * 1e-9
        }
    }

    /// The check for exclusive access would take as long as the rest of a change.
    @exclusivity(unchecked) private var own: ActivityLog
    private let clock: Clock
    /// Keeps the logs of different threads on different cache lines.
    private let padding = InlineArray<16, UInt64>(repeating: 0)

    /// The log of one of `threads` threads, which together keep about `keptEvents` changes of activity.
    package init(keptEvents: Int, threads: Int, _ clock: Clock) {
        unsafe own = ActivityLog(capacity: keptEvents == 0 ? 0 : max(16, keptEvents / threads))
        self.clock = clock
    }

    package var log: ActivityLog { unsafe own }

    package func begin() { unsafe own.begin(at: clock.seconds) }

    package func enter(_ activity: Activity) {
        if unsafe own.current != activity { unsafe own.enter(activity, at: clock.seconds) }
    }

    /// Records that a transfer begins after a wait of `seconds` from now, or at once if that is not positive.
    package func queue(seconds: Double) {
        let now = clock.seconds
        unsafe own.queue(at: now, until: now + seconds)
    }

    /// The seconds that the thread has computed so far.
    package var computingSeconds: Double { unsafe own.seconds(of: .computing, until: clock.seconds) }
}
