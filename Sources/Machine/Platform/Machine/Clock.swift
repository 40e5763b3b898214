// Reads the clock with which all durations are measured.

internal import Glibc

/// The reading of the monotonic clock in nanoseconds. Its zero is arbitrary. The difference of two readings is a
/// duration, even if different threads took them.
@usableFromInline package func monotonicNanoseconds() -> UInt64 {
    var now = timespec()
    unsafe clock_gettime(CLOCK_MONOTONIC, &now)
    return UInt64(now.tv_sec) &* 1_000_000_000 &+ UInt64(now.tv_nsec)
}

/// The reading that the monotonic clock will have in `seconds` seconds. Negative durations count as 0. Returns
/// `UInt64.max` if the time is too far away.
package func monotonicNanoseconds(in seconds: Double) -> UInt64 {
    let nanoseconds = seconds * 1e9
    guard nanoseconds < 0x1p63 else { return .max }
    return monotonicNanoseconds() &+ (nanoseconds > 0 ? UInt64(nanoseconds) : 0)
}
