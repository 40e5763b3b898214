import Kernels
import Messaging
import Platform
import SwitchModel
import Testing

/// Receives from whichever peer is first, and checks for messages without waiting.
@Suite struct ReceiveAnyConcurrencyTests {
    static let cost = try! NetworkCost(latencySeconds: 1.5e-3, secondsPerMegabyte: 5e-3)
    static let clocks: [FabricClock] = [.native, .wall(cost), .virtual(cost)]

    @Test(arguments: clocks) func `every message is received once, in the order of its sender`(
        clock: FabricClock
    ) throws {
        let (count, each) = (6, 40)
        let received = try Fabric(count: count, clock: clock).run { communicator -> [[Int]] in
            var found = [[Int]](repeating: [], count: count)
            if communicator.rank > 0 {
                for i in 0..<each {
                    // Some messages fit into the slot, and some do not.
                    try communicator.send(byteCount: i % 7 == 0 ? 3_000 : 8, to: 0) {
                        $0.storeBytes(of: i, as: Int.self)
                    }
                }
                return found
            }
            for _ in 0..<each * (count - 1) {
                try communicator.receiveAny(from: Array(1..<count)) { peer, bytes in
                    found[peer].append(bytes.load(as: Int.self))
                }
            }
            return found
        }
        #expect(received[0] == [[]] + Array(repeating: Array(0..<each), count: count - 1))
    }

    @Test
    func `in virtual time messages are received in order of arrival, then of rank, at the time of the switch model`()
        throws
    {
        let computed = [0, 0.3, 0.1, 0.1]
        let fabric = try Fabric(count: 4, clock: .virtual(Self.cost))
        let found = try fabric.run { communicator -> [(Int, Double)] in
            if communicator.rank > 0 {
                try communicator.compute(seconds: computed[communicator.rank]) {}
                try communicator.send(byteCount: 0, to: 0) { _ in }
                return []
            }
            return try (0..<3).map { _ in
                let peer = try communicator.receiveAny(from: [3, 2, 1]) { peer, _ in peer }
                return (peer, communicator.now)
            }
        }
        let one = Self.cost.messageSeconds(megabytes: 0)
        // Ports are occupied, so the second of two messages sent at the same time waits for the first.
        #expect(found[0].map(\.0) == [2, 3, 1])
        #expect(found[0].map(\.1) == [0.1 + one, 0.1 + one + one, 0.3 + one])
    }

    @Test(arguments: clocks) func `tryReceive takes no time, and finds a message once it has arrived`(
        clock: FabricClock
    )
        throws
    {
        let looks = try Fabric(count: 2, clock: clock).run { communicator -> Int in
            if communicator.rank == 1 {
                try communicator.barrier()
                try communicator.send(byteCount: 8, to: 0) { $0.storeBytes(of: 7, as: Int.self) }
                try communicator.barrier()
                return 0
            }
            var found = try communicator.tryReceive(from: 1) { $0.load(as: Int.self) }
            #expect(found == nil)
            try communicator.barrier()
            var looks = 0
            while found == nil {
                let before = communicator.now
                found = try communicator.tryReceive(from: 1) { $0.load(as: Int.self) }
                if case .virtual = clock { #expect(communicator.now == before) }
                try communicator.compute(seconds: 1e-4) {}
                looks += 1
            }
            #expect(found == 7)
            try communicator.barrier()
            return looks
        }
        // The latency is 1.5 ms, and the rank checks every 0.1 ms. The check at 1.5 ms finds the message.
        if case .virtual = clock { #expect(looks[0] == 16 || looks[0] == 17) }
    }

    @Test(arguments: clocks) func `a receive fails if all its peers have ended or a rank has failed`(
        clock: FabricClock
    ) throws {
        struct Broken: Error {}
        #expect(throws: FabricError.self) {
            try Fabric(count: 4, clock: clock).run { communicator in
                if communicator.rank == 0 { try communicator.receiveAny(from: [1, 2, 3]) { _, _ in } }
            }
        }
        #expect(throws: Broken.self) {
            try Fabric(count: 4, clock: clock).run { communicator in
                if communicator.rank == 3 { throw Broken() }
                if communicator.rank == 0 { try communicator.receiveAny(from: [1, 2]) { _, _ in } }
                try communicator.barrier()
            }
        }
    }

    @Test func `a quiet peer is heard among busy ones`() throws {
        // Ranks 1 and 2 have further messages waiting whenever rank 0 chooses, and rank 3 has only one.
        let counts = [0, Communicator.messagesUnderWay, Communicator.messagesUnderWay, 1]
        let senders = try Fabric(count: 4).run { communicator -> [Int] in
            for _ in 0..<counts[communicator.rank] { try communicator.send(byteCount: 8, to: 0) { _ in } }
            try communicator.barrier()
            guard communicator.rank == 0 else { return [] }
            return try (0..<counts.reduce(0, +)).map { _ in
                try communicator.receiveAny(from: [1, 2, 3]) { peer, _ in peer }
            }
        }[0]
        #expect(senders.prefix(3).sorted() == [1, 2, 3])
    }
}
