import Datasets
import Foundation
import Measurement
import Messaging
import Objectives
import SwitchModel

@testable import Training

/// A linear model with a penalty, written plainly in double precision, next to the library's problem for the same rows.
struct PlainLinearModel {
    enum Kind: CaseIterable { case logistic, squared, sparseSoftmax, denseSoftmax }

    let kind: Kind
    var problem: any MinibatchProblem
    let l2: Double
    /// Each row with all its features, and a last 1 for the intercept.
    let rows: [[Double]]
    private let labels: [Double]
    let outputs: Int

    init(_ kind: Kind, rows count: Int = 24, l2: Double = 0.05) throws {
        (self.kind, self.l2) = (kind, l2)
        outputs = kind == .logistic || kind == .squared ? 1 : 3
        if kind == .denseSoftmax {
            let data = try denseRows(count)
            problem = try DenseProblem(
                network: MultilayerPerceptron(inputs: 3, outputs: 3, loss: .softmax, l2: l2), train: data)
            rows = (0..<count).map { data.values(ofRow: $0) + [1] }
            labels = (0..<count).map { Double(data.label(ofRow: $0)) }
            return
        }
        var data =
            kind == .squared ? try regressionRows(count, features: 7) : try classificationRows(count, features: 7)
        if kind == .sparseSoftmax {
            let relabelled = (0..<count).map { (Float($0 % 3), data.features(ofRow: $0).map { ($0.index, $0.value) }) }
            data = try SparseDataset(featureCount: 7, rows: relabelled).classified()
            problem = try SoftmaxProblem(l2: l2, train: data)
        } else {
            problem = LinearProblem(
                objective: LinearObjective(loss: kind == .squared ? .squared : .logistic, l2: l2), train: data)
        }
        rows = (0..<count).map { row in
            var values = [Double](repeating: 0, count: 7) + [1]
            for (j, value) in data.features(ofRow: row) { values[Int(j)] = Double(value) }
            return values
        }
        labels = (0..<count).map { Double(data.label(ofRow: $0)) }
    }

    var zeros: [Double] { [Double](repeating: 0, count: problem.parameterCount) }
    var features: Int { rows[0].count - 1 }

    /// The index of feature j and output k among the parameters.
    func index(_ j: Int, _ k: Int) -> Int { kind == .denseSoftmax && j < features ? k * features + j : j * outputs + k }

    /// The gradient of one row's loss, without the penalty.
    func lossGradient(_ i: Int, _ x: [Double]) -> [Double] {
        var z = [Double](repeating: 0, count: outputs)
        for k in 0..<outputs { for j in 0...features { z[k] += rows[i][j] * x[index(j, k)] } }
        let (y, sum) = (labels[i], z.reduce(0) { $0 + exp($1) })
        var g = zeros
        for k in 0..<outputs {
            let derivative: Double =
                switch kind {
                case .logistic: -y / (1 + exp(y * z[0]))
                case .squared: z[0] - y
                default: exp(z[k]) / sum - (Int(y) == k ? 1 : 0)
                }
            for j in 0...features { g[index(j, k)] = derivative * rows[i][j] }
        }
        return g
    }

    func penaltyGradient(_ x: [Double]) -> [Double] { x.indices.map { $0 < features * outputs ? l2 * x[$0] : 0 } }

    /// The mean gradient of some rows, by default of all, with the penalty.
    func gradient(_ x: [Double], of chosen: [Int]? = nil) -> [Double] {
        let chosen = chosen ?? Array(rows.indices)
        return chosen.reduce(penaltyGradient(x)) { $0.plus(1 / Double(chosen.count), lossGradient($1, x)) }
    }

    /// A step from `x` along the gradient of one row at `read`. The row applies its share of the penalty to its own
    /// features, as an implicit step.
    func spreadStep(from x: [Double], read: [Double], row: Int, _ gamma: Double) -> [Double] {
        var next = x.plus(-gamma, lossGradient(row, read))
        for j in 0..<features where rows[row][j] != 0 {
            let share = Double(rows.count) / Double(rows.count { $0[j] != 0 })
            for k in 0..<outputs { next[index(j, k)] /= 1 + gamma * l2 * share }
        }
        return next
    }

    /// The samplers that the workers of `run` have.
    func samplers(workers: Int, batchSize: Int) throws -> [RowSampler] {
        try (0..<workers).map {
            try RowSampler(
                .shuffled, rowCount: rows.count, rank: $0, workers: workers, seed: 1, batchSize: batchSize, name: "rows"
            )
        }
    }

    /// Trains for two epochs with gamma = 0.1. `clock` is `native`, `wall` or `virtual`.
    func run(
        _ algorithm: String, workers: Int = 1, batchSize: Int = 1, clock: String = "native",
        _ change: (inout TrainingOptions) throws -> Void = { _ in }
    ) throws -> TrainingResult {
        var options = TrainingOptions(try Algorithm(parsing: algorithm))
        options.epochs = 2
        options.batchSize = batchSize
        options.order = .shuffled
        options.stepSize = StepSize(0.1)
        if clock != "native" {
            let network = try NetworkCost(latencySeconds: 1e-5, secondsPerMegabyte: 1e-3)
            options.clock.kind = clock == "wall" ? .wall(network) : .virtual(network)
            options.clock.computeSeconds = 1e-4
        }
        try change(&options)
        return try trainingRun(problem, workers: workers, options).run()
    }

    /// The norm of the gradient of f at a run's model. Divided by l2, it about bounds the distance to the optimum.
    func slope(at result: TrainingResult) -> Double { gradient(result.parameters.map { Double($0) }).norm }
}

extension [Double] {
    /// self + factor * other.
    func plus(_ factor: Double, _ other: [Double]) -> [Double] { zip(self, other).map { $0 + factor * $1 } }
    var norm: Double { reduce(0) { $0 + $1 * $1 }.squareRoot() }
    func distance(to other: [Float]) -> Double { plus(-1, other.map { Double($0) }).norm }
}
