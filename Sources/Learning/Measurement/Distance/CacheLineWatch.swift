// Times a cache line around each timed round of a study or a benchmark. The main thread uses this code.

package import Platform

/// Measures how long a cache line takes between the first and the last worker of a placement, before and after each
/// round. `DistanceStates` groups the rounds by these times.
package struct CacheLineWatch: Sendable {
    /// The CPUs of these two workers.
    package let cpus: [Int]
    private let probe: @Sendable () throws -> Double

    /// Nil unless the two workers are pinned to different CPUs.
    package init?(across placement: Placement) throws(InputError) {
        guard let pair = try CacheLineProbe.pair(across: placement) else { return nil }
        self.init(cpus: pair.workers.compactMap(\.cpu)) { try CacheLineProbe.seconds(among: pair)[0][1] }
    }

    /// A watch that takes the time of a cache line from `probe`, so that a test can script it.
    package init(cpus: [Int], probe: @escaping @Sendable () throws -> Double) {
        self.cpus = cpus
        self.probe = probe
    }

    /// Runs `round` between two probes. Each takes less than a millisecond, and needs both CPUs for itself.
    package func around<Value>(_ round: () throws -> Value) throws -> (value: Value, span: LineSpan) {
        let before = try probe()
        let value = try round()
        return (value, LineSpan(beforeSeconds: before, afterSeconds: try probe()))
    }
}
