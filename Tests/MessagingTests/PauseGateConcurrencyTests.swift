import Glibc
import Messaging
import Platform
import Synchronization
import Testing

@Suite struct PauseGateConcurrencyTests {
    @Test func `ranks that resume together never see the clock go back`() throws {
        let (ranks, pauses) = (5, 40)
        let gate = PauseGate(count: ranks, oneStopsAll: false, resumesTogether: true)
        let backwards = Atomic(0)
        try WorkerTeam(placement: .unpinned(workers: ranks + 1)).run { thread in
            for _ in 0..<pauses {
                if thread == ranks {
                    while !gate.isClosed { sched_yield() }
                    gate.open()
                    continue
                }
                let before = gate.time.nanoseconds
                gate.pause { false }
                let after = gate.time.nanoseconds
                sched_yield()
                if after < before || gate.time.nanoseconds < after { backwards.add(1, ordering: .relaxed) }
            }
        }
        #expect(backwards.load(ordering: .relaxed) == 0 && gate.openings == pauses)
    }

    /// If the gate opened before it counted the opening, a rank could see it open, pause again, return at once and
    /// still be counted as paused.
    @Test func `the gate opens and counts the opening atomically`() throws {
        let gate = PauseGate(count: 1, oneStopsAll: false)
        let early = PaddedCounter()
        let uncounted = PaddedCounter()
        let isOver = Atomic(false)
        let team = try WorkerTeam(placement: .unpinned(workers: 3))
        team.run { thread in
            switch thread {
            case 0:
                for _ in 0..<3_000 {
                    let before = gate.openings
                    gate.pause { false }
                    if gate.openings == before { early.value.add(1, ordering: .relaxed) }
                }
                isOver.store(true, ordering: .relaxed)
            case 1:
                while !isOver.load(ordering: .relaxed) {
                    if gate.isClosed { gate.open() } else { sched_yield() }
                }
            default:
                while !isOver.load(ordering: .relaxed) {
                    let before = gate.openings
                    guard gate.isClosed, gate.openings == before else { continue }
                    while gate.isClosed { sched_yield() }
                    if gate.openings == before { uncounted.value.add(1, ordering: .relaxed) }
                }
            }
        }
        #expect(early.value.load(ordering: .relaxed) == 0)
        #expect(uncounted.value.load(ordering: .relaxed) == 0)
    }
}
