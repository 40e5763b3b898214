// Supplies the times and the load by which a benchmark decides. The main thread uses this code.

package import Measurement
import Messaging
package import Platform

/// Everything that a benchmark's limits, answers and warnings take from the machine. By default it is the real machine.
/// Only tests replace its parts: no option and no public symbol reaches them.
package struct BenchMachine: Sendable {
    /// One contestant at one size, in one round.
    package struct Case: Sendable {
        package let name: String
        package let bytes: Int
        package let round: Int
        /// For a codec, the index of the operation in `CodecSweep.Speed`.
        package let operation: Int
    }

    /// The length of a probe of the load. It spans several time slices of the scheduler.
    private static let probeSeconds = 0.012

    /// The clock of the time limit, in nanoseconds.
    package var now: @Sendable () -> UInt64 = { monotonicNanoseconds() }
    /// Returns the share of each worker's core that other programs take; nil if workers share cores, because they would
    /// count each other as load.
    package var lostShares: @Sendable (Placement) throws -> [Double]? = { placement in
        placement.oversubscription > 1 ? nil : try WorkerTeam(placement: placement).lostShares(seconds: probeSeconds)
    }
    /// Makes the watch that times a cache line across a placement; nil if the workers have no fixed distance.
    package var lineWatch: @Sendable (Placement) throws -> CacheLineWatch? = { try CacheLineWatch(across: $0) }
    /// The warning that reading the clock is slow.
    package var clockWarning = ClockCost.warning
    /// Replaces the measured times after the timed loop has ended.
    package var givenSeconds: (@Sendable (Case) -> Double)?

    package init() {}

    /// The times by which a case is judged.
    package func seconds(_ measured: [Double], of name: String, bytes: Int, round: Int, operation: Int = 0) -> [Double]
    {
        guard let givenSeconds else { return measured }
        let given = givenSeconds(Case(name: name, bytes: bytes, round: round, operation: operation))
        return measured.map { _ in given }
    }
}
