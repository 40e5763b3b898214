internal import Platform
internal import Synchronization

/// A step number that no rank has reached yet. After a signal or at the time limit, all ranks stop at this step.
///
/// A stop request that travels with the messages needs N/2 steps around a ring, which can take minutes. But all ranks
/// see a signal or a deadline at once, so they only have to agree on the step at which to stop.
struct StepHorizon: ~Copyable, Sendable {
    /// The horizon moves this many steps at a time, so that ranks rarely touch it.
    static let stride: UInt64 = 4

    /// Whether messages that need `stopLatency` steps spread a stop request too slowly.
    static func isNeeded(by stopLatency: UInt64?) -> Bool { stopLatency.map { $0 > 4 * stride } ?? false }

    /// The horizon times 2, plus 1 once it is frozen. Relaxed: all ranks see the changes of one word in the same order.
    private let word = PaddedCounter()

    /// Returns the horizon for a rank that is about to begin `step`. The result is greater than `step`, unless the run
    /// ends before that step. A rank that `isStopping` freezes the horizon.
    func extend(beyond step: UInt64, isStopping: Bool) -> UInt64 {
        var current = word.value.load(ordering: .relaxed)
        while true {
            let horizon = current / 2
            let isFrozen = current & 1 == 1
            if isFrozen || (horizon > step && !isStopping) { return horizon }
            let next = isStopping ? current | 1 : 2 * (step + Self.stride)
            let result = word.value.compareExchange(expected: current, desired: next, ordering: .relaxed)
            current = result.exchanged ? next : result.original
        }
    }
}
