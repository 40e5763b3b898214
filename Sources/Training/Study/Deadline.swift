// Defines the time at which a part of a study should have ended. Any thread may use this code.

internal import Platform

/// A moment in real time. Tests supply a clock of their own.
package struct Deadline: Sendable {
    /// Returns the seconds since any fixed moment.
    package typealias Clock = @Sendable () -> Double

    package static let realClock: Clock = { Double(monotonicNanoseconds()) / 1e9 }

    package let now: Clock
    private let end: Double

    package init(in seconds: Double, on clock: @escaping Clock = realClock) {
        now = clock
        end = clock() + seconds
    }

    /// Negative once the deadline has passed.
    package var secondsLeft: Double { end - now() }

    /// The deadline that comes after `share` of the time that is left.
    package func share(_ share: Double) -> Deadline { Deadline(in: share * secondsLeft, on: now) }
}
