// Records which updates of a rank the operating system interrupted, and how stale they were. The rank's thread writes
// the record, and the coordinator reads it while the run pauses.

internal import Platform

/// Counts the updates during whose computation the operating system took this rank off its core.
struct InterruptedUpdates {
    private(set) var count: UInt64 = 0
    /// The sum of their staleness.
    private(set) var sum: UInt64 = 0
    /// Nil if interruptions are not recorded or the system does not report them.
    private var mark: InterruptionMark?
    private var switchesSeen: UInt64 = 0
    private var isInterrupted = false

    /// Whether interruptions are noticed.
    private(set) var isKnown = false

    /// The three figures above, which one process reports to another.
    var counts: (count: UInt64, sum: UInt64, isKnown: Bool) {
        get { (count, sum, isKnown) }
        set { (count, sum, isKnown) = newValue }
    }

    /// Call this on the rank's thread, before its first update.
    mutating func begin() {
        mark = InterruptionMark()
        isKnown = mark != nil
        switchesSeen = threadInterruptions()
    }

    /// Call this when the computation of a gradient begins.
    @inline(__always) func start() { mark?.set() }

    /// Call this when the computation has ended, before the rank waits for others: a wait is not an interruption.
    @inline(__always) mutating func check() {
        if let mark, mark.bits == 0 { noteSwitch() }
    }

    /// The mark also disappears when the thread waits, as in a pause for an evaluation. Only the system's count of
    /// interruptions shows whether the thread waited or was interrupted.
    private mutating func noteSwitch() {
        let switches = threadInterruptions()
        if switches > switchesSeen { isInterrupted = true }
        switchesSeen = switches
    }

    /// Call this when the update has been applied with staleness `tau`. If the model is in several windows, call it for
    /// each of them, with `isLastPart` for the last.
    @inline(__always) mutating func record(_ tau: UInt64, isLastPart: Bool = true) {
        if isInterrupted { add(tau, isLastPart) }
    }

    private mutating func add(_ tau: UInt64, _ isLastPart: Bool) {
        count += 1
        sum &+= tau
        if isLastPart { isInterrupted = false }
    }
}
