/// A moment on the wall clock, as a real time and as a modelled time. The two differ by the work that the clock does
/// not model, such as a long optimizer step. Messages carry both times, so the difference counts only the work that has
/// delayed this moment.
package struct DueTime: Sendable, Equatable {
    /// The real time at which the moment is due. Ranks wait for this one.
    package var seconds: Double
    /// The time if only modelled computations and messages took time, as on the virtual clock.
    package var modelled: Double

    package init(seconds: Double, modelled: Double) {
        self.seconds = seconds
        self.modelled = modelled
    }

    package init(_ seconds: Double) { self.init(seconds: seconds, modelled: seconds) }

    static var distantPast: DueTime { DueTime(-.infinity) }

    /// The moment after a modelled duration.
    static func + (time: DueTime, duration: Double) -> DueTime {
        DueTime(seconds: time.seconds + duration, modelled: time.modelled + duration)
    }

    static func - (time: DueTime, duration: Double) -> DueTime { time + -duration }

    /// The later of the two real times, and the later of the two modelled times.
    func delayed(until other: DueTime) -> DueTime {
        DueTime(seconds: max(seconds, other.seconds), modelled: max(modelled, other.modelled))
    }

    /// The moment after a wait for an event of which only the real time is known. The whole wait counts as modelled.
    func delayed(untilSeconds end: Double) -> DueTime {
        let unmodelledSeconds = seconds - modelled
        return end > seconds ? DueTime(seconds: end, modelled: end - unmodelledSeconds) : self
    }
}
