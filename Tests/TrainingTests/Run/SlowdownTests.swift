import SwitchModel
import Synchronization
import Testing

@testable import Training

/// The stalls of a straggler on a real thread. A busy machine only makes them longer, so the tests check lower bounds.
@Suite struct SlowdownTests {
    private func withLog(_ body: (ThreadLog) -> Void) {
        let paused = UnsafeMutablePointer<Atomic<UInt64>>.allocate(capacity: 1)
        defer { paused.deallocate() }
        paused.initialize(to: Atomic(0))
        let log = ThreadLog(keptEvents: 0, threads: 1, ThreadLog.Clock(paused: paused))
        log.begin()
        while log.computingSeconds < 1e-3 {}
        body(log)
    }

    @Test func `a stall stretches the computation by the factor of its step`() {
        withLog { log in
            Slowdown(log) { $0 == 7 ? 4 : 1 }.stall(step: 7)
            #expect(log.computingSeconds > 3.9e-3)
        }
    }

    @Test func `a stall of days ends with the run, or with a message`() {
        withLog { log in
            var (asked, interrupted) = (0, false)
            let slowdown = Slowdown(log) { _ in 1e9 }
            slowdown.mustEnd = {
                asked += 1
                return asked == 3
            }
            slowdown.stall(step: 0)
            Slowdown(log) { _ in 1e9 }.stall(step: 0) {
                interrupted = true
                return true
            }
            #expect(asked == 3 && interrupted)
        }
    }
}
