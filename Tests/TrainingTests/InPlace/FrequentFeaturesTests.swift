import Datasets
import Foundation
import Kernels
import Measurement
import Objectives
import Platform
import RatingFixtures
import Testing

@testable import Training

/// The problems that have frequent features.
enum SkewedProblem: CaseIterable {
    case logistic, penalised, withoutIntercept, softmax, ratings

    func make(rows: Int) throws -> any InPlaceProblem {
        switch self {
        case .logistic: LinearProblem(objective: LinearObjective(), train: try skewedRows(rows))
        case .penalised: LinearProblem(objective: LinearObjective(l2: 0.001), train: try skewedRows(rows))
        case .withoutIntercept: LinearProblem(objective: LinearObjective(intercept: false), train: try skewedRows(rows))
        case .softmax: try SoftmaxProblem(l2: 0.001, train: skewedRows(rows, features: 500, classes: 9))
        case .ratings:
            try RatingsProblem(
                factors: 3, l2: 0.02,
                train: MadeUpRatings(users: 400, items: 12, rank: 2, ratings: rows, noise: 0.3).sets(seed: 5).train)
        }
    }
}

/// The layout `frequent`, with workers that take turns on one thread. So these tests have the delays of N cores, and no races.
@Suite struct FrequentFeaturesTests {
    private func sample(_ problem: any InPlaceProblem) -> FeatureSample {
        FeatureSample(problem.sparseFeatures!, rows: problem.rowCount, entriesPerRow: 5)
    }

    @Test func `frequent features are those whose steps would move more cache lines than their merges`() throws {
        // Feature 7 is in every row, 20 in every 4th, 3 in every 100th, and each row has one of its own.
        let data = try SparseDataset(
            rows: (0..<1_000).map { row in
                let shared: [(UInt32, Float)?] = [row % 100 == 0 ? (3, 1) : nil, (7, -2), row % 4 == 0 ? (20, 3) : nil]
                return (1, shared.compactMap(\.self) + [(UInt32(100 + row), 5)])
            })
        let sample = sample(LinearProblem(objective: LinearObjective(l2: 0.5), train: data))
        // The limit is a share of 1 / (8 period). The intercept is feature 1,100.
        #expect(sample.frequent(period: 13).features == [3, 7, 20, 1_100])
        let frequent = sample.frequent(period: 12)
        #expect(frequent.features == [7, 20, 1_100])
        #expect(sample.split(period: 12) == (3, 1.01) && sample.split(period: 13) == (4, 1))
        // The mean of |x_j x_k| for these features, and their weights u.
        let products: [[Double]] = [[4, 1.5, 2], [1.5, 2.25, 0.75], [2, 0.75, 1]]
        let weights = (0..<3).map { pow(products[$0][$0], -0.25) }
        let source = try #require(frequent.source as? any CopiedFeatures)
        for (j, weight) in frequent.weights.enumerated() {
            let found = source.curvature(in: 0, weight: weight)
            let sum = zip(products[j], weights).map(*).reduce(0, +) / weights[j]
            #expect(abs(Double(found) - (sum / 4 + 0.5)) < 1e-4)
        }
    }

    @Test func `rare features are copied, too, if many workers would queue for their cache line`() throws {
        // Each feature is in two rows of 1,000. The first 16 share a line, and each other one has its own.
        let features = (0..<UInt32(500)).map { (j: UInt32) -> UInt32 in j < 16 ? j : 16 * j }
        let data = try SparseDataset(rows: (features + features).map { (1, [($0, 1)]) })
        let sample = sample(LinearProblem(objective: LinearObjective(intercept: false), train: data))
        #expect(sample.frequent(period: 12, workers: 4).features == [])
        #expect(sample.frequent(period: 12, workers: 128).features == Array(0..<16))
    }

    @Test func `the period gives 32 rounds an epoch, unless workers would queue, and grows as steps shrink`() {
        let cases = [(262_144, 2), (262_144, 32), (262_144, 128), (65_536, 128), (32_768, 128), (1_000, 200)]
        #expect(cases.map { FrequentPeriod(rows: $0, workers: $1).firstRows } == [1_024, 256, 64, 64, 32, 8])
        let period = FrequentPeriod(rows: 262_144, workers: 128)
        #expect([2, 1, 0.5, 0.01].map(period.rows(atShareOfFirstStep:)) == [64, 64, 128, 256])
        #expect(FrequentPeriod(rows: 262_144, workers: 128, given: 5).rows(atShareOfFirstStep: 0.1) == 5)
    }

