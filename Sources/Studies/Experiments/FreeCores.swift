// Estimates how many cores other programs leave to this one. One thread at a time uses this code.

/// Learns the number of free cores from the processor time that threads get. Unlike the kernel's load, this also shows
/// programs outside the container, and the limit of a control group.
struct FreeCores {
    /// In shorter work, waking the threads would look like waiting for a core.
    private static let shortestSeconds = 0.005
    /// Threads that get less than this share of their time have waited for cores.
    private static let leastShare = 0.67
    /// Other programs end, so the estimate grows by this factor after all work that has not waited.
    private static let recovery = 1.1

    /// It is infinite until threads have had to wait.
    private(set) var count = Double.infinity

    /// Takes note of work that has lasted `seconds`. Its threads wanted to run for `wanted` seconds in total, and the
    /// process has got `received` seconds of processor time.
    mutating func note(seconds: Double, wanted: Double, received: Double) {
        guard seconds >= Self.shortestSeconds else { return }
        count = received < Self.leastShare * wanted ? max(1, received / seconds) : Self.recovery * count
    }
}
