import Collectives
import Datasets
import Measurement
import Messaging
import Platform
import SwitchModel
import Testing

@testable import Training

/// Compares local-sgd with its iteration in a plain loop. Also tests its messages, times, evaluations and refusals.
@Suite struct LocalSGDTests {
    static let cost = try! NetworkCost(latencySeconds: 1e-3, secondsPerMegabyte: 2)
    static let clocks: [FabricClock] = [.native, .virtual(cost)]

    private func run(
        _ problem: any MinibatchProblem, period: Int, workers: Int, clock: FabricClock = .virtual(cost),
        stop: StopRequest = StopRequest(), _ change: (inout TrainingOptions) -> Void = { _ in }
    ) throws -> TrainingRun {
        let algorithm = Algorithm(LocalSGD.self, settings: "period=\(period)")
        return try dataParallelRun(problem, algorithm, workers: workers, stop: stop) {
            $0.clock.kind = clock
            if clock.isModel { $0.clock.computeSeconds = 1e-3 }
            $0.exchange.collective = nil
            change(&$0)
        }
    }

    @Test(arguments: 1...8, 0..<2) func `with a period of 1 it equals model aggregation bit for bit`(
        workers: Int, clock: Int
    ) throws {
        let problem = TargetProblem(rows: 20 * workers + workers / 2, width: 7)
        func change(_ options: inout TrainingOptions) {
            options.clock.kind = Self.clocks[clock]
            if options.clock.kind.isModel { options.clock.computeSeconds = 1e-3 }
            options.stepRule.momentum = 0.5
            options.stepRule.weightDecay = 0.01
        }
        let local = try run(problem, period: 1, workers: workers) {
            change(&$0)
            $0.exchange.collective = "multi-server"
        }
        let models = try dataParallelRun(problem, .modelAggregation, workers: workers, change)
        let (a, b) = (try local.run(), try models.run())
        #expect(a.parameters == b.parameters && local.replicas == models.replicas)
        #expect(a.record.points.map(\.loss) == b.record.points.map(\.loss))
        #expect(a.record.exchange?.messagesPerIteration == b.record.exchange?.messagesPerIteration)
        if clock == 1 { #expect(a.record.seconds == b.record.seconds) }
        #expect(a.record.staleness.all.max == 0)
    }

    @Test(arguments: 1...9, [2, 3, 5]) func `models match the iteration on every clock`(
        workers: Int, period: Int
    ) throws {
        // The partitions differ by one row. With a period of 5, the 54 steps end between two averages.
        let problem = TargetProblem(rows: 54 * workers + workers / 2, width: 6)
        let samplers = try (0..<workers).map { rank in
            try RowSampler(
                .shuffled, rowCount: problem.rowCount, rank: rank, workers: workers, seed: 1, batchSize: 2,
                name: "targets")
        }
        var x = [[Double]](repeating: problem.start.map(Double.init), count: workers)
        func mean() -> [Double] { x[0].indices.map { i in x.reduce(0) { $0 + $1[i] } / Double(workers) } }
        for t in 1...54 {
            for (n, sampler) in samplers.enumerated() {
                sampler.advance()
                x[n] = x[n].indices.map { i in
                    let sum = sampler.chosen.reduce(0) { $0 + problem.gradient(of: $1, at: x[n], i) }
                    return x[n][i] - 0.2 * sampler.weight * sum / 2
                }
            }
            if t.isMultiple(of: period) { x = .init(repeating: mean(), count: workers) }
        }
        let distance = x.reduce(0) { sum, x in zip(x, mean()).reduce(sum) { $0 + ($1.0 - $1.1) * ($1.0 - $1.1) } }
        for clock in Self.clocks {
            let training = try run(problem, period: period, workers: workers, clock: clock) { $0.epochs = 2 }
            let result = try training.run()
            #expect(result.record.updates == 54 && result.record.status == .completed)
            for (found, expected) in zip(training.replicas, x) {
                for (a, b) in zip(found, expected) { #expect(abs(Double(a) - b) < 1e-5) }
            }
            for (a, b) in zip(result.parameters, mean()) { #expect(abs(Double(a) - b) < 1e-5) }
            let apart = try #require(result.record.points.last?.consensusDistance)
            #expect(abs(apart - distance / Double(workers)) < 1e-5)
            #expect((apart > 1e-3) == (workers > 1 && period == 5))
            // Before step t, each other worker has made t mod H steps that this worker has not seen.
            let unseen = (0..<54).map { (workers - 1) * ($0 % period) }
            #expect(abs(result.record.staleness.all.mean - Double(unseen.reduce(0, +)) / 54) < 1e-9)
        }
    }

    @Test(arguments: [1, 8, 25])
    func `only one average in every H steps is sent, and it takes the predicted time`(period: Int) throws {
        // The number of messages for one average of 4 workers. The run has 24 steps and a model of 4,000 bytes.
        let messages = [
            "ring-allreduce": 24, "ring-unpartitioned": 6, "multi-server": 24, "parameter-server": 8,
            "tree-allreduce": 6, "recursive-doubling": 8, "halving-doubling": 16,
        ]
        for (collective, count) in messages.sorted(by: { $0.key < $1.key }) {
            let record = try run(TargetProblem(rows: 4 * 48, width: 1_000), period: period, workers: 4) {
                $0.exchange.collective = collective
            }.run().record
            let exchange = try #require(record.exchange)
            let averages = 24 / period
            #expect(exchange.messagesPerIteration * 24 == Double(averages * count), "\(collective)")
            let predicted = try #require(exchange.predictedSecondsPerIteration)
            #expect(abs(exchange.secondsPerIteration - predicted) <= 1e-9 * predicted, "\(collective)")
            if collective == "ring-allreduce" {
                let message: Double = 1e-3 + 2 * 0.004 / 4
                let ring: Double = 2 * 3 * message
                #expect(abs(record.seconds - (24e-3 + Double(averages) * ring)) < 1e-12)
            }
        }
    }

    @Test(arguments: [Straggler.none, .constant(rank: 1, factor: 10), .lognormal(sigma: 0.5, seed: 3)])
    func `evaluations do not change a run`(straggler: Straggler) throws {
        func result(_ evaluations: Int) throws -> TrainingResult {
            try run(TargetProblem(rows: 5 * 46, width: 9), period: 4, workers: 5) {
                $0.clock.straggler = straggler
                $0.epochs = 2
                $0.evaluationsPerEpoch = evaluations
            }.run()
        }
        let (one, twenty) = (try result(1), try result(20))
        #expect(one.parameters == twenty.parameters && one.record.seconds == twenty.record.seconds)
        #expect(one.record.points.count == 3 && twenty.record.points.count == 41)
        #expect(one.record.points.last?.loss == twenty.record.points.last?.loss)
    }

    @Test(arguments: AllReduceAlgorithm.allCases.filter { $0 != .direct })
    func `an evaluation during an exchange sees the models, not partial sums`(collective: AllReduceAlgorithm) throws {
        // The steps are too small to change a model, so the mean is always the starting point.
        let record = try run(TargetProblem(rows: 4 * 60, width: 8), period: 7, workers: 4) {
            $0.exchange.collective = collective.rawValue
            $0.stepSize = StepSize(1e-30)
            $0.clock.straggler = .constant(rank: 2, factor: 30)
            $0.evaluationsPerEpoch = 30
        }.run().record
        #expect(record.points.count == 31)
        for point in record.points {
            #expect(abs(point.loss - record.points[0].loss) < 1e-6 && (point.consensusDistance ?? 1) < 1e-12)
        }
    }

    @Test(arguments: [1, 2, 5, 9], ["ring-allreduce", "parameter-server", "recursive-doubling"])
    func `a time limit ends all ranks after the same step, whichever worker is slow`(period: Int, collective: String)
        throws
    {
        for (straggler, limit) in zip(0..<16, stride(from: 0.0505, to: 1, by: 0.0311)) {
            let training = try run(TargetProblem(rows: 4 * 20, width: 4), period: period, workers: 4) {
                $0.exchange.collective = collective
                $0.clock.straggler = .constant(rank: straggler % 4, factor: 6)
                $0.epochs = 1_000
                $0.maxSeconds = limit
            }
            let record = try training.run().record
            let workers = training.ranks.filter { !$0.isServer }
            #expect(record.status == .timeLimit && record.seconds >= limit)
            #expect(workers.allSatisfy { $0.ended == record.updates } && record.updates > 0)
            // The rank that sees the limit makes H more steps, and waits for a worker that takes 6 ms for each step.
            let step = 6e-3 + 12 * 1.1e-3 / Double(period)
            #expect(record.seconds < limit + Double(2 * period + 1) * step)
        }
    }

    @Test(arguments: 0..<10) func `a stop request or an infinite gradient ends all ranks after the same step`(t: Int)
        throws
    {
        for isRequest in [true, false] {
            let stop = StopRequest()
            let problem = ObservedProblem(TargetProblem(rows: 3 * 200, width: 4))
            let training = try run(problem, period: 4, workers: 3, clock: .native, stop: stop)
            if isRequest {
                problem.observers[1].beforeGradient = { if $0 == t { stop.request() } }
            } else {
                problem.observers[1].faultyGradient = t
            }
            let record = try training.run().record
            #expect(record.status == (isRequest ? .interrupted : .diverged))
            #expect(Set(training.ranks.map(\.ended)).count == 1)
            #expect(isRequest ? training.ranks[0].ended <= UInt64(t) + 9 : training.ranks[0].ended == UInt64(t) + 4)
        }
    }

    @Test func `invalid settings and options are refused`() throws {
        func refusal(_ text: String, _ change: (inout TrainingOptions) -> Void = { _ in }) throws -> InputError? {
            var options = TrainingOptions(try Algorithm(parsing: text))
            change(&options)
            return #expect(throws: InputError.self, "\(text)") {
                try TrainingRun.check(
                    problem: TargetProblem(rows: 90, width: 2), workers: 2, evaluators: 1, options: options)
            }
        }
        for value in ["0", "-1", "1.5", "ten", "", "1000001", "99999999999999999999"] {
            let error = try refusal("local-sgd:period=\(value)")
            #expect(value.isEmpty || error?.found == "period=\(value)")
            #expect(value.isEmpty || error?.expected == "period to be a whole number in 1...1000000")
        }
        #expect(try refusal("local-sgd:perod=3")?.expected.contains("period") == true)
        #expect(try refusal("local-sgd:period=3,group=2")?.found.contains("group") == true)
        #expect(try refusal("local-sgd") { $0.exchange.collective = "rung" }?.found.contains("rung") == true)
    }

    @Test(arguments: ["ring-allreduce", "parameter-server"])
    func `unequal partitions of one file weight the models`(collective: String) throws {
        // The two workers get a block of 64 rows and one of 48 rows, and a minibatch has whole partitions.
        let problem = TargetProblem(rows: 112, width: 3)
        let result = try run(problem, period: 8, workers: 2) {
            $0.order = .blocks
            $0.batchSize = 192
            $0.epochs = 64
            $0.stepSize = StepSize(0.5)
            $0.exchange.collective = collective
        }.run()
        let x = result.parameters.map(Double.init)
        for i in x.indices {
            #expect(abs((0..<112).reduce(0) { $0 + problem.gradient(of: $1, at: x, i) }) / 112 < 1e-3)
        }
    }
}
