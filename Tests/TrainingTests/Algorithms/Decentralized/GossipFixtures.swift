import Datasets
import Foundation
import Graphs
import Messaging
import Platform
import SwitchModel
import Testing

@testable import Training

/// The parameters of each worker.
typealias Models = [[Double]]

/// The gradients of a `TargetProblem` in which each worker has one row.
struct RowGradients {
    let problem: TargetProblem
    let rows: [Int]

    init(_ workers: Int) throws {
        problem = TargetProblem(rows: workers, width: 4)
        rows = try (0..<workers).map { rank in
            try RowSchedule(.sequential, rowCount: workers, rank: rank, workers: workers, seed: 1).partition
                .chunks[0].first!
        }
    }

    var start: Models { Array(repeating: problem.start.map(Double.init), count: rows.count) }

    func callAsFunction(_ x: Models) -> Models { x.indices.map { self(of: $0, at: x[$0]) } }

    func callAsFunction(of worker: Int, at x: [Double]) -> [Double] {
        x.indices.map { problem.gradient(of: rows[worker], at: x, $0) }
    }

    /// The minimum of the mean loss. All rows have the same curvature in a coordinate, so one Newton step reaches it.
    var minimum: [Double] {
        let zero = Models(repeating: [0, 0, 0, 0], count: rows.count)
        let one = Models(repeating: [1, 1, 1, 1], count: rows.count)
        let (g0, g1) = (self(zero), self(one))
        return (0..<4).map { i in
            let (a, b) = (g0.reduce(0) { $0 + $1[i] }, g1.reduce(0) { $0 + $1[i] })
            return a / (a - b)
        }
    }
}

/// Helpers for suites that compare gossip with matrix iterations in double precision. Each of the N workers has one
/// row.
protocol GossipTests {}

extension GossipTests {
    static var gamma: Double { 0.2 }
    static var steps: Int { 50 }
    static var network: NetworkCost { try! NetworkCost(latencySeconds: 1e-3, secondsPerMegabyte: 2) }

    func run(
        _ name: String, workers: Int, steps: Int = 50, _ change: (inout TrainingOptions) -> Void = { _ in }
    ) throws -> (result: TrainingResult, models: [[Float]]) {
        var options = TrainingOptions()
        options.algorithm = try Algorithm(parsing: name)
        options.order = .sequential
        options.batchSize = 1
        options.stepSize = StepSize(Self.gamma)
        options.epochs = steps
        options.evaluationsPerEpoch = 0
        options.clock.kind = .virtual(Self.network)
        options.clock.computeSeconds = 1e-3
        change(&options)
        let run = try trainingRun(TargetProblem(rows: workers, width: 4), workers: workers, options)
        let result = try run.run()
        let models = try #require(run.runner as? RankRunner).own?.all
        return (result, models ?? run.replicas)
    }

    func mixed(_ w: SquareMatrix, _ x: Models) -> Models {
        x.indices.map { n in x[n].indices.map { i in x.indices.reduce(0) { $0 + w[n, $1] * x[$1][i] } } }
    }

    /// x + b y.
    func sum(_ x: Models, _ b: Double, _ y: Models) -> Models { zip(x, y).map { zip($0, $1).map { $0 + b * $1 } } }

    func mean(_ x: Models) -> [Double] {
        x[0].indices.map { i in x.reduce(0) { $0 + $1[i] } / Double(x.count) }
    }

    /// sum_n norm(x_n - mean)^2.
    func distance(_ x: Models) -> Double {
        let mean = mean(x)
        var sum = 0.0
        for model in x { for (a, b) in zip(model, mean) { sum += (a - b) * (a - b) } }
        return sum
    }

    func expect(_ found: [[Float]], _ expected: Models, _ what: String) {
        #expect(found.map(\.count) == expected.map(\.count), "\(what)")
        for (a, b) in zip(found.joined(), expected.joined()) {
            #expect(abs(Double(a) - b) < 5e-5 * max(1, abs(b)), "\(what)")
        }
    }

    /// The graphs among `names` that exist for N workers.
    func graphs(_ names: [String], _ workers: Int) -> [(String, any Graph)] {
        names.compactMap { name in (try? GraphChoice(parsing: name).make(workers: workers)).map { (name, $0) } }
    }
}
