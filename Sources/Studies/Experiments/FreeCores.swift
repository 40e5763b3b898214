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

    /// The estimated number of free cores; infinite until threads have waited.
    private(set) var count = Double.infinity

    /// Updates the estimate after work that lasted `seconds`. Its threads wanted to run for `wanted` seconds in total,
    /// and the process received `received` seconds of processor time.
    mutating func note(seconds: Double, wanted: Double, received: Double) {
        guard seconds >= Self.shortestSeconds else { return }
        let usedCores = max(1, received / seconds)
        let hasWaited = received < Self.leastShare * wanted
        count = hasWaited ? usedCores : Self.recovery * max(usedCores, count)
    }
}
