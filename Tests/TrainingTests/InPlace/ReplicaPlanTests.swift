import Datasets
import Foundation
import Platform
import TestSupport
import Testing

@testable import Training

@Suite struct ReplicaPlanTests {
    /// The workers on all CPUs of a simulated machine, cores first, and its last-level caches. Each node has `cores`
    /// cores with `threads` threads. The threads of core c are the CPUs c, c + all cores, and so on. Every 8 cores
    /// share a cache.
    private static func machine(nodes: Int, cores: Int, threads: Int) throws -> (
        workers: [Placement.Worker], caches: [[Int]]
    ) {
        let machine = try DescribedMachine()
        func write(_ path: String, _ text: String) throws { try machine.write("sys/devices/system/\(path)", text) }
        let all = nodes * cores
        func cpus(_ cores: Range<Int>) -> String {
            (0..<threads).map { "\(cores.lowerBound + $0 * all)-\(cores.upperBound - 1 + $0 * all)" }.joined(
                separator: ",")
        }
        try write("cpu/online", "0-\(all * threads - 1)")
        for cpu in 0..<all * threads {
            let core = cpu % all
            try machine.cpu(cpu, package: core / cores, core: core % cores, siblings: cpus(core..<core + 1))
            for (index, level, type, shared) in [
                (0, 1, "Data", core..<core + 1), (1, 1, "Instruction", core..<core + 1),
                (2, 3, "Unified", core / 8 * 8..<core / 8 * 8 + 8),
            ] {
                let folder = "cpu/cpu\(cpu)/cache/index\(index)"
                try write("\(folder)/level", "\(level)")
                try write("\(folder)/type", type)
                try write("\(folder)/size", "1024K")
                try write("\(folder)/shared_cpu_list", cpus(shared))
            }
        }
        for node in 0..<nodes {
            try machine.node(
                node, cpus: cpus(node * cores..<(node + 1) * cores),
                distances: (0..<nodes).map { $0 == node ? 10 : 20 }, kilobytes: 1 << 26)
        }
        return try Self.machine(machine.root, workers: all * threads)
    }

    private static func machine(
        _ root: String, workers: Int? = nil
    ) throws -> (workers: [Placement.Worker], caches: [[Int]]) {
        let topology = try Topology(machineRoot: root)
        let placement = try Placement(.physicalFirst, workers: workers ?? topology.usableCPUs.count, on: topology)
        return (placement.workers, topology.lastLevelCacheCPUs)
    }

    /// Workers for tests in which only their NUMA nodes matter.
    private static func workers(_ count: Int, perNode: Int) -> [Placement.Worker] {
        (0..<count).map {
            Placement.Worker(
                rank: $0, cpu: $0, core: $0, package: 0, node: $0 / perNode, memoryNode: $0 / perNode,
                replica: $0 / perNode)
        }
    }

    /// Checks that every worker has a CPU of its own, and that its rows are on its memory node, in no more pieces than
    /// the kernel can hold.
    private func checkRowsAndThreads(_ workers: [Placement.Worker]) {
        #expect(Set(workers.compactMap(\.cpu)).count == workers.count)
        let rows = 1_000_003
        let places = RowStepTrainer.places(ofRows: rows, .blocks, workers).pieces
        #expect(places.count <= 1_024 && places.reduce(0) { $0 + $1.range.count } == rows)
        for worker in workers {
            let partition = Partition(
                rowCount: rows, blockLength: RowOrder.blockRows, rank: worker.rank, workers: workers.count)
            let isThere = stride(from: 0, to: partition.chunks.count, by: 16).allSatisfy { index in
                let chunk = partition.chunks[index]
                return places.contains { $0.nodes == [worker.memoryNode!] && $0.range.contains(chunk.lowerBound) }
            }
            #expect(isThere, "rank \(worker.rank)")
        }
    }

