import Kernels
import Messaging
import Platform
import SwitchModel
import Testing

@Suite struct ReservationBookTests {
    @Test(arguments: PortSemantics.allCases, [UInt64(1), 2, 3])
    func `messages posted late get the same port times as if posted on time`(
        ports: PortSemantics, seed: UInt64
    ) throws {
        let cost = try NetworkCost(latencySeconds: 0.25, secondsPerMegabyte: 1, ports: ports)
        let ranks = 6
        var stream = RandomStream(seed: seed)
        func draw(_ bound: Int) -> Int { Int(stream.next(upperBound: UInt64(bound))) }
        // The postings of each sender, in order of time. Equal times are frequent, between senders and within one.
        var waiting = (0..<ranks).map { from in
            (0..<40).map { _ in
                Posting(
                    at: Double(draw(60)) / 4, from: from, to: (from + 1 + draw(ranks - 1)) % ranks,
                    megabytes: Double(1 + draw(4)) / 8)
            }.sorted { $0.at < $1.at }
        }
        let expected = Timeline(of: waiting.flatMap { $0 }, ranks: ranks, cost: cost).passages
        let book = ReservationBook(ranks: ranks, cost: cost)
        var posted: [Posting] = []
        while posted.count < expected.count {
            let sender = draw(ranks)
            if waiting[sender].isEmpty { continue }
            let next = waiting[sender].removeFirst()
            let first = book.reserve(at: next.at, from: next.from, to: next.to, bytes: Int(next.megabytes * 1e6))
            #expect(first >= next.at + cost.messageSeconds(megabytes: next.megabytes))
            posted.append(next)
        }
        for passage in expected.sorted(by: { ($0.at, $0.start) < ($1.at, $1.start) }) {
            #expect(book.acceptSeconds(from: passage.from, to: passage.to, at: -1) == passage.end)
            #expect(book.acceptSeconds(from: passage.from, to: passage.to, at: passage.end) == passage.end)
        }
    }

    @Test func `a settled message keeps its time, and a late message delays only those after it`() throws {
        let cost = try NetworkCost(latencySeconds: 1, secondsPerMegabyte: 0)
        let book = ReservationBook(ranks: 4, cost: cost)
        #expect(book.reserve(at: 2, from: 1, to: 0, bytes: 4) == 3)
        #expect(book.reserve(at: 2.5, from: 2, to: 0, bytes: 4) == 4)
        // Rank 3 was held up: its message of time 0 arrives at 1 and delays no other.
        #expect(book.reserve(at: 0, from: 3, to: 0, bytes: 4) == 1)
        #expect(book.acceptSeconds(from: 1, to: 0, at: 3) == 3)
        // Its message of time 1.5 arrives at 2.5. The later messages shift, except the settled one.
        #expect(book.reserve(at: 1.5, from: 3, to: 0, bytes: 4) == 2.5)
        #expect(book.acceptSeconds(from: 2, to: 0, at: 4) == 4.5)
        #expect(book.sendPortFree(of: 2) == 4.5 && book.sendPortFree(of: 0) < 0)
    }

    @Test func `work that a rank does while its message would queue anyway is no part of the delay`() throws {
        let book = ReservationBook(ranks: 3, cost: try NetworkCost(latencySeconds: 4, secondsPerMegabyte: 0))
        var backlog = ReservationBook.Backlog()
        func arrival(_ time: DueTime, from: Int) -> DueTime {
            book.reserve(at: time, from: from, to: 0, bytes: 4, &backlog)
        }
        #expect(arrival(DueTime(seconds: 1, modelled: 0), from: 1) == DueTime(seconds: 5, modelled: 4))
        // Rank 2 has worked for 3 s outside the model, but the port is only 1 s behind the model.
        #expect(arrival(DueTime(seconds: 3, modelled: 0), from: 2) == DueTime(seconds: 9, modelled: 8))
    }

    @Test func `a message that is never read does not delay others`() throws {
        let cost = try NetworkCost(latencySeconds: 1, secondsPerMegabyte: 0)
        let book = ReservationBook(ranks: 4, cost: cost)
        _ = book.reserve(at: 0, from: 0, to: 1, bytes: 4)
        for i in 0..<1_000 {
            let end = Double(i + 1)
            #expect(book.reserve(at: 0.5 * Double(i), from: 2, to: 3, bytes: 4) == end)
            #expect(book.acceptSeconds(from: 2, to: 3, at: end) == end)
        }
        #expect(book.acceptSeconds(from: 0, to: 1, at: 1) == 1)
    }
}
