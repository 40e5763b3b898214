import Collectives
import Compression
import Messaging
import Platform
import SwitchModel
import Testing
import Theory
import Training

/// Compares the advice for networks with prices and with runs.
@Suite struct AdvisorTests {
    /// A network. Default: 10 Gbit/s and 50 us.
    private func network(_ secondsPerMegabyte: Double = 8e-4, latency: Double = 50e-6) throws -> NetworkCost {
        try NetworkCost(latencySeconds: latency, secondsPerMegabyte: secondsPerMegabyte)
    }

    @Test(arguments: [4, 7, 16]) func `at a break-even point both ways to train cost the same`(workers: Int) throws {
        var advice = NetworkAdvice(parameters: 1_000_000, computeSeconds: 1e-3, codecSecondsPerMegabyte: 1e-4)
        let coded = try ["fp16", "quantize:bits=8", "quantize:bits=4", "sign", "top-k:fraction=0.01"].map { name in
            let codec = try CodecConfiguration(parsing: name)
            return try Candidate(CompressedExchange(codec, by: .coded(.multiServer), hasFeedback: true), codec: codec)
        }
        let all = try Candidate.all(workers: workers) + coded
        func gain(_ candidate: Candidate, _ cost: NetworkCost) throws -> Double {
            let exact = try Cluster(workers: workers, over: cost, computeSeconds: 1e-3).fastest(
                among: Exchange.all(workers: workers, over: cost), for: Workload(count: 1_000_000))
            return try exact.seconds / Double(workers)
                / advice.price(candidate, workers: workers, over: cost).secondsPerGradient
        }
        var boundaries = 0
        for candidate in all where [.compression, .decentralization].contains(candidate.relaxation) {
            let ends: [NetworkCost]
            switch try advice.breakEven(candidate, workers: workers, over: network()) {
            case .belowBytesPerSecond(let rate): ends = try [0.98, 1.02].map { try network(1e6 / ($0 * rate)) }
            case .aboveLatencySeconds(let latency): ends = try [1.02, 0.98].map { try network(latency: $0 * latency) }
            case .always: ends = try [network(8), network(8)]
            case .never, nil: continue
            }
            #expect(try gain(candidate, ends[0]) > 1, "\(candidate)")
            #expect(try gain(candidate, ends[1]) < 1.05, "\(candidate)")
            boundaries += 1
        }
        #expect(boundaries >= 5)
    }

    @Test func `gossip on a ring pays above the latency of section 5`() throws {
        // Gossip takes 2 l + 2 x, and halving-doubling 2 log2(N) l + 2 (N - 1) x / N. With N = 8 they are equal at l = x / 16.
        var advice = NetworkAdvice(parameters: 240_000, computeSeconds: 1e-3, codecSecondsPerMegabyte: 1e-4)
        let ring = try #require(try Candidate.all(workers: 8).first { $0.description == "dsgd:topology=ring" })
        let found = try advice.breakEven(ring, workers: 8, over: network())
        guard case .aboveLatencySeconds(let latency) = found else {
            Issue.record("\(String(describing: found))")
            return
        }
        #expect(abs(latency / (0.96 * 8e-4 / 16) - 1) < 1e-3)
    }

    @Test func `of ways that are about as fast the mildest is advised`() {
        #expect(NetworkAdvice.choice([10, 9, 2.4, 1.9, 2]) == 3)
        #expect(NetworkAdvice.choice([2.4, 9, 2, 1.95]) == 0)
    }

    /// An eighth of the model takes about 8 ms on the fast network, which four steps hide, and 80 ms on the slow one.
    @Test(arguments: [1e-2, 1e-1], [Straggler.none, .constant(rank: 1, factor: 2)])
    func `the price of streaming is that of a run`(secondsPerMegabyte: Double, straggler: Straggler) throws {
        var advice = NetworkAdvice(parameters: 1_000_000, computeSeconds: 4e-3, codecSecondsPerMegabyte: 1e-3)
        let cost = try network(secondsPerMegabyte, latency: 1e-4)
        let streams = try Candidate.withLongPeriods()
            .filter { $0.algorithm.description.hasPrefix("diloco:period=32,fragments") }
        #expect(streams.count == 2)
        for candidate in streams {
            let price = try advice.price(candidate, workers: 4, over: cost, straggler: straggler)
            let run = try IterationCost.measured(
                of: candidate.algorithm, parameters: 1_000_000, workers: 4,
                clock: advice.clock(for: candidate, workers: 4, over: cost, straggler: straggler),
                exchange: candidate.exchangeOptions)
            // Codecs get a wider tolerance, because headers make up more of the run's short messages.
            let tolerance = candidate.codec == nil ? 0.02 : 0.3
            #expect(abs(price.seconds / run.seconds - 1) < tolerance, "\(candidate): \(price), \(run)")
            #expect(abs(price.bytes / run.bytes - 1) < tolerance, "\(candidate): \(price), \(run)")
        }
    }
}