    /// Checks that every worker changes one copy, that the copy lists it, and that every copy leads to the model.
    private func check(_ plan: ReplicaPlan, workers: Int) {
        #expect(plan.copyOfRank.count == workers)
        for rank in 0..<workers { #expect(plan.copies[plan.copyOfRank[rank]].members.contains(rank)) }
        #expect(plan.copies.flatMap(\.members).sorted() == Array(0..<workers))
        for index in plan.upwards {
            #expect(plan.copies[index].parent < index)
            #expect(plan.copies[index].children == plan.upwards.count { plan.copies[$0].parent == index })
            #expect(plan.copies[index].members.isEmpty != (plan.copies[index].children == 0))
        }
    }

    /// The workers below each copy that `rank`'s replica is merged into, up to the model.
    private func groups(above rank: Int, in plan: ReplicaPlan) -> [[Int]] {
        func path(_ rank: Int) -> [Int] {
            Array(sequence(first: plan.copyOfRank[rank]) { $0 == 0 ? nil : plan.copies[$0].parent }.dropFirst())
        }
        let paths = plan.copyOfRank.indices.map(path)
        return paths[rank].map { copy in paths.indices.filter { paths[$0].contains(copy) } }
    }

    @Test func `on 8 nodes of 16 cores, replicas merge by cache, then by node, then into the model`() throws {
        let (workers, caches) = try Self.machine(nodes: 8, cores: 16, threads: 1)
        #expect(caches.count == 16 && workers.count == 128)
        checkRowsAndThreads(workers)
        let perCore = ReplicaPlan(.perCore, workers: workers, caches: caches)
        check(perCore, workers: 128)
        #expect(perCore.replicas == 128 && perCore.copies.count == 1 + 8 + 16 + 128)
        #expect(groups(above: 43, in: perCore) == [40..<48, 32..<48, 0..<128].map(Array.init))
        #expect((0..<128).allSatisfy { perCore.copies[perCore.copyOfRank[$0]].owner == $0 })
        #expect(perCore.copies.allSatisfy { $0.parent == 0 || $0.owner / 16 == perCore.copies[$0.parent].owner / 16 })

        let perCache = ReplicaPlan(.perCache, workers: workers, caches: caches)
        check(perCache, workers: 128)
        #expect(perCache.replicas == 16 && perCache.copies.count == 1 + 8 + 16)
        #expect(perCache.copies[perCache.copyOfRank[43]].members == Array(40..<48))
        #expect(groups(above: 43, in: perCache) == [32..<48, 0..<128].map(Array.init))

        let perNode = ReplicaPlan(.perNode, workers: workers, caches: caches)
        check(perNode, workers: 128)
        #expect(perNode.replicas == 8 && perNode.copies.count == 1 + 8)
        #expect(perNode.copies.dropFirst().allSatisfy { $0.parent == 0 && $0.members.count == 16 })
    }

    @Test func `threads of one core have a replica each, and share those of their cache and node`() throws {
        let (workers, caches) = try Self.machine(nodes: 2, cores: 64, threads: 2)
        #expect(caches.count == 16 && workers.count == 256)
        checkRowsAndThreads(workers)
        let perCore = ReplicaPlan(.perCore, workers: workers, caches: caches)
        check(perCore, workers: 256)
        #expect(perCore.replicas == 256 && perCore.copies[1].children == 8 && perCore.copies.count == 1 + 2 + 16 + 256)
        let perCache = ReplicaPlan(.perCache, workers: workers, caches: caches)
        check(perCache, workers: 256)
        #expect(perCache.replicas == 16)
        for copy in perCache.copies where !copy.members.isEmpty {
            #expect(Set(copy.members.map { workers[$0].cpu! % 128 / 8 }).count == 1 && copy.members.count == 16)
        }
        let perNode = ReplicaPlan(.perNode, workers: workers, caches: caches)
        check(perNode, workers: 256)
        #expect(perNode.replicas == 2 && perNode.copies.dropFirst().allSatisfy { $0.members.count == 128 })
    }

    @Test func `one node has no copy of its own`() throws {
        let (workers, caches) = try Self.machine(nodes: 1, cores: 16, threads: 1)
        let perCore = ReplicaPlan(.perCore, workers: workers, caches: caches)
        check(perCore, workers: 16)
        #expect(
            perCore.copies.count == 1 + 2 + 16 && groups(above: 9, in: perCore) == [8..<16, 0..<16].map(Array.init))
        #expect(ReplicaPlan(.perCore, workers: Array(workers.prefix(8)), caches: caches).copies.count == 1 + 8)
        let perCache = ReplicaPlan(.perCache, workers: workers, caches: caches)
        #expect(perCache.replicas == 2 && perCache.copies.map(\.members.count) == [0, 8, 8])
        // All workers are on one node, so there is nothing to merge.
        #expect(ReplicaPlan(.perNode, workers: workers, caches: caches).copies.isEmpty)
        #expect(ReplicaPlan(.shared, workers: workers, caches: caches).replicas == 1)
        #expect(ReplicaPlan(.perCore, workers: Array(workers.prefix(1)), caches: caches).replicas == 1)
    }

    @Test func `a node with one replica has no copy of its own`() {
        let workers = Self.workers(3, perNode: 2)
        let plan = ReplicaPlan(.perCore, workers: workers, caches: [])
        check(plan, workers: 3)
        #expect(plan.copies.map(\.parent) == [0, 0, 1, 1, 0])
        let unpinned = ReplicaPlan(.perCache, workers: Placement.unpinned(workers: 4).workers, caches: [])
        #expect(unpinned.replicas == 1)
    }
}