    @Test(arguments: SkewedProblem.allCases, [3, 50])
    func `many workers learn as much as one, at its step size`(kind: SkewedProblem, workers: Int) throws {
        let problem = try kind.make(rows: kind == .ratings ? 4_000 : 8_000)
        let start = try takingTurns(problem, workers: 1, "layout=shared", epochs: 0).loss
        // Factors start near a saddle point, so ratings get their longer default schedule.
        let (epochs, step) = kind == .ratings ? (12, StepSize(nil, decay: 0.9)) : (2, StepSize(nil, decay: 0.3))
        let alone = try takingTurns(problem, workers: 1, "layout=shared", epochs: epochs, stepSize: step).loss
        let (loss, _, trainer) = try takingTurns(
            problem, workers: workers, "layout=frequent", epochs: epochs, stepSize: step)
        #expect(trainer.stepSizeOverride?.limit == nil && trainer.workers.allSatisfy { $0.copy!.tally.merges > 0 })
        #expect(loss - alone < (workers == 3 ? 0.03 : 0.25) * (start - alone), "\(start), \(alone), \(loss)")
    }

    /// With a merge after every row and a step so small that merges are not damped, only the last row of each other worker is missing.
    @Test(arguments: SkewedProblem.allCases)
    func `copies that are merged after every row change each parameter like a shared model`(kind: SkewedProblem) throws
    {
        let problem = try kind.make(rows: 600)
        func change(_ settings: String) throws -> [Float] {
            let end = try takingTurns(problem, workers: 4, settings, stepSize: StepSize(1e-4)).model
            return zip(end, try takingTurns(problem, workers: 4, settings, epochs: 0).model).map(-)
        }
        let (shared, merged) = (try change("layout=shared"), try change("layout=frequent,merge=1"))
        #expect(shared.contains { abs($0) > 1e-3 })
        #expect(zip(shared, merged).allSatisfy { abs($0 - $1) <= 0.01 * abs($0) + 2e-5 })
    }

    /// All rows are equal and have a curvature of 1. Each worker merges once, after its 8 rows.
    @Test(arguments: [1, 2, 4], [2, 5])
    func `a merge is damped by the sum of the step sizes of its updates`(batchSize: Int, workers: Int) throws {
        let rows = try SparseDataset(rows: Array(repeating: (1, [(0, 1)]), count: 8 * workers))
        let problem = LinearProblem(objective: LinearObjective(loss: .squared, intercept: false), train: rows)
        let model = try takingTurns(
            problem, workers: workers, "layout=frequent,merge=1000", epochs: 1, batchSize: batchSize,
            stepSize: StepSize(0.1)
        ).model
        let (updates, n) = (Double(8 / batchSize), Double(workers))
        let y: Double = n * 0.1 * updates / 2 - 0x1p-8
        let divisor: Double = 1 + y + y * y / 2
        let shares: Double = 1 + (n - 1) / divisor
        #expect(abs(Double(model[0]) - shares * (1 - pow(0.9, updates))) < 1e-5)
    }

    @Test func `the discount on the damping is limited by the step size and by half of the looseness`() throws {
        // With k equal features in each row, each bound is k times the curvature along one feature.
        for (count, expected) in [(1, [Float(1), 1, 1]), (12, [1, 4, 6])] {
            let row = (0..<UInt32(count)).map { ($0, Float(2)) }
            let data = try SparseDataset(rows: Array(repeating: (1, row), count: 64))
            let problem = LinearProblem(objective: LinearObjective(intercept: false), train: data)
            var discount = sample(problem).frequent(period: 64).discount
            #expect(discount.divisor(atStep: 100) == 1)
            discount.automaticStep = 0.5
            #expect([0.1, 2, 100].map(discount.divisor(atStep:)) == expected)
        }
    }

