// Records which updates of a rank the operating system interrupted, and how stale they were. The rank's thread writes
// the record, and the coordinator reads it while the run pauses.

internal import Platform

/// Counts the updates that became stale while this rank had no core.
struct InterruptedUpdates {
    /// Which absences from the core count.
    struct Rule {
        /// N. An update with a tau below N has missed no more than workers that take turns, and does not count.
        let workers: UInt64
        /// Whether absences count at any time, or only during a computation. In shared memory an update also reads the
        /// model for the next one, so a gradient is in flight all the time.
        let coversWaits: Bool
        /// Whether it also counts if the thread went to sleep. A fair lock keeps a sleeper's turn, so a sleeper falls
        /// behind only if it gets its core back late. Under a mutex, sleep is the usual way to wait.
        let countsSleep: Bool
    }

    private let rule: Rule
    private(set) var count: UInt64 = 0
    /// The sum of their staleness.
    private(set) var sum: UInt64 = 0
    /// Nil if interruptions are not recorded or the system does not report them.
    private var mark: InterruptionMark?
    private var switchesSeen: UInt64 = 0
    /// How many of the next updates the latest absence may have delayed.
    private var suspects = 0

    /// Whether interruptions are noticed.
    private(set) var isKnown = false

    init(_ rule: Rule) { self.rule = rule }

    /// The three figures above, which one process reports to another.
    var counts: (count: UInt64, sum: UInt64, isKnown: Bool) {
        get { (count, sum, isKnown) }
        set { (count, sum, isKnown) = newValue }
    }

    /// Call this on the rank's thread, before its first update.
    mutating func begin() {
        mark = InterruptionMark()
        isKnown = mark != nil
        mark?.set()
        switchesSeen = switches
    }

    private var switches: UInt64 { rule.countsSleep ? threadContextSwitches() : threadInterruptions() }

    /// Call this when the computation of a gradient begins.
    @inline(__always) func start() { if !rule.coversWaits { mark?.set() } }

    /// Call this when the computation has ended.
    @inline(__always) mutating func check() {
        if let mark, mark.bits == 0 { noteSwitch(suspects: 1) }
    }

    /// The mark disappears after any switch, and after a signal. Only the system's counts show which one it was.
    private mutating func noteSwitch(suspects: Int) {
        mark?.set()
        let now = switches
        if now > switchesSeen { noteAbsence(suspects: suspects) }
        switchesSeen = now
    }

    /// Notes an absence that may have delayed the next `suspects` updates.
    mutating func noteAbsence(suspects: Int) { self.suspects = max(self.suspects, suspects) }

    /// Call this when the update has been applied with staleness `tau`. If the model is in several windows, call it for
    /// each of them, with `isLastPart` for the last.
    @inline(__always) mutating func record(_ tau: UInt64, isLastPart: Bool = true) {
        // An absence before the write has delayed this update, and one after the write delays the next.
        if rule.coversWaits, let mark, mark.bits == 0 { noteSwitch(suspects: 2) }
        if suspects > 0 { add(tau, isLastPart) }
    }

    private mutating func add(_ tau: UInt64, _ isLastPart: Bool) {
        if tau >= rule.workers {
            count += 1
            sum &+= tau
        }
        if isLastPart { suspects -= 1 }
    }
}
