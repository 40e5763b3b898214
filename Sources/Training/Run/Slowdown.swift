// Makes a real thread a straggler. That thread uses it.

internal import SwitchModel

/// Stretches a worker's computations by spinning, as if its processor were slower. Waits and transfers keep their speed.
final class Slowdown: @unchecked Sendable {
    // Sendable: only the worker's thread uses it.

    /// Shorter stalls do not ask whether the run must end, because that may read another clock.
    private static let briefSeconds = 1e-6
    /// A stall ends a little late, and the next one is shorter by up to this much.
    private static let mostCreditSeconds = 1e-7

    /// Whether the run must end, so that no stall may delay it.
    var mustEnd: () -> Bool = { false }
    /// The number of stalls so far.
    private(set) var count: UInt64 = 0
    private let log: ThreadLog
    private let factor: @Sendable (_ step: UInt64) -> Double
    /// The time of one reading of the clock, which is not part of the worker's computation.
    private var readingSeconds: Double?
    /// The worker's seconds of computation at the end of the last stall, and by how much that stall was too long.
    private var settledSeconds = 0.0
    private var creditSeconds = 0.0
    /// Keeps the state of different workers on different cache lines.
    private let padding = InlineArray<16, UInt64>(repeating: 0)

    /// `log` is the worker's own. Every `factor` is at least 1.
    init(_ log: ThreadLog, factor: @escaping @Sendable (_ step: UInt64) -> Double) {
        self.log = log
        self.factor = factor
    }

    /// Spins until everything that the worker has computed since the last stall has taken the factor of `step` times as
    /// long. Call this between the read of the model and the write, so that the gradient ages meanwhile.
    func stall(step: UInt64, unless isInterrupted: () -> Bool = { false }) {
        log.enter(.computing)
        var now = log.computingSeconds
        let begin = now
        let work = max(0, now - settledSeconds - (readingSeconds ?? measureReading()))
        let end = settledSeconds + factor(step) * work - creditSeconds
        while now < end {
            if now - begin > Self.briefSeconds && (mustEnd() || isInterrupted()) { break }
            now = log.computingSeconds
        }
        creditSeconds = min(max(0, now - end), Self.mostCreditSeconds)
        settledSeconds = now
        count &+= 1
    }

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