    @Test(arguments: [(1, 6), (2, 6), (3, 4), (6, 2)] as [(UInt32, Float)])
    func `features that occur together lower the discount`(size: UInt32, expected: Float) throws {
        // A row has 12 features. Each field has five groups, and moves on to the next at its own pace.
        let rows = (0..<UInt32(3_125)).map { row -> (Float, [(UInt32, Float)]) in
            (1, (0..<UInt32(12)).map { (5 * $0 + row / ($0 / size + 1) % 5, 1) })
        }
        let problem = LinearProblem(objective: LinearObjective(intercept: false), train: try SparseDataset(rows: rows))
        var discount = sample(problem).frequent(period: 64).discount
        discount.automaticStep = 0.5
        #expect(abs(discount.divisor(atStep: 100) / expected - 1) < 0.1)
    }

    /// The model of 32 workers that start at 8 times the step size `auto`, and merge `rounds` times in an epoch.
    private func model(
        rounds: Int, epochs: Int, row: (UInt32) -> (Float, [(UInt32, Float)])
    ) throws -> [Float] {
        let data = try SparseDataset(rows: (0..<UInt32(rounds * 32 * 64)).map { row($0) })
        let problem = LinearProblem(objective: LinearObjective(l2: 0, intercept: false), train: data)
        return try takingTurns(
            problem, workers: 32, "layout=frequent,merge=64", epochs: epochs, order: .sequential,
            stepSize: StepSize(8 * problem.automaticInPlaceStepSize, decay: 0.125)
        ).model
    }

    /// Each row also has a long feature of its own, which makes `auto` small.
    @Test(arguments: [8, 9])
    func `at long steps, the features of all rows settle at the log odds of the labels`(rounds: Int) throws {
        let common = (0..<UInt32(16)).map { ($0, Float(0.25)) }
        let model = try model(rounds: rounds, epochs: 1) { ($0 % 4 == 0 ? -1 : 1, common + [(16 + $0, 7)]) }
        let score = Double(model[..<16].reduce(0, +)) / 4
        #expect(abs(score - log(3.0)) < 0.3)
    }

    /// Features 0 and 1 have opposite log odds. Each other feature is in two rows with opposite signs, and makes `auto` small.
    @Test(arguments: [8, 9])
    func `at long steps, features whose bounds are tight do not overshoot`(rounds: Int) throws {
        let model = try model(rounds: rounds, epochs: 2) { row in
            let (pair, feature) = (row / 2, row / 8 % 2)
            let label: Float = (pair % 4 == 0) == (feature == 0) ? -1 : 1
            return (label, [(feature, 1), (16 + pair, row % 2 == 0 ? 2 : -2)])
        }
        #expect(abs(Double(model[0]) - log(3.0)) < 0.5)
        #expect(abs(Double(model[1]) + log(3.0)) < 0.5)
    }

    @Test func `the merge delay counts the updates that others have merged since a worker's last merge`() throws {
        let problem = try SkewedProblem.logistic.make(rows: 400)
        let trainer = try takingTurns(problem, workers: 4, "layout=frequent,merge=1", epochs: 1).trainer
        // In its first turn, rank r has missed r updates. Afterwards each rank misses one update of each other.
        for worker in trainer.workers {
            let summary = StalenessSummary(method: .exact, every: 1, recorders: [worker.staleness]).all
            #expect(summary.count == 100 && abs(summary.mean - Double(99 * 3 + worker.rank) / 100) < 1e-9)
        }
    }

    @Test func `it is refused on dense rows, and for rows that are drawn at random`() throws {
        let dense = try DenseProblem(
            network: MultilayerPerceptron(inputs: 1, hidden: [], outputs: 1, loss: .squared, l2: 0),
            train: DenseDataset(columns: [DenseColumn(name: "a")], rows: (0..<200).map { (Float($0), [1]) }))
        var options = TrainingOptions(Algorithm(Hogwild.self, settings: "layout=frequent"))
        let onDense = #expect(throws: InputError.self) { try trainingRun(dense, workers: 2, options) }
        #expect("\(onDense!)".contains("dense rows"))
        options.order = .withReplacement
        let sparse = try SkewedProblem.logistic.make(rows: 200)
        let drawn = #expect(throws: InputError.self) { try trainingRun(sparse, workers: 2, options) }
        #expect("\(drawn!)".contains("drawn at random"))
    }
}
