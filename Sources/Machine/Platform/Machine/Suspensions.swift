// Finds the time for which this process was suspended, as by Ctrl-Z.

internal import Glibc
internal import Synchronization

/// Adds up the suspensions between readings of the clocks, which one thread takes about ten times a second.
///
/// SIGCONT shows that a suspension has ended, but nothing shows when it began. So the length of a suspension is
/// estimated as the time between two readings, minus the processor time per thread.
package struct Suspensions {
    package struct Reading {
        let seconds, processorSeconds: Double
        /// The number of SIGCONT signals so far.
        let continuations: Int

        package init(seconds: Double, processorSeconds: Double, continuations: Int) {
            self.seconds = seconds
            self.processorSeconds = processorSeconds
            self.continuations = continuations
        }

        package static var now: Reading {
            var used = timespec()
            unsafe clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used)
            return Reading(
                seconds: Double(monotonicNanoseconds()) / 1e9,
                processorSeconds: Double(used.tv_sec) + Double(used.tv_nsec) / 1e9,
                continuations: Suspensions.continuationCount)
        }
    }

    private static let continuations = Atomic(0)

    /// The number of SIGCONT signals so far. Relaxed: the count publishes nothing.
    package static var continuationCount: Int { continuations.load(ordering: .relaxed) }

    /// Installs the handler of SIGCONT. Without it, no suspension is found.
    package static func watch() {
        // Initialise the static variable now. Its first use must not happen in a signal handler.
        continuations.store(0, ordering: .relaxed)
        signal(SIGCONT) { _ in Suspensions.continuations.add(1, ordering: .relaxed) }
    }

    /// The total time for which the process was suspended.
    package private(set) var seconds = 0.0
    /// The number of SIGCONT signals that `seconds` covers.
    package var notedContinuations: Int { last.continuations }
    private let busyThreads: Int
    private var last: Reading
    /// The idle time before the last reading; 0 if it has already counted as a suspension.
    private var lastIdleSeconds = 0.0

    /// `busyThreads` is the number of threads that use processor time while the process runs.
    package init(busyThreads: Int, from start: Reading = .now) {
        self.busyThreads = busyThreads
        last = start
    }

    /// Takes the next reading. If the process was continued since the last one, the idle time counts as a suspension.
    package mutating func note(_ now: Reading = .now) {
        let running = (now.processorSeconds - last.processorSeconds) / Double(busyThreads)
        let idle = max(0, now.seconds - last.seconds - running)
        let hasContinued = now.continuations != last.continuations
        // The handler may run on another thread, so the signal may be counted one reading late. The suspension is then
        // the previous idle time.
        if hasContinued { seconds += max(idle, lastIdleSeconds) }
        lastIdleSeconds = hasContinued ? 0 : idle
        last = now
    }
}
