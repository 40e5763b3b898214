import Collectives
import Compression
import Messaging
import Platform
import SwitchModel
import Testing

/// Plain AllReduces of 16-bit floats and of the factors of `low-rank`.
struct SummedExchangeConcurrencyTests {
    private static let routes = AllReduceAlgorithm.allCases.map(ExchangeRoute.summed) + [.hierarchical(name: "")]

    private static func value(_ rank: Int, _ i: Int) -> Float { 1 + Float((rank + 3) * (i * i + 1) % 101) / 101 }

    /// Each worker's sum of the results of `steps` averages on real threads.
    private func results(
        _ codec: String, by route: ExchangeRoute, workers: Int, length: Int, steps: UInt64 = 1,
        value: @Sendable (Int, Int) -> Float = value
    ) throws -> [[Float]] {
        let groups = try Hierarchy(following: Placement.unpinned(workers: workers).workers, at: "")
        let exchange = CompressedExchange(
            try CodecConfiguration(parsing: codec), by: route, in: groups, hasFeedback: true)
        let placement = Placement.unpinned(workers: route.ranks(workers: workers))
        let fabric = try Fabric(count: placement.workers.count, clock: .native)
        let all = try fabric.run(on: WorkerTeam(placement: placement)) { communicator in
            let average = try CompressedAverage(
                exchange, elements: length, rank: communicator.rank, workers: workers, seed: 1, codecTime: .none)
            var sum = [Float](repeating: 0, count: length)
            for step in 0..<steps {
                var vector = (0..<length).map { value(communicator.rank, $0) }
                try vector.withUnsafeMutableBufferPointer { try average.average($0, step: step, over: communicator) }
                sum = zip(sum, vector).map(+)
            }
            return sum
        }
        return Array(all.prefix(workers))
    }

    @Test(arguments: routes, [("fp16", Float(0x1p-10)), ("bf16:rounding=stochastic", 0x1p-7)])
    func `all workers get the same mean in 16 bits`(route: ExchangeRoute, format: (codec: String, gap: Float)) throws {
        for (workers, length) in [(1, 5), (2, 0), (2, 4_500), (3, 2), (5, 6), (6, 100), (7, 1_000), (8, 8)] {
            let found = try results(format.codec, by: route, workers: workers, length: length)
            let errors = (0..<length).map { i in
                abs(found[0][i] - (0..<workers).reduce(0) { $0 + Self.value($1, i) } / Float(workers))
            }
            #expect(found.allSatisfy { $0 == found[0] }, "N = \(workers)")
            #expect(errors.max() ?? 0 <= format.gap * (1 + Float(workers) / 2), "N = \(workers)")
        }
    }

    /// Rounding to nearest would lose all the small terms.
    @Test(arguments: routes.filter { $0 != .summed(.direct) }, ["bf16", "fp16"])
    func `stochastic partial sums are unbiased, and equal on all workers`(route: ExchangeRoute, format: String) throws {
        let workers = 24
        let length = 4_500
        let gap: Float = format == "bf16" ? 0x1p-7 : 0x1p-10
        let groups = try Hierarchy(parsing: "hierarchical:groups=4", workers: workers, links: nil, at: "")
        let exchange = CompressedExchange(
            try CodecConfiguration(parsing: "\(format):rounding=stochastic"), by: route, in: groups, hasFeedback: false)
        let all = try Fabric(count: route.ranks(workers: workers), clock: .virtual(.free)).run { communicator in
            let average = try CompressedAverage(
                exchange, elements: length, rank: communicator.rank, workers: workers, seed: 1, codecTime: .none)
            // One term is 1, and each other one is a 64th of the gap between 1 and the next number.
            var vector = [Float](repeating: Float(workers) * (communicator.rank == 0 ? 1 : gap / 64), count: length)
            try vector.withUnsafeMutableBufferPointer { try average.average($0, step: 0, over: communicator) }
            return vector
        }
        #expect(all.prefix(workers).allSatisfy { $0 == all[0] })
        let gaps = all[0].reduce(0) { $0 + Double(($1 - 1) / gap) } / Double(length)
        // The standard error is below 0.009.
        #expect(abs(gaps - 23.0 / 64) < 0.036, "\(gaps)")
    }

    @Test(arguments: routes, [1, 3, 6]) func `low-rank gets the result of the ring`(route: ExchangeRoute, workers: Int)
        throws
    {
        let expected = try results("low-rank:rank=2", by: .coded(.natural), workers: workers, length: 90, steps: 3)[0]
        let found = try results("low-rank:rank=2", by: route, workers: workers, length: 90, steps: 3)
        #expect(found.allSatisfy { $0 == found[0] } && zip(found[0], expected).allSatisfy { abs($0 - $1) < 1e-3 })
    }

    @Test func `error feedback sends what 16 bits have lost`() throws {
        let found = try results("bf16", by: .summed(.tree), workers: 2, length: 1, steps: 8) { _, _ in 1 + 0x1p-10 }
        #expect(found[0] == [8 + 0x1p-7])
    }

    /// Ranks have different exponents, and rank 1 has only zeros.
    @Test(arguments: routes, [Float(1e-30), 1e-9, 2e-3, 2e4, 1e20])
    func `a mean outside the range of float16 keeps its digits`(route: ExchangeRoute, size: Float) throws {
        let value: @Sendable (Int, Int) -> Float = {
            $0 == 1 ? 0 : size * Float(1 << ($0 * 3 % 7)) * Self.value($0, $1)
        }
        for codec in ["fp16", "fp16:rounding=stochastic"] {
            for (workers, length) in [(2, 3), (5, 3), (7, 100), (8, 40)] {
                let found = try results(codec, by: route, workers: workers, length: length, value: value)
                let errors = (0..<length).map { i in
                    abs(found[0][i] * Float(workers) / (0..<workers).reduce(0) { $0 + value($1, i) } - 1)
                }
                #expect(found.allSatisfy { $0 == found[0] }, "\(codec), N = \(workers)")
                #expect(errors.allSatisfy { $0 <= 0x1p-10 * Float(workers) }, "\(codec), N = \(workers)")
            }
        }
    }
}
