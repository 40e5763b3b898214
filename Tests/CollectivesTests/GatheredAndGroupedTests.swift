import Collectives
import Compression
import Messaging
import SwitchModel
import TestSupport
import Testing

/// The all-gather by doubling, and the hierarchical average with a codec between the groups.
struct GatheredAndGroupedTests {
    private static let length = 840
    private let cost = try! NetworkCost(latencySeconds: 1e-5, secondsPerMegabyte: 0.01)

    private struct Outcome: Sendable {
        let vector: [Float]
        let residual: [Double]
        let seconds: Double
        let sentBytes: Int
        let price: ExchangePrice?
        let simulatedSeconds: Double
    }

    /// Without `groups`, it gathers by doubling.
    private func exchange(_ codec: String, workers: Int, groups: Int?, hasFeedback: Bool = false) throws
        -> CompressedExchange
    {
        let name = "hierarchical:groups=\(groups ?? 1)"
        return CompressedExchange(
            try CodecConfiguration(parsing: codec), by: groups == nil ? .doublingAllGather : .hierarchical(name: name),
            in: try Hierarchy(parsing: name, workers: workers, links: nil, at: ""), hasFeedback: hasFeedback)
    }

    private func run(_ exchange: CompressedExchange, workers: Int, on clock: FabricClock) throws -> [Outcome] {
        try Fabric(count: workers, clock: clock).run { [cost] communicator in
            let average = try CompressedAverage(
                exchange, elements: Self.length, rank: communicator.rank, workers: workers, seed: 1,
                codecTime: .perMegabyte(seconds: 0.003))
            var vector = CollectiveRun.input(rank: communicator.rank, length: Self.length, seed: 1)
            try vector.withUnsafeMutableBufferPointer { try average.average($0, step: 0, over: communicator) }
            var residual = [Double](repeating: 0, count: Self.length)
            average.addResiduals(to: &residual)
            return Outcome(
                vector: vector, residual: residual, seconds: communicator.now, sentBytes: communicator.sent.bytes,
                price: average.programs().formula(over: cost),
                simulatedSeconds: Timeline(running: average.programs(), cost: cost, keepingPassages: false).programsEnd)
        }
    }

    private func mean(workers: Int) -> [Double] {
        CollectiveRun.sum(ranks: 0..<workers, length: Self.length, seed: 1).map { $0 / Double(workers) }
    }

    private static let shapes: [(Int, Int?)] =
        [1, 2, 3, 5, 6, 7, 8, 12].map { ($0, nil) } + [
            (1, 1), (3, 1), (3, 3), (6, 2), (6, 3), (8, 4), (12, 3), (15, 5),
        ]

    @Test(arguments: shapes) func `a lossless codec gives the mean on every clock`(workers: Int, groups: Int?) throws {
        for clock in [FabricClock.native, .wall(cost), .virtual(cost)] {
            let outcomes = try run(exchange("nonzeros", workers: workers, groups: groups), workers: workers, on: clock)
            #expect(outcomes.allSatisfy { $0.vector == outcomes[0].vector })
            #expect(
                zip(outcomes[0].vector, mean(workers: workers)).allSatisfy {
                    abs(Double($0) - $1) <= 1e-5 * (1 + abs($1))
                })
        }
    }

    @Test(arguments: shapes) func `the closed form has the time and the bytes of a run`(workers: Int, groups: Int?)
        throws
    {
        let outcomes = try run(
            exchange("quantize:bits=8", workers: workers, groups: groups), workers: workers, on: .virtual(cost))
        let price = try #require(outcomes[0].price)
        let seconds = try #require(outcomes.map(\.seconds).max())
        #expect(abs(price.seconds / seconds - 1) < 1e-9 && abs(outcomes[0].simulatedSeconds / seconds - 1) < 1e-9)
        #expect(abs(1e6 * price.megabytes - Double(outcomes.reduce(0) { $0 + $1.sentBytes })) < 1e-3)
    }

    @Test(arguments: shapes) func `error feedback keeps what the result lacks`(workers: Int, groups: Int?) throws {
        let signs = try exchange("sign", workers: workers, groups: groups, hasFeedback: true)
        let outcomes = try run(signs, workers: workers, on: .virtual(cost))
        for (i, exact) in mean(workers: workers).enumerated() {
            let restored = outcomes.reduce(Double(outcomes[0].vector[i])) { $0 + $1.residual[i] }
            #expect(abs(restored - exact) <= 1e-4 * (1 + abs(exact)))
        }
    }

    @Test(arguments: [3, 6, 8]) func `doubling gives the bits of the ring, also for messages of unequal sizes`(
        workers: Int
    ) throws {
        var gathering = try exchange("threshold:rms=1", workers: workers, groups: nil)
        let byDoubling = try run(gathering, workers: workers, on: .native)
        gathering.route = .allGather
        #expect(try run(gathering, workers: workers, on: .native).map(\.vector) == byDoubling.map(\.vector))
    }
}
