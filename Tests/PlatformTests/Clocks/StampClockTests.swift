import Platform
import Testing

@Suite struct StampClockTests {
    @Test func `stamps do not run backwards, nor does their rate depend on the clock that is taken`() {
        for source in Set([StampClock.best.source, .monotonic]) {
            let clock = StampClock(source)
            let first = clock.now()
            #expect(clock.now(after: 1) >= first)
            // A counter has between 10 million and 10 billion ticks per second.
            let rate = clock.ticksPerSecond
            #expect(source == .monotonic ? rate == 1e9 : rate > 1e7 && rate < 1e10)
        }
    }

    @Test func `the counter is trusted only if the kernel offers it as a clock`() {
        // The processor may have no reliable counter.
        let hasCounter = StampClock.isTrusted(kernelClocks: "tsc")
        for offered in ["tsc kvm-clock ", "kvm-clock tsc hpet acpi_pm"] {
            #expect(StampClock.isTrusted(kernelClocks: offered) == hasCounter)
        }
        // A KVM guest offers `kvm-clock` alone if its counters disagree.
        for offered in [nil, "kvm-clock ", "hpet acpi_pm", "hyperv_clocksource_tsc_page acpi_pm", ""] {
            #expect(!StampClock.isTrusted(kernelClocks: offered))
        }
    }

    @Test func `the counter needs both RDTSCP and a constant rate`() {
        let rdtscp: UInt32 = 1 << 27
        let constantRate: UInt32 = 1 << 8
        #expect(StampClock.hasUsableCounter(extendedFeatures: rdtscp, powerFeatures: constantRate))
        #expect(!StampClock.hasUsableCounter(extendedFeatures: ~rdtscp, powerFeatures: .max))
        #expect(!StampClock.hasUsableCounter(extendedFeatures: .max, powerFeatures: ~constantRate))
    }
}
