import Messaging
import Platform
import SwitchModel
import Testing

/// Messages and windows on networks with `access` and `site` lines.
@Suite struct AccessConcurrencyTests {
    private static func network(_ text: String) throws(InputError) -> NetworkCost {
        NetworkCost(try NetworkLinks(TextLines(text, name: "net")))
    }

    enum Way: CaseIterable { case upload, download, push, pull }

    /// When each of ten clients' messages of 31 kB has arrived. Rank 10 is the server.
    private func arrivals(_ way: Way, _ clock: FabricClock) throws -> [Double] {
        let fabric = try Fabric(count: 11, clock: clock)
        try fabric.openWindow(.parameters, on: 10, count: 7_750)
        return try fabric.run { communicator -> [Double] in
            switch (way, communicator.rank == 10) {
            case (.upload, false): try communicator.send(byteCount: 31_000, to: 10) { _ in }
            case (.upload, true):
                return try (0..<10).map { client in
                    try communicator.receive(from: client) { _ in }
                    return communicator.now
                }
            case (.download, true):
                for client in 0..<10 { try communicator.send(byteCount: 31_000, to: client) { _ in } }
            case (.download, false):
                try communicator.receive(from: 10) { _ in }
                return [communicator.now]
            case (.push, false):
                _ = try communicator.window(.parameters, on: 10).push(byteCount: 31_000) { _ in }
                return [communicator.now]
            case (.pull, false):
                _ = try communicator.window(.parameters, on: 10).pull(into: Vector(count: 7_750))
                return [communicator.now]
            case (.push, true), (.pull, true): break
            }
            return []
        }.flatMap(\.self)
    }

    @Test(arguments: Way.allCases) func `slow clients transfer side by side in virtual time`(way: Way) throws {
        let found = try arrivals(way, .virtual(Self.network("between 0 10Gbps\naccess 0-9 1Mbps 4Mbps")))
        let own = way == .upload || way == .push ? 0.248 : 0.062
        #expect(found.count == 10)
        for (client, end) in found.enumerated() { #expect(abs(end - own - Double(client) * 24.8e-6) < 1e-12) }
    }

    @Test(arguments: Way.allCases) func `the wall clock waits for the link of a site`(way: Way) throws {
        let found = try arrivals(way, .wall(Self.network("group 0-9\nbetween 0 10Gbps\nsite 31MB/s")))
        #expect(try #require(found.max()) >= 0.01)
    }

    @Test func `the book of the wall clock lets slow clients upload side by side`() throws {
        let book = ReservationBook(ranks: 3, cost: try Self.network("between 0 8MB/s\naccess 0-1 1MB/s 1MB/s"))
        #expect([0, 0, 1].map { book.reserve(at: 0, from: $0, to: 2, bytes: 1_000_000) } == [1, 2, 1.125])
        #expect([0.5, 1, 1].map { book.acceptSeconds(from: 0, to: 2, at: $0) } == [1, 1, 2])
        #expect(book.sendPortFree(of: 0) == 2 && book.arrival(from: 1, to: 2).seconds == 1.125)
    }

    @Test func `a server receives a fast client's message before an earlier one of a slow client`() throws {
        let cost = try Self.network("between 0 8MB/s\naccess 0 250kB/s 1MB/s\naccess 1 1MB/s 1MB/s")
        let found = try Fabric(count: 4, clock: .virtual(cost)).run { communicator -> [Double] in
            if communicator.rank < 3 {
                try communicator.compute(seconds: [0, 1, 1.5][communicator.rank]) {}
                try communicator.send(byteCount: 1_000_000, to: 3) { _ in }
                return []
            }
            return try (0..<3).flatMap { _ in
                [Double(try communicator.receiveAny(from: [0, 1, 2]) { peer, _ in peer }), communicator.now]
            }
        }
        #expect(found[3] == [2, 1.625, 1, 2, 0, 4])
    }
}
