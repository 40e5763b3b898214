import Platform
import TestSupport
import Testing

/// A processor whose last two cores lie outside its L3 caches, as Intel's low-power cores do.
@Suite struct CoresWithoutL3Tests {
    private func topology(caches: [ClosedRange<Int>]) throws -> Topology {
        let machine = try DescribedMachine()
        for cpu in 0..<6 {
            try machine.cpu(cpu, package: 0, core: cpu, siblings: "\(cpu)")
            guard let shared = caches.first(where: { $0.contains(cpu) }) else { continue }
            let folder = "sys/devices/system/cpu/cpu\(cpu)/cache/index3"
            try machine.write("\(folder)/level", "3")
            try machine.write("\(folder)/shared_cpu_list", "\(shared.lowerBound)-\(shared.upperBound)")
        }
        return try machine.topology()
    }

    @Test(arguments: [([0...3], [0, 1, 2, 3, 4, 5], 0), ([0...1, 2...3], [0, 2, 1, 3, 4, 5], 4)])
    func `they come last, and make no distance`(caches: [ClosedRange<Int>], order: [Int], across: Int) throws {
        let topology = try topology(caches: caches)
        let placement = try Placement(PlacementRule(parsing: "spread"), workers: 6, on: topology)
        #expect(placement.workers.map(\.cpu) == order && CPUDistance.acrossL3s.capacity(on: topology) == across)
    }
}
