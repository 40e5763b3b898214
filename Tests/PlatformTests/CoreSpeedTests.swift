import Platform
import TestSupport
import Testing

/// Machines with fast and slow cores.
@Suite struct CoreSpeedTests {
    /// CPUs 0 to 3 are cores of their own. CPUs 4 and 5 are one core, and so are 6 and 7. Each has a value in the file `name`.
    private func machine(_ name: String, _ values: [Int]) throws -> DescribedMachine {
        let machine = try DescribedMachine()
        for (cpu, value) in values.enumerated() {
            let first = cpu < 4 ? cpu : cpu / 2 * 2
            try machine.cpu(cpu, package: 0, core: first, siblings: cpu < 4 ? "\(cpu)" : "\(first)-\(first + 1)")
            try machine.write("sys/devices/system/cpu/cpu\(cpu)/\(name)", "\(value)")
        }
        return machine
    }

    @Test(arguments: ["cpu_capacity", "cpufreq/cpuinfo_max_freq"])
    func `workers go to fast cores first, and a mix is noted`(name: String) throws {
        let topology = try machine(name, [300, 300, 700, 700, 990, 990, 1_024, 1_024]).topology()
        #expect(topology.cpusBySpeed == [[4, 5, 6, 7], [2, 3], [0, 1]])
        #expect(try PlacementPolicy.physicalFirst.order(on: topology) == [4, 6, 2, 3, 0, 1, 5, 7])
        #expect(try PlacementPolicy.scatter.order(on: topology) == [4, 6, 2, 3, 0, 1, 5, 7])
        #expect(try PlacementPolicy.compact.order(on: topology) == [4, 5, 6, 7, 2, 3, 0, 1])
        #expect(try Placement(.physicalFirst, workers: 2, on: topology).notices == [])
        #expect(try Placement(.explicit([0, 1]), on: topology).notices == [])
        #expect(
            try Placement(.physicalFirst, workers: 5, on: topology).notices == [
                "the cores differ in speed: 2 of 5 workers have fast ones, and the others will lag"
            ])
    }

    @Test func `cores are alike if their frequencies are near, unless some are efficiency cores`() throws {
        let machine = try machine("cpufreq/cpuinfo_max_freq", [44, 44, 44, 44, 50, 50, 52, 52])
        #expect(try machine.topology().cpusBySpeed == nil)
        try machine.write("sys/devices/cpu_atom/cpus", "0-3")
        #expect(try machine.topology().cpusBySpeed == [[4, 5, 6, 7], [0, 1, 2, 3]])
        try machine.write("sys/devices/cpu_lowpower/cpus", "6-7")
        #expect(try machine.topology().cpusBySpeed == [[4, 5], [0, 1, 2, 3], [6, 7]])
    }
}
