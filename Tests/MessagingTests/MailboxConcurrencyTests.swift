import Messaging
import Platform
import Testing

/// The guarantees of a mailbox under contention: no message is lost or torn, and no thread hangs.
@Suite struct MailboxConcurrencyTests {
    private typealias Side = @Sendable (inout Mailbox) throws -> Void

    private func pair(_ first: @escaping Side, _ second: @escaping Side) throws {
        let link = try MailboxLink()
        try WorkerTeam(placement: .unpinned(workers: 2)).run { rank in
            var end = link.end(rank)
            do { try (rank == 0 ? first : second)(&end) } catch { Issue.record("end \(rank): \(error)") }
        }
    }

    @Test func `a stream delivers every message once and in order`() throws {
        let numbers = Array(0..<20_000)
        try pair(
            { end in for number in numbers { try end.send(number) } },
            { end in
                let received = try numbers.map { _ in try end.receive(Int.self) }
                #expect(received == numbers)
            })
    }

    /// The sizes lie on both sides of the limits of a slot's first cache line and of the whole slot.
    @Test(arguments: [0, 1, 96, 97, 1_088, 1_089, 70_000]) func `answered messages of any size arrive whole`(
        size: Int
    ) throws {
        let side: Side = { end in
            for number in 0..<600 {
                let bytes = [UInt8](repeating: UInt8(number % 251), count: size)
                try bytes.withUnsafeBytes { try end.send(bytes: $0) }
                let answer = try end.receive { Array($0) }
                try #require(answer == bytes)
            }
        }
        try pair(side) { end in
            for _ in 0..<600 { try end.receive { Array($0) }.withUnsafeBytes { try end.send(bytes: $0) } }
        }
    }

    @Test func `an end that has gone still delivers what it sent, then wakes the waiting receiver`() throws {
        try pair(
            { end in try end.send(7) },
            { end in
                let first = try end.receive(Int.self)
                #expect(first == 7)
                #expect(throws: FabricError.self) { try end.receive(Int.self) }
            })
    }

    @Test func `a sender gets four messages ahead, and wakes when the receiver goes`() throws {
        try pair(
            { end in
                for number in 0..<4 { try end.send(number) }
                #expect(throws: FabricError.self) { try end.send(4) }
            }, { _ in })
    }
}
