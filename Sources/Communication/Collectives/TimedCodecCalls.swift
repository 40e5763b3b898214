// Estimates the time of all codec calls from the calls that were timed. The thread of one rank uses this code.

/// The sample of codec calls that a `CodingClock` has timed.
package struct TimedCodecCalls {
    private var timedFloats = 0
    private var timedSeconds = 0.0
    /// The timed call that took longest.
    private var slowest = (seconds: 0.0, floats: 0)

    package init() {}

    package mutating func add(seconds: Double, floats: Int) {
        timedSeconds += seconds
        timedFloats &+= floats
        if seconds > slowest.seconds { slowest = (seconds, floats) }
    }

    /// The seconds of all calls, which have coded `floats` floats in total. A call that was not timed is assumed to
    /// take as long per float as the timed ones. That rate leaves out the slowest call, unless it is the only one,
    /// because a cold start or an interruption does not repeat in the other calls.
    package func seconds(ofAll floats: Int) -> Double {
        guard timedFloats > 0 else { return timedSeconds }
        let secondsPerFloat =
            timedFloats > slowest.floats
            ? (timedSeconds - slowest.seconds) / Double(timedFloats - slowest.floats)
            : timedSeconds / Double(timedFloats)
        return timedSeconds + secondsPerFloat * Double(floats - timedFloats)
    }
}
