import Measurement
import Platform
import Testing

/// The rounds of a study or a benchmark, sorted by scripted times of a cache line.
struct DistanceStatesTests {
    /// The states of the rounds between these probes.
    private func states(_ probes: Double...) -> DistanceStates? {
        DistanceStates(zip(probes, probes.dropFirst()).map { LineSpan(beforeSeconds: $0, afterSeconds: $1) })
    }

    @Test func `a change below twofold keeps all rounds`() throws {
        let found = try #require(states(26, 30, 51, 28))
        #expect(found.usual.rounds == [0, 1, 2] && found.usual.lineSeconds == 30 && found.other == nil)
    }

    @Test func `the state with more rounds is the usual one, and a round with a change is in neither`() throws {
        let found = try #require(states(26, 27, 117, 115, 120, 118))
        #expect(found.usual.rounds == [2, 3, 4] && found.usual.lineSeconds == 117)
        #expect(found.other?.rounds == [0] && found.other?.lineSeconds == 26)
        #expect(!found.usual.includes(LineSpan(beforeSeconds: 27, afterSeconds: 117)))
    }

    @Test func `of equally frequent states, the nearer one is usual`() {
        #expect(states(52, 52, 26, 26)?.usual.rounds == [2])
    }

    @Test func `a disturbed probe does not hide the two states`() throws {
        let found = try #require(states(26, 26, 26, 9_000, 117, 117))
        #expect(found.usual.rounds == [0, 1] && found.other?.rounds == [4])
    }

    @Test func `there is no state if the distance changed in every round`() {
        #expect(states(26, 117, 26) == nil && DistanceStates([]) == nil)
    }

    @Test func `a watch probes before and after a round, and needs pinned workers`() throws {
        let line = Locked(26.0)
        let watch = CacheLineWatch(cpus: [0, 1]) { line.withLock { $0 } }
        let span = try watch.around { line.withLock { $0 = 117 } }.span
        #expect(span == LineSpan(beforeSeconds: 26, afterSeconds: 117))
        #expect(try CacheLineWatch(across: .unpinned(workers: 2)) == nil)
    }
}
