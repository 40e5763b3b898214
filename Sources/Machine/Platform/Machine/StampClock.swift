// Provides the clock for timestamps of updates: the cheapest one that is consistent across this machine's cores.

public import CPlatformShims

/// A clock that counts in ticks. Timestamps from different cores can be compared.
///
/// It is the time-stamp counter if the processor has RDTSCP and guarantees a constant rate, and if the kernel still
/// lists the counter as a clock. Otherwise it is the monotonic clock, whose ticks are nanoseconds.
@usableFromInline @frozen package struct StampClock: Sendable {
    package enum Source: String, Codable, Sendable {
        case timeStampCounter = "time-stamp counter"
        case monotonic = "monotonic clock"
    }

    /// The best clock of this machine.
    package static let best = StampClock(isTrusted(kernelClocks: kernelClocks) ? .timeStampCounter : .monotonic)

    @usableFromInline let isCounter: Bool
    /// The readings of this clock and of the monotonic clock at creation, for `ticksPerSecond`.
    private let start: (stamp: UInt64, nanoseconds: UInt64)

    package var source: Source { isCounter ? .timeStampCounter : .monotonic }

    /// A clock of the given kind. `timeStampCounter` requires a processor whose counter has a constant rate.
    package init(_ source: Source) {
        precondition(source == .monotonic || relaxed_has_invariant_counter() != 0, "no invariant counter here")
        let isCounter = source == .timeStampCounter
        self.isCounter = isCounter
        let nanoseconds = monotonicNanoseconds()
        start = (isCounter ? relaxed_counter_after(0) : nanoseconds, nanoseconds)
    }

    /// The time now, in ticks, after all earlier instructions have been executed.
    @inlinable @inline(__always) package func now() -> UInt64 { now(after: 0) }

    /// The time now, in ticks, after all earlier instructions have been executed and `value` has been computed.
    @inlinable @inline(__always) package func now(after value: Float) -> UInt64 {
        isCounter ? relaxed_counter_after(value) : monotonicNanoseconds()
    }

    /// The time now, in ticks. This is cheaper than `now()`, but the processor may reorder the reading with some
    /// neighbouring instructions.
    @inlinable @inline(__always) package func aboutNow() -> UInt64 {
        isCounter ? relaxed_counter() : monotonicNanoseconds()
    }

    /// The number of ticks per second, accurate to about 0.1%. Measured from the creation of the clock, over at least a
    /// millisecond.
    package var ticksPerSecond: Double {
        guard isCounter else { return 1e9 }
        while monotonicNanoseconds() - start.nanoseconds < 1_000_000 {}
        let nanoseconds = monotonicNanoseconds()
        return Double(now() - start.stamp) / Double(nanoseconds - start.nanoseconds) * 1e9
    }

    /// Whether timestamps from different cores can be compared, given the clocks that the kernel lists as available.
    ///
    /// Linux removes `tsc` from its list if the cores' counters disagree. The clock that the kernel currently uses is
    /// less reliable evidence: a virtual machine may use `kvm-clock` even if its counter is consistent.
    package static func isTrusted(kernelClocks: String?) -> Bool {
        relaxed_has_invariant_counter() != 0
            && (kernelClocks ?? "").split(whereSeparator: \.isWhitespace).contains("tsc")
    }

    /// Whether a processor has a usable counter, given the register EDX of CPUID 0x80000001 and of 0x80000007.
    package static func hasUsableCounter(extendedFeatures: UInt32, powerFeatures: UInt32) -> Bool {
        relaxed_describes_usable_counter(extendedFeatures, powerFeatures) != 0
    }

    private static var kernelClocks: String? {
        MachineFiles(root: "/").text("/sys/devices/system/clocksource/clocksource0/available_clocksource")
    }
}
