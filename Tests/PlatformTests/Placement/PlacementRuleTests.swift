import Platform
import TestSupport
import Testing

@Suite struct PlacementRuleTests {
    private func cpus(_ name: String, workers: Int?, on topology: Topology) throws -> [Int] {
        try Placement(PlacementRule(parsing: name), workers: workers, on: topology).workers.compactMap(\.cpu)
    }

    @Test func `spread uses every cache before it uses one twice`() throws {
        let oneNode = try DescribedMachine.smallCaches(packages: 1, nodes: 1).topology()
        #expect(try cpus("spread", workers: 10, on: oneNode) == [0, 2, 4, 6, 8, 10, 12, 14, 1, 3])
        #expect(try cpus("spread", workers: 18, on: oneNode).suffix(3) == [15, 16, 18])
        let twoSockets = try DescribedMachine.smallCaches(packages: 2, nodes: 4).topology()
        #expect(try cpus("spread", workers: 9, on: twoSockets) == [0, 8, 4, 12, 2, 10, 6, 14, 1])
    }

    @Test func `a distance stays within one part of the machine, and spreads over it`() throws {
        let topology = try DescribedMachine.smallCaches(packages: 2, nodes: 4).topology()
        #expect(CPUDistance.allCases.map { $0.capacity(on: topology) } == [4, 2, 4, 8, 16])
        #expect(try cpus("smt-siblings", workers: nil, on: topology) == [0, 16, 1, 17])
        #expect(try cpus("one-l3", workers: nil, on: topology) == [0, 1])
        #expect(try cpus("across-l3s", workers: nil, on: topology) == [0, 2, 1, 3])
        #expect(try cpus("across-nodes", workers: 4, on: topology) == [0, 4, 2, 6])
        #expect(try cpus("across-sockets", workers: 4, on: topology) == [0, 8, 4, 12])
        // Surplus workers share the CPUs of the L3 cache instead of using other CPUs.
        let crowded = try Placement(.distance(.oneL3), workers: 5, on: topology)
        #expect(crowded.workers.map(\.cpu) == [0, 1, 16, 17, 0])
        #expect(crowded.oversubscription == 2)
    }

    @Test func `across-sockets splits evenly although one socket has fewer usable caches`() throws {
        let machine = try DescribedMachine.smallCaches(packages: 2, nodes: 4)
        try machine.write("proc/self/status", "Cpus_allowed_list:\t0-9")
        let chosen = try cpus("across-sockets", workers: 4, on: machine.topology())
        #expect(chosen.count { $0 < 8 } == 2)
    }

    @Test func `a distance avoids the part where other programs run`() throws {
        var topology = try DescribedMachine.smallCaches(packages: 2, nodes: 4).topology()
        topology.busyCPUs = [17: 1]
        #expect(try cpus("one-l3", workers: 2, on: topology) == [2, 3])
        #expect(try cpus("across-l3s", workers: 2, on: topology) == [4, 6])
    }

    @Test func `a distance that the usable CPUs lack is refused`() throws {
        let machine = try DescribedMachine.smallCaches(packages: 2, nodes: 2)
        let whole = try machine.topology()
        let error = #expect(throws: InputError.self) { try Placement(.distance(.acrossNodes), on: whole) }
        #expect(error?.expected.hasSuffix("smt-siblings, one-l3, across-l3s, across-sockets") == true)
        try machine.write("proc/self/status", "Cpus_allowed_list:\t1,3,5")
        let limited = try machine.topology()
        #expect(CPUDistance.allCases.map { $0.capacity(on: limited) } == [0, 0, 3, 0, 0])
    }

    @Test func `a placement keeps the name of its rule, and lists its CPUs as its policy`() throws {
        let topology = try DescribedMachine.smallCaches(packages: 2, nodes: 4).topology()
        for rule in PlacementRule.named { #expect(try PlacementRule(parsing: rule.description) == rule) }
        let placement = try Placement(.distance(.acrossL3s), workers: 2, on: topology)
        #expect(placement.rule.description == "across-l3s")
        #expect(try Placement(placement.policy, workers: 2, on: topology).workers == placement.workers)
    }
}
