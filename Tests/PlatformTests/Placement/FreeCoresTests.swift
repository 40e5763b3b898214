import Platform
import TestSupport
import Testing

/// The machine has 2 sockets of 2 nodes, each with 2 caches of 2 cores. The CPUs c and c + 16 are one core.
@Suite struct FreeCoresTests {
    private let idle: Topology

    init() throws { idle = try DescribedMachine.smallCaches(packages: 2, nodes: 4).topology() }

    private func place(_ workers: Int, busy: [Int], _ policy: PlacementPolicy = .physicalFirst) throws -> Placement {
        var topology = idle
        for cpu in busy { topology.busyCPUs[cpu] = 1 }
        return try Placement(policy, workers: workers, on: topology)
    }

    @Test(arguments: [
        (1, [0], [2]), (2, [0], [2, 3]), (2, [16], [2, 3]), (4, [1], [4, 5, 6, 7]), (8, [3], Array(8..<16)),
        (6, [3, 12], [0, 1, 4, 5, 6, 7]), (3, [15], [0, 1, 2]),
    ])
    func `workers get whole idle caches, nodes and sockets`(workers: Int, busy: [Int], cpus: [Int]) throws {
        let placement = try place(workers, busy: busy)
        #expect(placement.workers.compactMap(\.cpu) == cpus)
        #expect(placement.notices == [])
    }

    @Test func `compact fills the siblings of an idle cache`() throws {
        #expect(try place(4, busy: [0], .compact).workers.compactMap(\.cpu) == [2, 18, 3, 19])
    }

    @Test(arguments: [
        (8, [3, 12], "2 sockets instead of 1"), (4, [0, 4, 8, 12], "2 NUMA nodes instead of 1"),
        (2, [0, 2, 4, 6, 8, 10, 12, 14], "2 L3 caches instead of 1"),
    ])
    func `a wider choice is noted`(workers: Int, busy: [Int], span: String) throws {
        let placement = try place(workers, busy: busy)
        #expect(Set(placement.workers.compactMap(\.cpu)).isDisjoint(with: busy))
        #expect(placement.notices == ["other programs keep some CPUs busy, so the \(workers) workers span \(span)"])
    }

    @Test func `with any two busy cores, no free cores span fewer sockets`() throws {
        for first in 0..<16 {
            for second in 0..<first {
                let room = [0, 1].map { socket in 8 - [first, second].count { $0 / 8 == socket } }.max() ?? 0
                for workers in [5, 7, 8, 14] {
                    let cpus = Set(try place(workers, busy: [first, second]).workers.compactMap(\.cpu))
                    #expect(cpus.count == workers && cpus.allSatisfy { $0 < 16 && $0 != first && $0 != second })
                    #expect(Set(cpus.map { $0 / 8 }).count == (workers <= room ? 1 : 2))
                }
            }
        }
    }

    @Test func `workers that share a core are noted, unless the user asked for that distance`() throws {
        #expect(try place(16, busy: []).notices == [])
        #expect(try place(18, busy: []).notices == ["4 of 18 workers share a core with another worker (SMT)"])
        #expect(try Placement(.distance(.smtSiblings), on: idle).notices == [])
    }

    @Test func `processes whose ranks share cores are noted`() throws {
        let machine = try DescribedMachine.smallCaches(packages: 1, nodes: 1)
        try machine.write("proc/self/status", "Cpus_allowed_list:\t0-1,16-17")
        let topology = try machine.topology()
        let own = topology.usableCPUs
        func note(_ others: [[Int]], ranks: Int = 1) -> String? {
            ProcessCPUs(on: topology, among: [own] + others).crowdingNote(ranksPerProcess: ranks)
        }
        #expect(note([own]) == nil)
        #expect(note([[2, 3], Array(0..<32)], ranks: 2) == nil)
        #expect(note([own, [0]]) == "3 processes have 2 cores for 3 ranks, so the ranks share cores (SMT)")
        #expect(note([own], ranks: 3) == "2 processes have 4 CPUs for 6 ranks, so the ranks take turns")
    }
}
