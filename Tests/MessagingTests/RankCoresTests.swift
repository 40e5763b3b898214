import Messaging
import Platform
import TestSupport
import Testing

@Suite struct RankCoresTests {
    /// The ranks on a described machine, and the number of its CPUs.
    private func cores(beyond extra: Int, passive: Int = 0) throws -> (RankCores, cpus: Int) {
        let topology = try DescribedMachine.twoSockets().topology()
        let count = topology.usableCPUs.count + extra
        let placement = try Placement(.physicalFirst, workers: count, on: topology)
        return (
            RankCores(count: count, passive: passive, placement: placement, spansProcesses: false),
            topology.usableCPUs.count
        )
    }

    @Test func `a server beyond the cores stops only itself and the rank on its core from spinning`() throws {
        let (cores, cpus) = try cores(beyond: 1)
        #expect(cores.spinning == [.never] + Array(repeating: .long, count: cpus - 1) + [.never])
        #expect(cores.mostHaveOwnCore && !cores.allSpin)
    }

    @Test func `a server that runs no program takes no rank's core`() throws {
        let (cores, cpus) = try cores(beyond: 1, passive: 1)
        #expect(cores.spinning == Array(repeating: .long, count: cpus) + [.never])
    }

    @Test func `ranks that all share their cores never spin`() throws {
        let (cores, _) = try cores(beyond: 1_000)
        #expect(cores.spinning.allSatisfy { $0 == .never } && !cores.mostHaveOwnCore)
    }
}
