import Compression
import Messaging
import SwitchModel
import Testing
import Theory
import Training

/// The cost of an iteration is known without data, and equals the time that a run takes in virtual time.
@Suite struct IterationCostTests {
    static let cost = try! NetworkCost(latencySeconds: 1e-4, secondsPerMegabyte: 8)

    static func clock(_ straggler: Straggler = .none, ports: PortSemantics = .occupied) throws -> ClockOptions {
        var clock = ClockOptions()
        clock.kind = .virtual(try NetworkCost(latencySeconds: 1e-4, secondsPerMegabyte: 8, ports: ports))
        clock.computeSeconds = 3e-3
        clock.straggler = straggler
        return clock
    }

    /// All algorithms that can run on a modelled clock, except ad-psgd. Its price is always measured in a long run.
    /// saga needs real rows, so its own tests check its time. The price of one-bit-adam leaves out its warm-up.
    /// Federated rounds depend on the clients' rows.
    static let modelled = Algorithm.builtIn.map { $0.facts }
        .filter {
            $0.options.contains(.clock)
                && !["ad-psgd", "saga", "one-bit-adam", "fedavg", "scaffold", "fedbuff"].contains($0.name)
        }.map(\.name)

    @Test(arguments: modelled) func `every algorithm has a price, which is what it takes`(name: String) throws {
        let algorithm = try Algorithm(parsing: name)
        for (workers, straggler) in [(1, Straggler.none), (4, .none), (4, .constant(rank: 1, factor: 3))] {
            if workers == 1 && name == "gradient-coding" { continue }
            let clock = try Self.clock(straggler)
            // 64 parameters divide into equal chunks, so rounding makes no difference.
            let forecast = try IterationCost(of: algorithm, parameters: 64, workers: workers, clock: clock)
            let run = try IterationCost.measured(of: algorithm, parameters: 64, workers: workers, clock: clock)
            #expect(abs(forecast.seconds / run.seconds - 1) < 1e-3, "\(workers) workers, \(straggler.text)")
            #expect(abs(forecast.bytes - run.bytes) <= 0.02 * run.bytes, "\(workers) workers, \(straggler.text)")
            #expect(forecast.gradients == run.gradients)
        }
    }

    @Test func `the seconds are the closed forms of section 1 for a large model`() throws {
        let clock = try Self.clock()
        let (d, n) = (25_000_000, 16)
        func seconds(_ name: String, codec: String? = nil) throws -> Double {
            var exchange = ExchangeOptions()
            exchange.codec = try codec.map { try CodecConfiguration(parsing: $0) }
            return try IterationCost(
                of: Algorithm(parsing: name), parameters: d, workers: n, clock: clock, exchange: exchange
            ).seconds
        }
        let (latency, transfer) = (1e-4, 8 * 100.0)
        // The default AllReduce is halving-doubling, with 2 log2 N latencies.
        let allReduce = 3e-3 + 8 * latency + 2 * 15 * transfer / 16
        #expect(abs(try seconds("gradient-aggregation") / allReduce - 1) < 1e-9)
        #expect(abs(try seconds("dsgd") / (3e-3 + 2 * (latency + transfer)) - 1) < 1e-9)
        #expect(abs(try seconds("asgd") / (latency + transfer) - 1) < 1e-9)
        // Encoded messages have 4 bits instead of 32, and headers.
        let coded = 3e-3 + 2 * 15 * (latency + transfer / 16 / 8)
        #expect(abs(try seconds("csgd", codec: "quantize:bits=4,bucket=whole") / coded - 1) < 1e-4)
    }

    @Test(arguments: [("gradient-aggregation", 6.0), ("dsgd", 8.0)])
    func `the bytes are those of the whole model, also if the price comes from a run with a smaller one`(
        name: String, models: Double
    ) throws {
        // Among 4 workers, a ring AllReduce sends 2 (N - 1) models, and gossip on a ring 2 N.
        let algorithm = try Algorithm(parsing: name)
        let expected = models * 4e6
        for cost in [
            try IterationCost(of: algorithm, parameters: 1_000_000, workers: 4, clock: Self.clock()),
            try IterationCost.measured(of: algorithm, parameters: 1_000_000, workers: 4, clock: Self.clock()),
        ] {
            #expect(abs(cost.bytes / expected - 1) < 0.03, "\(cost.bytes) bytes")
            // Per worker: 6 messages of a quarter of a model, or 2 of a whole one. A model takes 32 s.
            let seconds = 3e-3 + (name == "dsgd" ? 2 * (1e-4 + 32) : 6 * (1e-4 + 8))
            #expect(abs(cost.seconds / seconds - 1) < 1e-3, "\(cost.seconds) s")
        }
    }

