import Kernels
import Messaging
import Platform
import SwitchModel
import Testing

@Suite struct ReservationBookConcurrencyTests {
    @Test(arguments: PortSemantics.allCases)
    func `ranks that reserve ports at the same time get the times of the switch model`(ports: PortSemantics) throws {
        let cost = try NetworkCost(latencySeconds: 0.25, secondsPerMegabyte: 1, ports: ports)
        let ranks = 16
        var stream = RandomStream(seed: 5)
        func draw(_ bound: Int) -> Int { Int(stream.next(upperBound: UInt64(bound))) }
        let postings = (0..<ranks).map { from in
            (0..<30).map { _ in
                Posting(
                    at: Double(draw(40)) / 4, from: from, to: (from + 1 + draw(ranks - 1)) % ranks,
                    megabytes: Double(1 + draw(4)) / 8)
            }.sorted { $0.at < $1.at }
        }
        let book = ReservationBook(ranks: ranks, cost: cost)
        try WorkerTeam(placement: .unpinned(workers: ranks)).run { rank in
            for next in postings[rank] {
                _ = book.reserve(at: next.at, from: rank, to: next.to, bytes: Int(next.megabytes * 1e6))
            }
        }
        let expected = Timeline(of: postings.flatMap { $0 }, ranks: ranks, cost: cost).passages
        for passage in expected.sorted(by: { ($0.at, $0.start) < ($1.at, $1.start) }) {
            #expect(book.acceptSeconds(from: passage.from, to: passage.to, at: .infinity) == passage.end)
        }
    }
}
