import Datasets
import Graphs
import Measurement
import Messaging
import Platform
import SwitchModel
import Testing

@testable import Training

/// Compares algorithms that tolerate lost messages, stopped workers and cut links with their iterations under the same
/// faults.
@Suite struct FaultTests {
    typealias Models = [[Double]]

    static let all = "loss:0.2+stop:1:10:15+cut:0-1:3:5"
    static let gamma = 0.2

    private func run(
        _ name: String, workers: Int, steps: Int = 60, faults: String = all, start: [Float]? = nil, clock: FabricClock
    ) throws -> (result: TrainingResult, models: [[Float]]) {
        var options = TrainingOptions()
        options.algorithm = try Algorithm(parsing: name)
        options.order = .sequential
        options.stepSize = StepSize(Self.gamma)
        options.epochs = steps
        options.evaluationsPerEpoch = 0
        options.startParameters = start
        options.clock.kind = clock
        options.clock.computeSeconds = clock.isModel ? 1e-6 : nil
        options.faults = try Faults(parsing: faults, ranks: workers, seed: 1)
        let run = try trainingRun(TargetProblem(rows: workers, width: 4), workers: workers, options)
        return (try run.run(), run.replicas)
    }

    /// X - gamma G(X) for workers with one row each. A stopped worker keeps its model.
    private struct Steps {
        let problem: TargetProblem
        let rows: [Int]
        let faults: Faults

        init(_ workers: Int) throws {
            problem = TargetProblem(rows: workers, width: 4)
            rows = try (0..<workers).map { rank in
                try RowSchedule(.sequential, rowCount: workers, rank: rank, workers: workers, seed: 1).partition
                    .chunks[0].first!
            }
            faults = try Faults(parsing: FaultTests.all, ranks: workers, seed: 1)
        }

        var start: Models { Array(repeating: problem.start.map(Double.init), count: rows.count) }

        func callAsFunction(_ x: Models, _ t: UInt64) -> Models {
            x.indices.map { n in
                faults.isStopped(n, round: t)
                    ? x[n]
                    : x[n].indices.map { x[n][$0] - FaultTests.gamma * problem.gradient(of: rows[n], at: x[n], $0) }
            }
        }
    }

    private func expect(_ found: [[Float]], _ expected: Models) {
        #expect(found.map(\.count) == expected.map(\.count))
        for (a, b) in zip(found.joined(), expected.joined()) { #expect(abs(Double(a) - b) < 5e-5) }
    }

    private static let clocks: [FabricClock] = [
        .native, .virtual(try! NetworkCost(latencySeconds: 1e-3, secondsPerMegabyte: 2)),
        .wall(try! NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0)),
    ]

    @Test(arguments: 0..<3, [3, 6]) func `dsgd uses a worker's own model in place of a missing one`(
        clock: Int, n: Int
    ) throws {
        let (result, models) = try run("dsgd", workers: n, clock: Self.clocks[clock])
        let steps = try Steps(n)
        let w = try Mixing(GraphChoice(parsing: "ring").make(workers: n)).matrix()
        var x = steps.start
        var (lost, missing) = (0, 0)
        for t in 0..<UInt64(60) {
            let y = steps(x, t)
            x = (0..<n).map { i in
                (0..<4).map { k in
                    (0..<n).reduce(0) { sum, j in
                        let hasCome = i == j || steps.faults.passage(from: j, to: i, round: t) == .arrives
                        return sum + w[i, j] * y[hasCome ? j : i][k]
                    }
                }
            }
            for i in 0..<n {
                for j in [(i + 1) % n, (i + n - 1) % n] {
                    lost += steps.faults.passage(from: j, to: i, round: t) == .lost ? 1 : 0
                    missing += steps.faults.passage(from: j, to: i, round: t) == .missing ? 1 : 0
                }
            }
        }
        expect(models, x)
        let faults = try #require(result.record.exchange?.faults)
        #expect(faults.lost == lost && faults.missing == missing && faults.messages == 2 * n * 60)
        #expect(faults.stoppedSteps == 15 && result.record.samples == UInt64(60 * n - 15))
    }

    @Test(arguments: 0..<3, [3, 6]) func `push-sum makes up for lost messages and keeps its total mass`(
        clock: Int, n: Int
    ) throws {
        try checkPushSum(workers: n, start: TargetProblem(rows: n, width: 4).start, clock: Self.clocks[clock])
    }

    @Test(arguments: 0..<3, [3, 6]) func `push-sum stays exact if it has sent much larger models before`(
        clock: Int, n: Int
    ) throws {
        // Messages contain the sums of all earlier shares. Here these are 100,000 times as large as the last models.
        try checkPushSum(workers: n, steps: 200, start: [1e5, -1e5, 1e5, 2e5], clock: Self.clocks[clock])
    }

