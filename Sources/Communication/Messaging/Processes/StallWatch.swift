// Reports long waits for other processes. Each wait has its own copy.

internal import Platform

/// Reports after `seconds` without progress, and again whenever that time has doubled.
package struct StallWatch: Sendable {
    private let seconds: Double
    private let report: @Sendable (String) -> Void
    /// When the wait began, and the seconds after which to report it next; nil until the first check after progress.
    private var wait: (start: UInt64, limit: Double)?

    package init(seconds: Double = .infinity, report: @escaping @Sendable (String) -> Void = { _ in }) {
        self.seconds = seconds
        self.report = report
    }

    mutating func noteProgress() { wait = nil }

    /// Reports a stall if the time limit has passed. `stall` returns the text, such as "rank 0 still waits for rank 1",
    /// or nil to suppress the report.
    mutating func check(_ stall: () -> String?) {
        let now = monotonicNanoseconds()
        guard let (start, limit) = wait else {
            wait = (now, seconds)
            return
        }
        guard Double(now - start) / 1e9 > limit else { return }
        wait = (start, 2 * limit)
        let limitText = Int(exactly: limit).map { "\($0)" } ?? "\(limit)"  // Shows 10.0 as "10".
        if let text = stall() { report("after \(limitText) s without progress, \(text)") }
    }
}
