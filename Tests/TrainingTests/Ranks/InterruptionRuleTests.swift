import Testing

@testable import Training

/// Tests which updates of a server's worker count as interrupted.
@Suite struct InterruptionRuleTests {
    /// Stands for the system's count of a thread's context switches.
    private final class System {
        var switches: UInt64 = 7
        var calls = 0
    }

    private let system = System()

    private func updates(workers: Int) -> InterruptedUpdates {
        var updates = InterruptedUpdates(workers: workers) { [system] in
            system.calls += 1
            return system.switches
        }
        updates.begin()
        return updates
    }

    @Test(arguments: [2, 32, 200]) func `an absence counts for the update that it made stale, whenever it took place`(
        workers: Int
    ) {
        var updates = updates(workers: workers)
        let usual = UInt64(workers - 1)
        system.switches += 1
        // The absence came after the write of the first update. The last one is stale for another reason.
        for tau in [usual, 900, usual, 700] { updates.record(tau) }
        system.switches += 2
        updates.record(5_000)
        #expect(updates.count == 2 && updates.sum == 5_900)
    }

    @Test func `an absence counts for all windows of an update`() {
        var updates = updates(workers: 2)
        system.switches += 1
        for (tau, isLast) in [(800, false), (810, true), (1, false), (1, true)] as [(UInt64, Bool)] {
            updates.record(tau, isLastPart: isLast)
        }
        #expect(updates.count == 2 && updates.sum == 1_610)
    }

    @Test func `a straggler soon stops asking the system, and still notices a long absence`() {
        var updates = updates(workers: 2)
        for _ in 0..<1_000 { updates.record(100) }
        #expect(system.calls <= 8 && updates.count == 0)
        system.switches += 1
        updates.record(1_000)
        #expect(updates.sum == 1_000)
    }
}
