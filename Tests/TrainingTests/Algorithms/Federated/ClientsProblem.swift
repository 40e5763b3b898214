import Datasets
import Kernels
import Measurement
import Messaging
import Objectives
import Platform
import SwitchModel
import Testing

@testable import Training

/// Row m has the loss (1/2) sum_i a_(m,i) (x_i - c_(m,i))^2, and belongs to a client. Clients differ in their sizes,
/// curvatures and optima.
final class ClientsProblem: MinibatchProblem {
    let sizes: [Int]
    let parameterCount: Int
    /// The minibatches of each client so far.
    let batches: Locked<[[[Int]]]>
    private let owners: [Int]
    private let curvatures, targets: [[Double]]

    init(sizes: [Int] = [5, 8, 4, 7], width: Int = 3) {
        var stream = RandomStream(seed: 3)
        (self.sizes, parameterCount) = (sizes, width)
        owners = sizes.indices.flatMap { [Int](repeating: $0, count: sizes[$0]) }
        curvatures = owners.map { n in
            (0..<width).map { _ in 0.3 + 0.4 * Double(n % 4) + Double(stream.nextUnitFloat()) / 4 }
        }
        targets = owners.map { n in (0..<width).map { _ in Double(n % 4) - 2 * Double(stream.nextUnitFloat()) } }
        batches = Locked(sizes.map { _ in [] })
    }

    var rowCount: Int { owners.count }
    var automaticStepSize: Double { 0.5 }
    var start: [Double] { [Double](repeating: 0, count: parameterCount) }
    func values(ofColumn column: String?) -> [Float] { owners.map(Float.init) }
    func rows(of client: Int) -> [Int] { owners.indices.filter { owners[$0] == client } }

    var summary: ProblemSummary {
        let size = ProblemSummary.Rows(name: "clients", rows: rowCount, features: parameterCount, nonzeros: rowCount)
        return ProblemSummary(objective: "quadratics", l2: 0, intercept: false, train: size)
    }

    func gradient(of rows: [Int], at x: [Double]) -> [Double] {
        x.indices.map { i in rows.reduce(0) { $0 + curvatures[$1][i] * (x[i] - targets[$1][i]) } / Double(rows.count) }
    }

    /// The minimum over the rows of some clients, by default of all.
    func optimum(of clients: Range<Int>? = nil) -> [Double] {
        let rows = (clients ?? sizes.indices).flatMap(rows(of:))
        return start.indices.map { i in
            rows.reduce(0) { $0 + curvatures[$1][i] * targets[$1][i] } / rows.reduce(0) { $0 + curvatures[$1][i] }
        }
    }

    func makeGradients(batchSize: Int) -> any MinibatchGradients { Work(self) }
    func makeEvaluator(team: WorkerTeam) -> any ProblemEvaluator { Work(self) }

    private final class Work: MinibatchGradients, ProblemEvaluator {
        let problem: ClientsProblem
        init(_ problem: ClientsProblem) { self.problem = problem }

        func gradient(at x: Span<Float>, chosen: Span<Int>, into gradient: inout MutableSpan<Float>) -> Bool {
            let rows = chosen.indices.map { chosen[$0] }
            problem.batches.withLock { $0[problem.owners[rows[0]]].append(rows) }
            let found = problem.gradient(of: rows, at: x.indices.map { Double(x[$0]) })
            for i in found.indices { gradient[i] = Float(found[i]) }
            return found.allSatisfy { Float($0).isFinite }
        }

        func evaluate(
            _ x: Span<Float>, _ figures: EvaluationFigures, gradient: inout [Double]
        ) -> (train: Evaluation?, test: Evaluation?, penalty: Double) {
            let x = x.indices.map { Double(x[$0]) }
            if figures.contains(.gradient) { gradient = problem.gradient(of: Array(problem.owners.indices), at: x) }
            var loss = 0.0
            for (a, c) in zip(problem.curvatures, problem.targets) {
                for i in x.indices { loss += a[i] * (x[i] - c[i]) * (x[i] - c[i]) / 2 }
            }
            return (Evaluation(loss: loss / Double(problem.rowCount)), nil, 0)
        }
    }

    static let gamma = 0.1

    /// Options for rounds on a free network, with a second for each minibatch of 2 rows.
    func options(_ name: String, rounds: Int?) throws -> TrainingOptions {
        var options = TrainingOptions(try Algorithm(parsing: name))
        options.rounds = rounds
        options.batchSize = 2
        options.stepSize = StepSize(Self.gamma)
        options.partition = try PartitionRule(parsing: "by:client")
        options.clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0))
        options.clock.computeSeconds = 1
        return options
    }

    /// Runs an algorithm, and keeps only the minibatches of this run.
    func run(
        _ name: String, rounds: Int? = 6, stop: StopRequest = StopRequest(),
        _ change: (inout TrainingOptions) throws -> Void = { _ in }
    ) throws -> TrainingResult {
        var options = try options(name, rounds: rounds)
        try change(&options)
        batches.withLock { $0 = sizes.map { _ in [] } }
        return try trainingRun(self, workers: sizes.count, options, stop: stop).run()
    }
}

extension [Double] {
    /// self + factor other.
    func adding(_ factor: Double, _ other: [Double]) -> [Double] { zip(self, other).map { $0 + factor * $1 } }

    /// The largest difference from `model`.
    func distance(from model: [Float]) -> Double { zip(self, model).map { abs($0 - Double($1)) }.max()! }
}
