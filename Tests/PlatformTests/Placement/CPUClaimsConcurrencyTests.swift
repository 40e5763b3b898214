import Platform
import TestSupport
import Testing

/// Each `CPUClaims` on the same file stands for a process.
@Suite struct CPUClaimsConcurrencyTests {
    private let machine: DescribedMachine
    /// 8 cores.
    private let topology: Topology

    init() throws {
        machine = try DescribedMachine()
        for cpu in 0..<8 { try machine.cpu(cpu, package: 0, core: cpu, siblings: "\(cpu)") }
        try machine.write("claims", "")
        topology = try machine.topology()
    }

    private func process(_ number: Int, file: String = "claims", busy: [Int: Int] = [:]) -> Topology {
        var seen = topology
        // With a limit on the wait, the result would depend on the load of this machine.
        seen.claims = CPUClaims(path: "\(machine.root)/\(file)", owner: number, patienceMilliseconds: .max)
        seen.busyCPUs = busy
        return seen
    }

    @Test func `processes that place their workers at the same moment get different CPUs`() throws {
        let processes = (1...4).map { process($0) }
        let placements = Locked<[Placement?]>([])
        try WorkerTeam(placement: .unpinned(workers: 4)).run { rank in
            let placement = try? Placement(.physicalFirst, workers: 1 + rank % 2, on: processes[rank])
            placements.withLock { $0.append(placement) }
        }
        #expect(placements.withLock { $0.flatMap { $0?.workers.compactMap(\.cpu) ?? [] } }.sorted() == Array(0..<6))
    }

    @Test func `a claim lasts as long as its placements, and counts more than a running thread`() throws {
        let (first, second) = (process(1), process(2, busy: [3: 1, 4: 1, 5: 1, 6: 1, 7: 1]))
        func cpu(_ topology: Topology) throws -> Int? {
            try Placement(.compact, workers: 1, on: topology).workers[0].cpu
        }
        do {
            let held = try Placement(.explicit([0, 2, 1]), on: first)
            // A process does not avoid its own claims, and the end of one does not end another on the same CPU.
            #expect(try cpu(first) == 0)
            #expect(try cpu(second) == 3)
            withExtendedLifetime(held) {}
        }
        #expect(try cpu(second) == 0)
    }

    @Test func `more processes than CPUs share them evenly`() throws {
        let placements = try (1...6).map { try Placement(.physicalFirst, workers: 4, on: process($0)) }
        #expect(placements.map(\.workers[0].cpu) == [0, 4, 0, 4, 0, 4])
    }

    @Test func `without the file, workers still avoid running threads`() throws {
        let placement = try Placement(.physicalFirst, workers: 1, on: process(1, file: "missing", busy: [0: 1]))
        #expect(placement.workers[0].cpu == 1)
    }

    @Test func `serial runs that evaluate on all CPUs begin at different ones`() throws {
        let all = try (1...3).map { process($0) }.map {
            try Placement(.physicalFirst, on: $0).startingAtFreeCPU(on: $0)
        }
        #expect(all.map(\.workers[0].cpu) == [0, 1, 2] && all.allSatisfy { Set($0.workers.map(\.cpu)).count == 8 })
    }
}
