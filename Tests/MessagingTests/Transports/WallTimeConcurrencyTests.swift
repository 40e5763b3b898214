import Messaging
import SwitchModel
import Testing

/// The wall clock knows the time that the model prescribes, however slow the machine is.
@Suite struct WallTimeConcurrencyTests {
    private static let steps = 20
    /// The processor time that rank 0 spends outside the model in each step.
    private static let workSeconds = 2e-4

    /// Passes messages around a ring. Returns each rank's modelled time and due time.
    private func times(ranks: Int, on clock: FabricClock) throws -> [(modelled: Double, due: Double)] {
        try Fabric(count: ranks, clock: clock).run { communicator in
            let begin = try communicator.beginTogether()
            for _ in 0..<Self.steps {
                try communicator.compute(seconds: 1e-5 * Double(1 + communicator.rank)) {}
                if communicator.rank == 0 {
                    let start = threadSeconds()
                    while threadSeconds() - start < Self.workSeconds {}
                }
                try communicator.send(byteCount: 100, to: (communicator.rank + 1) % ranks) { _ in }
                try communicator.receive(from: (communicator.rank + ranks - 1) % ranks) { _ in }
            }
            return (communicator.modelledSeconds - begin, communicator.dueSeconds - begin)
        }
    }

    @Test(arguments: [2, 7], PortSemantics.allCases)
    func `work outside the model delays a run, but not its modelled time`(ranks: Int, ports: PortSemantics) throws {
        let cost = try NetworkCost(latencySeconds: 2e-6, secondsPerMegabyte: 1e-3, ports: ports)
        let wall = try times(ranks: ranks, on: .wall(cost))
        for (found, exact) in try zip(wall, times(ranks: ranks, on: .virtual(cost))) {
            #expect(abs(found.modelled - exact.modelled) < 1e-9)
        }
        #expect(wall[0].due >= 0.99 * Double(Self.steps) * Self.workSeconds)
    }
}
