// Measures how much of the cores' time other programs take. The main thread starts the measurement, and pinned worker
// threads run busy loops.

internal import Glibc
package import Platform

/// Measures the load on the cores by spinning on them. Unlike the kernel's counters, this also detects programs outside
/// the container, and the CPU limit of a control group.
package enum CoreLoad {
    /// Runs a busy loop on every worker of `team` for `seconds`. Returns the mean fraction of that time in which a
    /// worker did not get its core.
    package static func ofOthers(on team: WorkerTeam, seconds: Double) -> Double {
        let shares = Locked<[Double]>([])
        team.run { _ in
            let (start, used) = (monotonicNanoseconds(), threadSeconds())
            let end = monotonicNanoseconds(in: seconds)
            while monotonicNanoseconds() < end {}
            let own = (threadSeconds() - used) / (Double(max(1, monotonicNanoseconds() - start)) / 1e9)
            shares.withLock { $0.append(max(0, 1 - own)) }
        }
        return shares.withLock { $0.reduce(0, +) / Double($0.count) }
    }

    private static func threadSeconds() -> Double {
        var time = timespec()
        unsafe clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
        return Double(time.tv_sec) + Double(time.tv_nsec) / 1e9
    }
}