    @Test func `a price is that of a long run, without its beginning and its end`() throws {
        let clock = try Self.clock()
        func price(_ name: String, parameters: Int, workers: Int, collective: String? = nil) throws -> IterationCost {
            var exchange = ExchangeOptions()
            exchange.collective = collective
            return try IterationCost(
                of: Algorithm(parsing: name), parameters: parameters, workers: workers, clock: clock, exchange: exchange
            )
        }
        // The first worker receives the new model and computes. The 7 gradients for which the server waits then arrive
        // one after the other.
        let (d, message) = (10_000, 1e-4 + 8 * 0.04)
        let backup = try price("backup-workers:take=7", parameters: d, workers: 8)
        #expect(abs(backup.seconds / (3e-3 + 8 * message) - 1) < 1e-3)
        // The fifth worker sends its vector to another one. Four workers exchange theirs in two rounds, and the fifth
        // gets the sum back.
        let folded = try price("gradient-aggregation", parameters: d, workers: 5, collective: "recursive-doubling")
        #expect(abs(folded.seconds / (3e-3 + 4 * message) - 1) < 2e-3)
        // The chunks have 14 and 15 floats.
        let chunks = try price("asgd:servers=7", parameters: 100, workers: 9)
        let run = try IterationCost.measured(
            of: Algorithm(parsing: "asgd:servers=7"), parameters: 100, workers: 9, clock: clock)
        #expect(abs(chunks.seconds / run.seconds - 1) < 1e-3)
    }

    @Test func `a measured price counts only the gradients that a step uses`() throws {
        let algorithm = try Algorithm(parsing: "backup-workers:take=3")
        let cost = try IterationCost.measured(of: algorithm, parameters: 8, workers: 5, clock: Self.clock())
        #expect(cost.gradients == 3 && cost.secondsPerGradient == cost.seconds / 3)
    }

    @Test func `a drawn straggler makes synchronous workers wait for the longest of N draws`() throws {
        let (n, mean) = (4, 0.5)
        var ring = ExchangeOptions()
        ring.collective = "ring-allreduce"
        let cost = try IterationCost(
            of: Algorithm(parsing: "gradient-aggregation"), parameters: 8, workers: n,
            clock: Self.clock(.exponential(mean: mean, seed: 3)), exchange: ring)
        // The largest of N exponential draws is the N-th harmonic number times their mean.
        let harmonic = (1...n).reduce(0.0) { $0 + 1 / Double($1) }
        // The chunks have two floats.
        let exchange = 2 * Double(n - 1) * (1e-4 + 8 * 8e-6)
        let deviation = 3e-3 * mean * 1.25 / (500.0).squareRoot()
        #expect(abs(cost.seconds - exchange - 3e-3 * (1 + mean * harmonic)) < 3 * deviation)
    }

    @Test func `asynchronous workers who are alike see N - 1, and with a slow one more at the most`() throws {
        let algorithm = try Algorithm(parsing: "asgd")
        var clock = try Self.clock()
        clock.computeSeconds = 1
        let alike = try IterationCost.measured(of: algorithm, parameters: 8, workers: 6, clock: clock)
        #expect(try #require(alike.staleness).largest == 5)
        clock.straggler = .constant(rank: 2, factor: 4)
        let uneven = try #require(
            try IterationCost.measured(of: algorithm, parameters: 8, workers: 6, clock: clock).staleness)
        #expect(uneven.largest >= 19 && uneven.mean <= 5)
    }

    @Test func `a shortened simulation of random times is not noisier than a whole one`() throws {
        var clock = ClockOptions()
        clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0))
        (clock.computeSeconds, clock.straggler) = (1, .lognormal(sigma: 1.5, seed: 1))
        var exchange = ExchangeOptions()
        (exchange.collective, exchange.sendsZeros) = ("ring-allreduce", true)
        let cost = try IterationCost(
            of: Algorithm(parsing: "gradient-aggregation"), parameters: 1_000, workers: 40, clock: clock,
            exchange: exchange)
        // Messages take no time, so an iteration lasts as long as its slowest worker.
        let slowest = (UInt64(500)..<1_000).map { t in
            (0..<40).reduce(0.0) { max($0, clock.straggler.factor(rank: $1, step: t)) }
        }
        #expect(abs(cost.seconds - slowest.reduce(0, +) / 500) < 1e-6)
    }
}
