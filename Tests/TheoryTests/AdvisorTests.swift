import Datasets
import Messaging
import Objectives
import Platform
import RateFixtures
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
        let all = try Candidate.all(workers: workers)
        func gain(_ candidate: Candidate, _ cost: NetworkCost) throws -> Double {
            let exact = try all.filter { $0.relaxation == .none }
                .map { try advice.price($0, workers: workers, over: cost).secondsPerGradient }
            return try exact.min()! / advice.price(candidate, workers: workers, over: cost).secondsPerGradient
        }
        var boundaries = 0
        for candidate in all where [.compression, .decentralization].contains(candidate.relaxation) {
            let ends: [NetworkCost]
            switch try advice.breakEven(candidate, among: all, workers: workers, over: network()) {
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
        // Gossip takes 2 l + 2 x, and the ring AllReduce 2 (N - 1) l + 2 (N - 1) x / N. Without the faster exact
        // exchanges, the two are equal at l = x / (N (N - 2)).
        var advice = NetworkAdvice(parameters: 240_000, computeSeconds: 1e-3, codecSecondsPerMegabyte: 1e-4)
        let workers = 6
        let all = try Candidate.all(workers: workers).filter {
            !["halving-doubling", "recursive-doubling"].contains($0.exchange)
        }
        let ring = try #require(all.first { $0.description == "dsgd:topology=ring" })
        let found = try advice.breakEven(ring, among: all, workers: workers, over: network())
        guard case .aboveLatencySeconds(let latency) = found else {
            Issue.record("\(String(describing: found))")
            return
        }
        #expect(abs(latency / (0.96 * 8e-4 / 24) - 1) < 1e-3)
    }

    @Test func `of ways that are about as fast the mildest is advised`() {
        #expect(NetworkAdvice.choice([10, 9, 2.4, 1.9, 2]) == 3)
        #expect(NetworkAdvice.choice([2.4, 9, 2, 1.95]) == 0)
    }

    @Test func `what is predicted is what runs take, to one percent`() throws {
        // The first feature and an intercept separate the two classes.
        let rows: [(label: Float, features: [(UInt32, Float)])] = (0..<640).map { row in
            let label: Float = row % 2 == 0 ? 1 : -1
            return (label, [(0, label * 0.5 + Float(row % 7) * 0.1), (UInt32(1 + row % 5), 1)])
        }
        let team = try WorkerTeam(placement: .unpinned(workers: 1))
        let data = try SparseDataset(rows: rows)
        let problem = LinearProblem(
            objective: LinearObjective(loss: .logistic, l2: 0.001, intercept: true), train: data, test: nil)
        let runs = try TargetRuns(problem, team: team, workers: 5, batchSize: 8, epochs: 2, seed: 3)
        var advisor = Advisor(
            NetworkAdvice(parameters: problem.parameterCount, computeSeconds: 1e-3, codecSecondsPerMegabyte: 1e-3),
            runs: runs, seed: 3)
        let found = try advisor.rows(workers: 5, over: network(), running: .max)
        #expect(found.count(where: { $0.measured != nil }) >= 7)
        for row in found {
            guard let free = row.free?.progress, let measured = row.measured else { continue }
            // Only synchronous candidates are compared. For the others, staleness differs between the runs, which end
            // before the ports reach their full load.
            let isSynchronous = [.none, .compression, .rareAverages].contains(row.candidate.relaxation)
            if isSynchronous {
                #expect(abs(measured.updates - free.updates) <= 0.02 * free.updates, "\(row.candidate)")
                // The last iteration of a run may be longer, because no worker continues while the others finish it.
                let off = abs(row.price.seconds / measured.secondsPerIteration - 1)
                #expect(off < max(0.01, 1 / measured.updates), "\(row.candidate)")
            }
        }
    }

    @Test func `the time to the target is the median of three seeds`() throws {
        let problem = SampledQuadratic(elements: 8, sigma: 3, gap: 1, pairs: 16, rowCount: 256, seed: 4)
        var clock = ClockOptions()
        clock.kind = .virtual(try network())
        clock.computeSeconds = 1
        let found = try [1, 2].map { (seed: UInt64) in
            let runs = try TargetRuns(
                problem, team: WorkerTeam(placement: .unpinned(workers: 1)), workers: 2, batchSize: 1, epochs: 1,
                seed: seed, targetLoss: 0.2)
            let candidate = try Candidate.all(workers: 2)[0]
            return try #require(
                try runs.measure(candidate, workers: 2, stepSize: 0.03, clock: clock, evaluationsPerEpoch: 64))
        }
        let times = found[0].secondsBySeed
        #expect(Set(times).count == 3 && found[0].seconds == times.sorted()[1], "\(times)")
        #expect(times[Int(found[0].seed) - 1] == found[0].seconds)
        #expect(times.suffix(2) == found[1].secondsBySeed.prefix(2))
    }

    @Test func `the target is reached in the update that first meets it, also between evaluations`() throws {
        // norm(x)^2 / 2 without noise, so that every step multiplies x by 1 - gamma.
        let problem = SampledQuadratic(curvatures: [1, 1], centres: [[0, 0]], start: [2, 0], rowCount: 64)
        let (stepSize, target) = (0.05, 0.677)
        let losses = (0...16).map { step in (0..<step).reduce(2.0) { loss, _ in loss * 0.95 * 0.95 } }
        // With 2 workers, an epoch has 32 steps. It is evaluated after every eighth.
        #expect(losses[10] > target && losses[11] < target)

        let runs = try TargetRuns(
            problem, team: WorkerTeam(placement: .unpinned(workers: 1)), workers: 2, batchSize: 1, epochs: 1, seed: 1,
            targetLoss: target)
        var clock = ClockOptions()
        clock.kind = .virtual(try network(0, latency: 0))
        clock.computeSeconds = 0.25
        let candidate = try Candidate.all(workers: 2)[0]
        let found = try #require(
            try runs.measure(candidate, workers: 2, stepSize: stepSize, clock: clock, evaluationsPerEpoch: 4))
        #expect(found.updates == 11 && abs(found.seconds - 2.75) < 1e-9)
        #expect(abs(found.secondsPerIteration - 0.25) < 1e-9 && found.stepSize == stepSize)

        // The best step size needs fewer updates. The time per update stays the same.
        let fastest = try #require(try runs.fastest(candidate, workers: 2, clock: clock, limit: 100))
        #expect(fastest.updates < 12 && abs(fastest.seconds - 0.25 * fastest.updates) < 1e-9)
    }

    /// An eighth of the model takes about 8 ms on the fast network, which four steps hide, and 80 ms on the slow one.
    @Test(arguments: [1e-2, 1e-1], [Straggler.none, .constant(rank: 1, factor: 2)])
    func `the price of streaming is that of a run`(secondsPerMegabyte: Double, straggler: Straggler) throws {
        var advice = NetworkAdvice(parameters: 1_000_000, computeSeconds: 4e-3, codecSecondsPerMegabyte: 1e-3)
        let cost = try network(secondsPerMegabyte, latency: 1e-4)
        let streams = try Candidate.withLongPeriods(workers: 4, over: cost)
            .filter { $0.algorithm.description.hasPrefix("diloco:period=32,fragments") }
        #expect(streams.count == 2)
        for candidate in streams {
            let price = try advice.price(candidate, workers: 4, over: cost, straggler: straggler)
            let run = try IterationCost.measured(
                of: candidate.algorithm, parameters: 1_000_000, workers: 4,
                clock: advice.clock(for: candidate, over: cost, straggler: straggler),
                exchange: candidate.exchangeOptions)
            // Codecs get a wider tolerance, because headers make up more of the run's short messages.
            let tolerance = candidate.codec == nil ? 0.02 : 0.3
            #expect(abs(price.seconds / run.seconds - 1) < tolerance, "\(candidate): \(price), \(run)")
            #expect(abs(price.bytes / run.bytes - 1) < tolerance, "\(candidate): \(price), \(run)")
        }
    }
}