    /// Compares push-sum from x_0 = `start` with its iteration in double precision.
    private func checkPushSum(workers n: Int, steps count: Int = 60, start: [Float], clock: FabricClock) throws {
        let (result, models) = try run("push-sum", workers: n, steps: count, start: start, clock: clock)
        let steps = try Steps(n)
        // u with w as its last element. `late` is the amount lost on each link, which arrives with the next message.
        var u = Models(repeating: start.map(Double.init) + [1], count: n)
        var late = [[Double]](repeating: [0, 0, 0, 0, 0], count: n * n)
        for t in 0..<UInt64(count) {
            let z = u.map { u in u.dropLast().map { $0 / u[4] } }
            let y = steps(z, t)
            for n in u.indices { for i in 0..<4 { u[n][i] += y[n][i] - z[n][i] } }
            let old = u
            for i in 0..<n {
                let targets = Set([(i + 1) % n, (i + n - 1) % n]).filter {
                    steps.faults.passage(from: i, to: $0, round: t) != .missing
                }
                let share = 1 / Double(1 + targets.count)
                for k in 0..<5 { u[i][k] -= old[i][k] * (1 - share) }
                for j in targets {
                    for k in 0..<5 { late[i * n + j][k] += share * old[i][k] }
                    guard steps.faults.passage(from: i, to: j, round: t) == .arrives else { continue }
                    for k in 0..<5 { u[j][k] += late[i * n + j][k] }
                    late[i * n + j] = [0, 0, 0, 0, 0]
                }
            }
            #expect(abs((u + late).reduce(0) { $0 + $1[4] } - Double(n)) < 1e-9)
        }
        expect(models, u.map { u in u.dropLast().map { $0 / u[4] } })
        // Rounding errors are sent with later messages, so the total mass stays 1.
        let mass: Double? = result.record.exchange?.faults?.figures["mass"]
        #expect(abs(try #require(mass) - 1) < 1e-12)
        let oldest = result.record.staleness.perNeighbour?.map(\.max).max()
        #expect(try #require(oldest) >= 15)
    }

    @Test(arguments: 0..<3, [3, 6])
    func `relay-sum takes the mean of the models that have arrived, and knows their number`(
        clock: Int, n: Int
    ) throws {
        let (_, models) = try run("relay-sum:topology=path", workers: n, clock: Self.clocks[clock])
        let steps = try Steps(n)
        var x = steps.start
        // The last sum from j to i, with its count as the last element.
        var heard: [[Int]: [Double]] = [:]
        for t in 0..<UInt64(60) {
            let y = steps(x, t).map { $0 + [1] }
            var next: [[Int]: [Double]] = [:]
            for j in 0..<n {
                for i in [j - 1, j + 1]
                where (0..<n).contains(i) && steps.faults.passage(from: j, to: i, round: t) == .arrives {
                    let other = heard[[2 * j - i, j]] ?? [0, 0, 0, 0, 0]
                    next[[j, i]] = zip(y[j], other).map { $0 + $1 }
                }
            }
            heard = next
            x = (0..<n).map { i in
                let sum = [i - 1, i + 1].compactMap { heard[[$0, i]] }.reduce(y[i]) { zip($0, $1).map { $0 + $1 } }
                #expect(sum[4] == sum[4].rounded() && (1...Double(n)).contains(sum[4]))
                return sum.dropLast().map { $0 / sum[4] }
            }
        }
        expect(models, x)
    }

    @Test(arguments: ["dsgd", "push-sum", "relay-sum", "quasi-global-momentum"])
    func `a worker that stops for 100 rounds catches up with the others`(name: String) throws {
        /// The largest difference between a model and the mean of all models.
        func spread(_ faults: String) throws -> Double {
            let (_, models) = try run(name, workers: 5, steps: 250, faults: faults, clock: Self.clocks[1])
            let mean = (0..<4).map { i in models.reduce(0) { $0 + Double($1[i]) } / 5 }
            return models.reduce(0) { most, x in zip(x, mean).reduce(most) { max($0, abs(Double($1.0) - $1.1)) } }
        }
        let (gone, back) = (try spread("stop:2:150:100"), try spread("stop:2:50:100"))
        let undisturbed = try spread("stop:2:249:1")
        #expect(back < 1.2 * undisturbed + 1e-3 && gone > 0)
    }

    @Test(arguments: ["d2", "exact-diffusion", "gradient-tracking", "gradient-aggregation", "diloco", "asgd"])
    func `algorithms that do not tolerate faults are refused with the reason`(name: String) throws {
        let error = #expect(throws: InputError.self) { try run(name, workers: 3, clock: .native) }
        #expect(error?.place == "--faults" && error?.found.contains("whose") == true)
        #expect(error?.expected.contains("push-sum") == true)
    }

    @Test func `a link that the graph does not have cannot be cut`() throws {
        let error = #expect(throws: InputError.self) {
            try run("dsgd", workers: 6, faults: "cut:0-3:1:5", clock: .native)
        }
        #expect(error?.found.contains("0-3") == true)
    }

    @Test(arguments: 0..<2) func `a time limit ends all ranks after the same step, even with faults`(clock: Int) throws
    {
        var options = TrainingOptions()
        options.algorithm = try Algorithm(parsing: "dsgd:topology=path")
        options.order = .shuffled
        options.batchSize = 1
        options.epochs = 100_000
        options.evaluationsPerEpoch = 0
        options.stepSize = StepSize(0.01)
        options.maxSeconds = 0.02
        options.clock.kind = Self.clocks[clock]
        options.clock.computeSeconds = clock == 0 ? nil : 1e-4
        // The rank that reaches the limit hears nothing from the others for a long time.
        options.faults = try Faults(parsing: "stop:1:0:1000000+loss:0.5", ranks: 5, seed: 1)
        let run = try trainingRun(TargetProblem(rows: 5, width: 4), workers: 5, options)
        #expect(try run.run().record.status == .timeLimit)
        #expect(Set(run.ranks.map(\.ended)).count == 1)
    }
}
