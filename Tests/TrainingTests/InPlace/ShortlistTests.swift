import Platform
import TestSupport
import Testing

@testable import Training

@Suite struct ShortlistTests {
    private func counts(upTo most: Int, on described: DescribedMachine) throws -> [Int] {
        let placement = try Placement(.physicalFirst, on: described.topology())
        return Shortlist(upTo: most, CoreDistances(placement)).candidates.map(\.workers)
    }

    @Test func `without an estimate, the counts fill a cache, a node and a socket`() throws {
        #expect(try counts(upTo: 16, on: .smallCaches(packages: 2, nodes: 4)) == [1, 2, 4, 8, 16])
        #expect(try counts(upTo: 24, on: .cores(24, perCache: 6)) == [1, 6, 24])
        #expect(try counts(upTo: 28, on: .cores(28, perCache: 28)) == [1, 8, 28])
        #expect(try counts(upTo: 8, on: .cores(24, perCache: 6)) == [1, 8])
        #expect(try counts(upTo: 1, on: .cores(2, perCache: 2)) == [1])
    }

    @Test(arguments: [([40.0, 200, 600], 100, 3), ([40, 200, 210], 8, 3), ([40, 20, 600], 1, 2), ([40, 200], 8, 2)])
    func `it climbs while more workers are clearly faster and can run`(speeds: [Double], workers: Int, tried: Int) {
        let shortlist = Shortlist(upTo: 100, CoreDistances(.unpinned(workers: 8)))
        let known = Dictionary(uniqueKeysWithValues: zip([1, 8, 64], speeds))
        let timed = shortlist.search { $0.workers == 100 ? known[64].map { 2 * $0 } : known[$0.workers] }
        #expect(Shortlist.winner(timed)?.workers == workers)
        #expect(timed.prefix(3).map(\.rowsPerSecond) == Array(speeds.prefix(tried)))
    }

    @Test(arguments: [([40.0, 100, 110], 2), ([40, 100, 120], 3), ([40, 20, 45], 1)])
    func `the fewest workers win that no others are clearly faster than`(speeds: [Double], workers: Int) {
        let candidates = speeds.enumerated().map { WorkerCandidate(workers: $0 + 1, rowsPerSecond: $1) }
        #expect(Shortlist.winner(candidates)?.workers == workers)
    }

    /// The estimate prefers 8 workers with `frequent`. In truth, `per-core` is twice as fast, and best with `fastest` workers.
    @Test(arguments: [4, 8, 32]) func `a trial corrects the layout and the count of a wrong estimate`(fastest: Int) {
        func speed(_ workers: Int, peak: Int) -> Double { Double(min(workers, peak)) / Double(max(workers, peak)) }
        let estimated = [2, 4, 8, 16, 32].flatMap { workers in
            [(HogwildLayout.shared, 0.2), (.frequent, 1), (.perCore, 1)].map { layout, factor in
                WorkerCandidate(workers: workers, layout: layout, rowsPerSecond: factor * speed(workers, peak: 8))
            }
        }
        let timed = Shortlist(estimated: estimated).search {
            ($0.layout == .perCore ? 2 : 1) * speed($0.workers, peak: fastest)
        }
        let winner = Shortlist.winner(timed)
        #expect(winner?.workers == fastest && winner?.layout == .perCore)
        #expect(timed.count <= 6 && !timed.contains { $0.layout == .shared })
    }

    @Test func `a trial finds all cores fastest although a few more than a cache are slow`() {
        let speeds = [4: 50.0, 8: 100, 16: 60, 32: 90, 64: 200]
        let estimated = speeds.keys.sorted().map {
            WorkerCandidate(workers: $0, layout: .frequent, rowsPerSecond: $0 == 8 ? 100 : 50)
        }
        #expect(Shortlist.winner(Shortlist(estimated: estimated).search { speeds[$0.workers] })?.workers == 64)
    }
}
