import Platform
import TestSupport
import Testing

@Suite struct BusyCPUsTests {
    /// Threads of a described machine: process, thread, name, state and CPU.
    private func machine(_ threads: [(Int, Int, String, String, Int)], load: String) throws -> DescribedMachine {
        let machine = try DescribedMachine()
        try machine.write("proc/loadavg", load)
        for (process, thread, name, state, cpu) in threads {
            let zeros = Array(repeating: "0", count: 35).joined(separator: " ")
            try machine.write(
                "proc/\(process)/task/\(thread)/stat", "\(thread) (\(name)) \(state) \(zeros) \(cpu) 0 0")
        }
        return machine
    }

    @Test func `threads of other processes that run are counted where they run`() throws {
        let threads = [
            (1, 1, "init", "S", 0), (70, 70, "a) R 9 (b", "R", 3), (70, 71, "c", "R", 3),
            (4_000_000, 4_000_000, "d", "R", 1),
            (99, 99, "own", "R", 2),
        ]
        let busy = try machine(threads, load: "0.5 0.5 0.5 4/200 99")
        #expect(BusyCPUs.count(MachineFiles(root: busy.root), exceptProcess: 99) == [3: 2, 1: 1])
        // If only this thread runs, the other threads are not examined.
        let idle = try machine(threads, load: "0.5 0.5 0.5 1/200 99")
        #expect(BusyCPUs.count(MachineFiles(root: idle.root), exceptProcess: 99) == [:])
        #expect(BusyCPUs.count(MachineFiles(root: "/nosuch"), exceptProcess: 99) == [:])
    }

    @Test func `few workers begin where others do not run`() throws {
        // 2 packages of 64 cores; CPUs c and c + 128 are one core.
        var topology = try DescribedMachine.twoSockets().topology()
        func cpus(_ policy: PlacementPolicy, _ workers: Int, _ busy: [Int: Int]) throws -> [Int?] {
            topology.busyCPUs = busy
            return try Placement(policy, workers: workers, on: topology).workers.map(\.cpu)
        }
        #expect(try cpus(.physicalFirst, 1, [0: 1]) == [1])
        #expect(try cpus(.physicalFirst, 2, [0: 1, 130: 3]) == [1, 3])
        #expect(try cpus(.compact, 3, [128: 1]) == [1, 129, 2])
        #expect(try cpus(.scatter, 2, [0: 1]) == [16, 32])
        #expect(try cpus(.explicit([0, 1]), 1, [0: 1]) == [0])
        // If all cores are busy, or none is, the placement is the usual one.
        let everywhere = Dictionary(uniqueKeysWithValues: (0..<256).map { ($0, 1) })
        #expect(try cpus(.physicalFirst, 2, everywhere) == [0, 1])
        // A free sibling is better than a busy CPU.
        #expect(try cpus(.physicalFirst, 2, everywhere.filter { $0.key < 128 }) == [128, 129])
        #expect(try cpus(.physicalFirst, 2, [:]) == [0, 1])
        #expect(try cpus(.none, 2, [0: 1]) == [nil, nil])
    }
}
