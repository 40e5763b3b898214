import Collectives
import Datasets
import Kernels
import Measurement
import Messaging
import Objectives
import Platform
import SwitchModel
import Testing

@testable import Training

/// backup-workers and gradient-coding: which gradients make a step, how long an iteration takes, and how runs end.
@Suite struct FastestWorkersTests {
    static let free = try! NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0)
    static let cost = try! NetworkCost(latencySeconds: 1e-4, secondsPerMegabyte: 2)

    private func run(
        _ problem: any MinibatchProblem, _ algorithm: String, workers: Int, clock: FabricClock = .virtual(free),
        stop: StopRequest = StopRequest(), _ change: (inout TrainingOptions) -> Void = { _ in }
    ) throws -> TrainingRun {
        try dataParallelRun(problem, try Algorithm(parsing: algorithm), workers: workers, stop: stop) {
            $0.clock.kind = clock
            if clock.isModel { $0.clock.computeSeconds = 1e-3 }
            $0.exchange.collective = nil
            change(&$0)
        }
    }

    private func reference(
        _ problem: any MinibatchProblem, workers: Int, _ change: (inout TrainingOptions) -> Void = { _ in }
    ) throws -> [Float] { try dataParallelRun(problem, .serialReference, workers: workers, change).run().parameters }

    /// A trace in which the ranks of `slow` take a thousand times as long as the others, whose times differ slightly.
    private func trace(_ slow: Set<Int>, of workers: Int) throws -> Straggler {
        let seconds = (0..<workers).map { [slow.contains($0) ? 1.0 : 1e-3 * (1 + Double($0) / 100)] }
        return .trace(try ComputeTrace(TextLines(ComputeTrace.text(of: seconds), name: "trace"), ranks: workers))
    }

    /// All sets of `count` numbers below `limit`.
    private func subsets(of limit: Int, _ count: Int) -> [Set<Int>] {
        (0..<1 << limit).filter { $0.nonzeroBitCount == count }
            .map { bits in Set((0..<limit).filter { bits >> $0 & 1 == 1 }) }
    }

    private func expectEqual(_ found: [Float], _ expected: [Float], within limit: Double, _ comment: String) {
        let difference = zip(found, expected).reduce(0.0) { $0 + Double(($1.0 - $1.1) * ($1.0 - $1.1)) }
        let norm = expected.reduce(0.0) { $0 + Double($1 * $1) }
        #expect(difference <= limit * limit * norm && norm > 0, "\(comment)")
    }

    // MARK: backup-workers

    @Test(arguments: [(1, 1), (2, 1), (8, 7), (20, 18)])
    func `by default a tenth of the workers are backups, and at least one`(workers: Int, take: Int) throws {
        let problem = TargetProblem(rows: 8 * workers, width: 2)
        let results = try ["backup-workers", "backup-workers:take=\(take)"].map { algorithm in
            try run(problem, algorithm, workers: workers) { $0.clock.straggler = .constant(rank: 0, factor: 10) }.run()
        }
        #expect(results[0].parameters == results[1].parameters)
        #expect(results[0].record.seconds == results[1].record.seconds)
    }

    @Test(arguments: 1...6, [FabricClock.native, .virtual(cost), .wall(free)])
    func `waiting for all workers gives the same model as data-parallel SGD`(workers: Int, clock: FabricClock) throws {
        let problem = TargetProblem(rows: 20 * workers + workers / 2, width: 7)
        func change(_ options: inout TrainingOptions) {
            options.stepRule.momentum = 0.5
            options.stepRule.weightDecay = 0.01
            options.epochs = 2
            options.evaluationsPerEpoch = 3
        }
        let training = try run(problem, "backup-workers:take=\(workers)", workers: workers, clock: clock) {
            change(&$0)
            if clock.isModel { $0.clock.computeSeconds = 1e-5 }
        }
        let result = try training.run()
        #expect(result.record.updates == 20 && result.record.points.count == 7)
        expectEqual(result.parameters, try reference(problem, workers: workers, change), within: 1e-5, "")
        #expect(training.replicas.allSatisfy { $0 == training.replicas[0] })
        #expect(result.record.staleness.all.max == 0)
    }

    @Test(arguments: [2, 5, 8]) func `only the fastest workers contribute, and the others follow their model`(
        workers: Int
    ) throws {
        let problem = TargetProblem(rows: 40 * workers, width: 6)
        let slow = Set([0, workers - 1].prefix(workers / 2))
        let training = try run(problem, "backup-workers:take=\(workers - slow.count)", workers: workers) {
            $0.clock.straggler = try! trace(slow, of: workers)
        }
        let record = try training.run().record
        let samplers = try (0..<workers).map { rank in
            try RowSampler(
                .shuffled, rowCount: problem.rowCount, rank: rank, workers: workers, seed: 1, batchSize: 2,
                name: "targets")
        }
        var x = problem.start.map(Double.init)
        for _ in 0..<20 {
            var sum = x.map { _ in 0.0 }
            for (n, sampler) in samplers.enumerated() where !slow.contains(n) {
                sampler.advance()
                for i in x.indices {
                    sum[i] += sampler.chosen.reduce(0) { $0 + problem.gradient(of: $1, at: x, i) } / 2
                }
            }
            for i in x.indices { x[i] -= 0.2 * sum[i] / Double(workers - slow.count) }
        }
        #expect(record.updates == 20)
        expectEqual(training.replicas[0], x.map { Float($0) }, within: 1e-5, "")
        #expect(training.replicas.allSatisfy { $0 == training.replicas[0] })
        let slowest = (0..<workers).filter { !slow.contains($0) }.max()!
        #expect(abs(record.seconds - 20e-3 * (1 + Double(slowest) / 100)) < 1e-12)
    }

    @Test(arguments: [(8, 1), (8, 5), (8, 8), (20, 15)])
    func `an iteration takes as long as the m-th fastest worker`(workers: Int, take: Int) throws {
        let (iterations, mean) = (200, 2.0)
        let record = try run(
            TargetProblem(rows: 2 * workers * iterations, width: 1), "backup-workers:take=\(take)", workers: workers
        ) {
            $0.clock.straggler = .exponential(mean: mean, seed: 9)
        }.run().record
        #expect(record.updates == UInt64(iterations))
        // Computes the exact time of each iteration from its random draws.
        let straggler = Straggler.exponential(mean: mean, seed: 9)
        let times = (0..<iterations).map { t in
            1e-3 * (0..<workers).map { straggler.factor(rank: $0, step: UInt64(t)) }.sorted()[take - 1]
        }
        #expect(abs(record.seconds - times.reduce(0, +)) < 1e-9 * record.seconds)
        // On average: 1 + mean times the sum of 1/i. The variance is mean^2 times the sum of 1/i^2.
        let orders = (workers - take + 1)...workers
        let expected = 1e-3 * (1 + mean * orders.reduce(0) { $0 + 1 / Double($1) })
        let variance = 1e-6 * mean * mean * orders.reduce(0) { $0 + 1 / Double($1 * $1) }
        let found = try #require(record.exchange).secondsPerIteration
        #expect(abs(found - expected) < 4 * (variance / Double(iterations)).squareRoot(), "\(found) for \(expected)")
    }

    @Test func `in virtual time, evaluations do not change a run, and an iteration includes its messages`() throws {
        let workers = 5
        func result(_ algorithm: String, evaluations: Int) throws -> TrainingResult {
            try run(
                TargetProblem(rows: 46 * workers, width: 9), algorithm, workers: workers, clock: .virtual(Self.cost)
            ) {
                $0.clock.straggler = .lognormal(sigma: 1, seed: 3)
                $0.epochs = 2
                $0.evaluationsPerEpoch = evaluations
            }.run()
        }
        for algorithm in ["backup-workers:take=3", "gradient-coding:tolerate=2", "gradient-coding:tolerate=4"] {
            let (one, many) = (try result(algorithm, evaluations: 1), try result(algorithm, evaluations: 20))
            #expect(one.parameters == many.parameters && one.record.seconds == many.record.seconds)
            #expect(one.record.deterministic && many.record.points.count == 41)
            #expect(one.record.points.last?.loss == many.record.points.last?.loss)
        }
        // With equal workers, the server receives N gradients one after the other, then sends N models. The run ends
        // when the last worker has its model.
        let record = try run(
            TargetProblem(rows: 2 * workers, width: 1_000), "backup-workers:take=5", workers: workers,
            clock: .virtual(Self.cost)
        ) { _ in }.run().record
        let (gradient, model) = (1e-4 + 2 * 0.004008, 1e-4 + 2 * 0.004)
        #expect(abs(record.seconds - (1e-3 + 5 * gradient + 5 * model)) < 1e-12)
        #expect(record.exchange?.messagesPerIteration == 10)
    }

    @Test func `all real threads finish, even if many are late`() throws {
        for algorithm in ["backup-workers:take=1", "backup-workers:take=3", "gradient-coding:tolerate=3"] {
            let training = try run(
                TargetProblem(rows: 7 * 200, width: 300), algorithm, workers: 7, clock: .native
            ) {
                $0.evaluationsPerEpoch = 9
                $0.epochs = 2
            }
            let record = try training.run().record
            #expect(record.updates == 200 && record.status == .completed && !record.deterministic)
            #expect(training.ranks.allSatisfy { $0.ended == 200 })
            #expect(training.replicas.allSatisfy { $0 == training.replicas[0] })
            #expect((record.points.last?.loss ?? .nan) < record.points[0].loss)
        }
    }

    @Test(arguments: [
        "gradient-aggregation", "backup-workers:take=2", "backup-workers:take=5", "gradient-coding:tolerate=0",
    ])
    func `a run takes one more step after the one that reaches its time limit`(algorithm: String) throws {
        let record = try run(TargetProblem(rows: 5 * 100, width: 4), algorithm, workers: 5) { $0.maxSeconds = 10.5e-3 }
            .run().record
        // The eleventh step reaches the limit.
        #expect(record.status == .timeLimit && record.updates == 12)
    }

    @Test(arguments: 0..<8) func `time limits, stop requests and infinite gradients end all ranks after the same step`(
        seed: Int
    )
        throws
    {
        for algorithm in ["backup-workers:take=2", "backup-workers:take=5", "gradient-coding:tolerate=2"] {
            let limit = 0.0203 + 0.0171 * Double(seed)
            let limited = try run(
                TargetProblem(rows: 5 * 20, width: 4), algorithm, workers: 5, clock: .virtual(Self.cost)
            ) {
                $0.clock.straggler = .exponential(mean: 1, seed: UInt64(seed))
                $0.epochs = 1_000
                $0.maxSeconds = limit
            }
            let record = try limited.run().record
            #expect(record.status == .timeLimit && record.seconds >= limit && record.seconds < limit + 0.3)
            #expect(Set(limited.ranks.map(\.ended)) == [record.updates] && record.updates > 0)
            for isRequest in [true, false] {
                let stop = StopRequest()
                let problem = ObservedProblem(TargetProblem(rows: 5 * 400, width: 4))
                let training = try run(problem, algorithm, workers: 5, clock: .native, stop: stop)
                // The server may ignore any single worker, so all workers get the request or a faulty gradient.
                if isRequest {
                    for observer in problem.observers { observer.beforeGradient = { if $0 == seed { stop.request() } } }
                } else {
                    for observer in problem.observers { observer.faultyGradient = seed }
                }
                let record = try training.run().record
                #expect(Set(training.ranks.map(\.ended)).count == 1)
                #expect(record.status == (isRequest ? .interrupted : .diverged))
            }
        }
    }

    // MARK: gradient-coding

    /// The relative error of the decoded sum of all gradients if the workers in `missing` do not answer, with float32
    /// messages.
    private func error(_ code: GradientCode, without missing: Set<Int>, _ gradients: [[Float]]) -> Double {
        let width = gradients[0].count
        func sum(_ n: Int) -> [Float] {
            zip(code.partitions(of: n), code.coefficients(of: n)).reduce([Float](repeating: 0, count: width)) {
                sum, part in
                sum.indices.map { sum[$0] + part.1 * gradients[part.0][$0] }
            }
        }
        var decoded = [Float](repeating: 0, count: width)
        func add(_ number: Float, _ n: Int) { for (i, value) in sum(n).enumerated() { decoded[i] += number * value } }
        let received = (0..<code.workers).filter { !missing.contains($0) }
        var groups: Set<Int> = []
        for n in received where n < code.repeated && groups.insert(code.group(of: n)).inserted { add(1, n) }
        let cycle = received.filter { $0 >= code.repeated }.prefix(max(0, code.cyclic - code.tolerated))
        if !cycle.isEmpty {
            for (n, number) in zip(cycle, code.decoding(of: Array(cycle)) ?? []) { add(Float(number), n) }
        }
        let whole = (0..<width).map { i in gradients.reduce(0.0) { $0 + Double($1[i]) } }
        let difference = zip(decoded, whole).reduce(0) { $0 + (Double($1.0) - $1.1) * (Double($1.0) - $1.1) }
        return (difference / whole.reduce(0) { $0 + $1 * $1 }).squareRoot()
    }

    @Test(arguments: 1...7) func `codes give the sum of all gradients, whichever workers are missing`(workers: Int) {
        for tolerated in 0..<workers {
            let code = GradientCode(workers: workers, tolerated: tolerated)
            // Cycles this short are well conditioned, so the code uses one unless k + 1 divides N.
            #expect((code.cyclic == 0) == (workers % (tolerated + 1) == 0))
            var computed = [Int](repeating: 0, count: workers)
            for j in (0..<workers).flatMap(code.partitions) { computed[j] += 1 }
            #expect(computed.allSatisfy { $0 == tolerated + 1 })
            var stream = RandomStream(seed: 8)
            let gradients = (0..<workers).map { _ in (0..<20).map { _ in Float(stream.nextNormal()) } }
            for missing in subsets(of: workers, tolerated) {
                let error = error(code, without: missing, gradients)
                #expect(error < 1e-5, "N = \(workers), k = \(tolerated), without \(missing)")
            }
            let worst = code.cyclic == 0 ? 1 : GradientCode.worstCondition(cyclic: code.cyclic, tolerated: tolerated)
            #expect(code.largestCondition >= 1 && code.largestCondition <= 1.000001 * (worst ?? 0))
        }
    }

    @Test(arguments: 0..<8) func `every code for up to 64 workers is accurate to float32`(part: Int) {
        for workers in Array(8...24) + [31, 37, 40, 47, 56, 63, 64] where workers % 8 == part {
            for tolerated in 0..<workers {
                let code = GradientCode(workers: workers, tolerated: tolerated)
                let most = (0..<workers).map { code.partitions(of: $0).count }.max()!
                #expect(most <= 2 * tolerated + 1)
                #expect(code.cyclic == 0 || most == tolerated + 1)
                var stream = RandomStream(seed: UInt64(workers * 64 + tolerated))
                let gradients = (0..<workers).map { _ in (0..<16).map { _ in Float(stream.nextNormal()) } }
                var drawn = Array(0..<workers)
                drawn.shuffle(using: &stream)
                // The missing workers are next to each other, at both ends of a cycle, or anywhere.
                let first = code.repeated % workers
                for order in [Array(0..<workers), (0..<workers).map { ($0 + first) % workers }, drawn] {
                    let error = error(code, without: Set(order.suffix(tolerated)), gradients)
                    #expect(error < 1e-5, "N = \(workers), k = \(tolerated), without \(order.suffix(tolerated))")
                }
            }
        }
    }

    @Test func `if a cycle is too inaccurate for float32, its workers compute all of its gradients`() throws {
        for (workers, tolerated, groups) in [(45, 29, 1), (256, 200, 1), (32, 8, 3)] {
            let code = GradientCode(workers: workers, tolerated: tolerated)
            #expect(code.cyclic == 0 && code.groups == groups)
            #expect(code.partitions(of: workers - 1).count == workers - (groups - 1) * (tolerated + 1))
            #expect(code.partitions(of: 0).count == (groups == 1 ? workers : tolerated + 1))
        }
        // This size needs several cycles: a single cycle over all workers gives a decoding error of 1.9e-5.
        let code = GradientCode(workers: 40, tolerated: 5)
        #expect(try #require(GradientCode.worstCondition(cyclic: code.cyclic, tolerated: 5)) < 20)
    }

    @Test(arguments: [(1, 0), (3, 2), (4, 1), (4, 2), (5, 1), (5, 3), (6, 2)])
    func `a run without any k workers gives the same model as with all`(workers: Int, tolerated: Int) throws {
        let problem = TargetProblem(rows: 12 * workers + workers / 2, width: 6)
        let expected = try reference(problem, workers: workers)
        for slow in subsets(of: workers, tolerated) {
            let training = try run(problem, "gradient-coding:tolerate=\(tolerated)", workers: workers) {
                $0.clock.straggler = try! trace(slow, of: workers)
            }
            let record = try training.run().record
            expectEqual(training.replicas[0], expected, within: 1e-5, "without \(slow)")
            // The run does not wait for slow workers, and each worker computes k + 1 minibatches.
            #expect(record.seconds < Double(record.updates) * Double(tolerated + 1) * 1.1e-3 && record.updates > 0)
            let condition: Double? = record.exchange?.figures["decodingCondition"]
            #expect((1..<100).contains(condition ?? 0))
        }
    }

    @Test func `sparse rows in unequal partitions give the same model as data-parallel SGD`() throws {
        let rows = try fewRows(83, features: 30)
        let problem = LinearProblem(objective: LinearObjective(loss: .logistic, l2: 0.01), train: rows)
        for algorithm in ["gradient-coding:tolerate=1", "gradient-coding:tolerate=2", "backup-workers:take=5"] {
            let found = try run(problem, algorithm, workers: 5).run().parameters
            expectEqual(found, try reference(problem, workers: 5), within: 1e-5, algorithm)
        }
    }

    // MARK: Settings

    @Test func `invalid settings are refused`() throws {
        for (text, found) in [
            ("backup-workers:take=0", "take=0"), ("backup-workers:take=5", "take=5"), ("backup-workers:tkae=2", "tkae"),
            ("gradient-coding:tolerate=4", "tolerate=4"), ("gradient-coding:tolerate=-1", "tolerate=-1"),
            ("gradient-coding:tolerates=1", "tolerates"),
        ] {
            let error = #expect(throws: InputError.self, "\(text)") {
                try TrainingRun.check(
                    problem: TargetProblem(rows: 90, width: 2), workers: 4, evaluators: 1,
                    options: TrainingOptions(try Algorithm(parsing: text)))
            }
            #expect(error?.found.contains(found) == true, "\(text): \(error?.description ?? "")")
        }
    }

    // MARK: Traces

    @Test func `a run can replay the compute trace of another run`() throws {
        let problem = TargetProblem(rows: 60, width: 6)
        let native = try run(problem, "gradient-aggregation", workers: 3, clock: .native) {
            $0.keepsComputeTrace = true
        }.run()
        #expect(native.computeTrace.map(\.count) == [10, 10, 10])
        #expect(native.computeTrace.joined().allSatisfy { $0 > 0 && $0 < 60 })
        let text = TextLines(ComputeTrace.text(of: native.computeTrace), name: "trace")
        let trace = try ComputeTrace(text, ranks: 3)
        let replayed = try run(problem, "gradient-aggregation", workers: 3) {
            $0.clock.straggler = .trace(trace)
        }.run().record
        let slowest = (0..<10).map { t in native.computeTrace.map { $0[t] }.max()! }.reduce(0, +)
        #expect(abs(replayed.seconds - slowest) < 1e-9 * slowest)
        #expect(replayed.exchange?.straggler == "trace:trace" && replayed.exchange?.computeSeconds == nil)
        // Computations are timed only on request.
        #expect(
            try run(problem, "gradient-aggregation", workers: 3, clock: .native).run().computeTrace.allSatisfy(
                \.isEmpty))
    }
}
