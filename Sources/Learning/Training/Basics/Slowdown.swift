// Slows a real thread down, to pad its gradients or to make it a straggler. Only that thread uses this code.

internal import SwitchModel

/// Stretches a worker's computations by spinning, as if its processor were slower. Waits and transfers keep their
/// speed. One such spin is a stall. All times are on the log's clock, which only runs while the worker computes.
final class Slowdown: @unchecked Sendable {
    // Sendable: only the worker's thread uses it, or the coordinator while the worker waits.

    /// Stalls shorter than this do not call `mustEnd`, because it may read another clock.
    private static let briefSeconds = 1e-6
    /// A stall always overshoots a little. The next stall is shortened to compensate, by at most this much.
    private static let mostCreditSeconds = 1e-7
    /// The first computation also touches new pages and fills caches. This much of it is not stretched.
    private static let setUpSeconds = 1e-4

    /// Returns true if the run must end, which cuts a stall short.
    var mustEnd: () -> Bool = { false }
    /// The number of stalls so far.
    private(set) var count: UInt64 = 0
    /// What the stalls so far were asked to do, and what they did.
    private(set) var tally = Tally()
    private let log: ThreadLog
    private let paddedSeconds: Double
    private let factor: @Sendable (_ step: UInt64) -> Double
    /// The cost of reading the clock once. It does not count as computation.
    private var readingSeconds: Double?
    /// The time up to which the worker's computation needs no further stall.
    private(set) var settledSeconds = 0.0
    /// The time by which the last stall overshot.
    private var creditSeconds = 0.0
    /// Keeps the state of different workers on different cache lines.
    private let padding = InlineArray<16, UInt64>(repeating: 0)

    /// Sums over the stalls that were not cut short.
    struct Tally {
        /// The number of minibatches. A step may have several.
        var minibatches = 0.0
        /// The sum of the straggler's factors over these minibatches.
        var factors = 0.0
        /// The seconds of computation with padding, but without that factor.
        var usualSeconds = 0.0
        /// The seconds of computation with the stalls.
        var seconds = 0.0
    }

    /// `log` is the worker's own log. A minibatch takes at least `paddedSeconds`. `factor` returns the multiple of that
    /// time at a step, and must be at least 1.
    init(_ log: ThreadLog, paddedSeconds: Double = 0, factor: @escaping @Sendable (_ step: UInt64) -> Double) {
        self.log = log
        self.paddedSeconds = paddedSeconds
        self.factor = factor
    }

    /// Spins until the computation since the last stall has been padded to the time of `minibatches`, and stretched by
    /// the factor of `step`. Call this between reading and writing the model, so that the gradient becomes stale during
    /// the stall.
    func stall(step: UInt64, minibatches: Double = 1, unless isInterrupted: () -> Bool = { false }) {
        log.enter(.computing)
        var now = log.computingSeconds
        let begin = now
        if count == 0 { settledSeconds = min(now, settledSeconds + Self.setUpSeconds) }
        let workSeconds = max(0, now - settledSeconds - (readingSeconds ?? measureReading()))
        let usualSeconds = max(workSeconds, minibatches * paddedSeconds)
        let factor = factor(step)
        let end = settledSeconds + factor * usualSeconds - creditSeconds
        while now < end {
            if now - begin > Self.briefSeconds && (mustEnd() || isInterrupted()) { break }
            now = log.computingSeconds
        }
        if now >= end {
            tally.minibatches += minibatches
            tally.factors += minibatches * factor
            tally.usualSeconds += usualSeconds
            tally.seconds += now - settledSeconds
        }
        creditSeconds = min(max(0, now - end), Self.mostCreditSeconds)
        settledSeconds = now
        count &+= 1
    }

    /// Runs `body`, which is no part of a gradient, without stretching it.
    func excuse(_ body: () -> Void) {
        let begin = log.computingSeconds
        body()
        settledSeconds += log.computingSeconds - begin
    }

    /// Exempts all computation so far from the next stall.
    func settle() { settledSeconds = log.computingSeconds }

    /// Measures and stores the cost of reading the clock, as the fastest of four rounds.
    private func measureReading() -> Double {
        let readings = 16
        let rounds = (0..<4).map { _ in
            let begin = log.computingSeconds
            let end = (0..<readings).reduce(begin) { _, _ in log.computingSeconds }
            return (end - begin) / Double(readings)
        }
        readingSeconds = rounds.min()
        return readingSeconds ?? 0
    }
}
