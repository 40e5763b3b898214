import Glibc
import Platform
import Testing

@testable import Training

/// Which updates of a server's worker count as interrupted.
@Suite struct InterruptionRuleTests {
    private let rule = InterruptedUpdates.Rule(workers: 2, coversWaits: true, countsSleep: true)

    @Test(arguments: [([900, 1, 700], 900), ([1, 800, 700], 800), ([1, 1, 700], 0)] as [([UInt64], UInt64)])
    func `an absence around a write counts for the update that it made stale`(taus: [UInt64], sum: UInt64) {
        var updates = InterruptedUpdates(rule)
        updates.noteAbsence(suspects: 2)
        for tau in taus { updates.record(tau) }
        #expect(updates.sum == sum && updates.count == min(1, sum))
    }

    /// To sleep is the one way in which a test can be sure to leave its core.
    @Test(.enabled(if: InterruptionMark() != nil), arguments: [true, false])
    func `an absence counts although it is outside the computation`(isBeforeComputation: Bool) {
        var updates = InterruptedUpdates(rule)
        updates.begin()
        func leaveCore() {
            let before = threadContextSwitches()
            while threadContextSwitches() == before { usleep(100) }
        }
        if isBeforeComputation { leaveCore() }
        updates.start()
        updates.check()
        if !isBeforeComputation { leaveCore() }
        updates.record(5_000)
        #expect(updates.count == 1 && updates.sum == 5_000)
    }
}
