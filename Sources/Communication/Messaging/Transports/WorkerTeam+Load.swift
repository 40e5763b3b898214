// Measures how much of each core's time other programs take. The main thread starts the measurement, and pinned worker
// threads run busy loops.

import CPlatformShims
package import Platform

extension WorkerTeam {
    /// Spins on every worker for `seconds`, and returns by rank the share of that time in which the worker did not get
    /// its core. Unlike the kernel's counters, this also detects programs outside the container, and the CPU limit of a
    /// control group.
    package func lostShares(seconds: Double) -> [Double] {
        let shares = Locked([Double](repeating: 0, count: count))
        run { rank in
            let start = monotonicNanoseconds()
            let processorStart = threadSeconds()
            let end = monotonicNanoseconds(in: seconds)
            while monotonicNanoseconds() < end { for _ in 0..<32 { relaxed_pause() } }
            let processorSeconds = threadSeconds() - processorStart
            let elapsedSeconds = Double(max(1, monotonicNanoseconds() - start)) / 1e9
            let shareOnCore = processorSeconds / elapsedSeconds
            shares.withLock { $0[rank] = max(0, 1 - shareOnCore) }
        }
        return shares.withLock { $0 }
    }
}
