import Platform
import TestSupport
import Testing

/// A process that may use only some CPUs or nodes. The machine has the cores 0-7 on node 0, and 8-15 on node 1. The CPUs
/// c and c + 16 are one core.
@Suite struct LimitedProcessTests {
    private func topology(cpus: String = "0-31", memory: String) throws -> Topology {
        let machine = try DescribedMachine.smallCaches(packages: 2, nodes: 2)
        try machine.write("proc/self/status", "Cpus_allowed_list:\t\(cpus)\nMems_allowed_list:\t\(memory)")
        try machine.write("sys/devices/system/cpu/isolated", "14-15")
        return try machine.topology()
    }

    @Test func `workers first fill the nodes whose memory they may use`() throws {
        let topology = try topology(memory: "1")
        let few = try Placement(.physicalFirst, workers: 4, on: topology)
        #expect(few.workers.map(\.cpu) == [8, 9, 10, 11] && few.notices.isEmpty)
        #expect(try Placement(.compact, workers: 3, on: topology).workers.map(\.cpu) == [8, 24, 9])
        let many = try Placement(.physicalFirst, workers: 10, on: topology)
        #expect(many.workers.map(\.cpu) == [8, 9, 10, 11, 12, 13, 14, 15, 0, 1])
        #expect(
            many.notices == ["the memory of 2 of 10 workers is remote, because this process has memory only on node 1"])
        #expect(try Placement(.scatter, workers: 2, on: topology).notices[0].contains("1 of 2 workers is remote"))
    }

    @Test func `busy cores do not drive workers away from their memory`() throws {
        var topology = try topology(memory: "1")
        topology.busyCPUs = [8: 1, 11: 1, 13: 1]
        for (workers, local) in [(4, 4), (7, 5)] {
            let placement = try Placement(.physicalFirst, workers: workers, on: topology)
            #expect(placement.workers.count { $0.node == 1 } == local)
            #expect(placement.workers.allSatisfy { topology.busyCPUs[$0.cpu ?? 8] == nil })
        }
    }

    @Test(arguments: [(14, "the kernel has isolated"), (9, "this process's affinity excludes")])
    func `a refused CPU gets its cause and a way out`(cpu: Int, cause: String) throws {
        let topology = try topology(cpus: "0-7", memory: "0-1")
        let error = #expect(throws: InputError.self) { try Placement(.explicit([cpu, 2]), on: topology) }
        #expect(error?.found == "CPU \(cpu), which \(cause)")
        #expect(error?.expected == "CPUs among 0-7; or start the program with taskset -c 2,\(cpu)")
    }
}
