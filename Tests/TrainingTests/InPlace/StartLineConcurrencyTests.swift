import Platform
import Synchronization
import Testing

@testable import Training

@Suite struct StartBarrierConcurrencyTests {
    @Test func `no worker begins a segment before all are ready`() throws {
        let team = try WorkerTeam(placement: .unpinned(workers: 12))
        let line = StartBarrier(workers: 12)
        let ready = Atomic(0)
        let early = Atomic(0)
        for segment in 1...3 {
            let whole = team.run { rank in
                ready.add(1, ordering: .relaxed)
                line.begin(rank: rank)
                if ready.load(ordering: .relaxed) != 12 * segment { early.add(1, ordering: .relaxed) }
                line.end(rank: rank)
            }
            #expect(line.seconds <= whole, "the segment lies within the team's run")
        }
        let count = early.load(ordering: .relaxed)
        #expect(count == 0)
    }
}
