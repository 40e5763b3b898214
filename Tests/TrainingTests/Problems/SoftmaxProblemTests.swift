import Datasets
import Foundation
import Measurement
import Objectives
import Platform
import Testing

@testable import Training

/// Softmax over sparse rows, and dense models whose workers change one shared vector.
@Suite struct SoftmaxProblemTests {
    /// The mean loss, its accuracy and its gradient in double precision, by equation 1.1. Each feature has K weights,
    /// and the K weights of the intercept come last.
    private func plain(
        _ data: SparseDataset, _ objective: SoftmaxObjective, at x: [Float], rows: [Int]? = nil
    ) -> (loss: Double, accuracy: Double, gradient: [Double]) {
        let (classes, features) = (objective.classes, data.featureCount)
        let rows = rows ?? Array(0..<data.rowCount)
        var (loss, right) = (0.0, 0)
        var gradient = x.indices.map { $0 < features * classes ? objective.l2 * Double(x[$0]) : 0 }
        for row in rows {
            var values = data.features(ofRow: row).map { (Int($0.0), Double($0.1)) }
            if objective.intercept { values.append((features, 1)) }
            let scores = (0..<classes).map { k in values.reduce(0) { $0 + Double(x[$1.0 * classes + k]) * $1.1 } }
            let sum = scores.reduce(0) { $0 + exp($1) }
            let label = Int(data.label(ofRow: row))
            loss += log(sum) - scores[label]
            right += scores.firstIndex(of: scores.max()!) == label ? 1 : 0
            for (j, value) in values {
                for k in 0..<classes {
                    gradient[j * classes + k] +=
                        (exp(scores[k]) / sum - (k == label ? 1 : 0)) * value / Double(rows.count)
                }
            }
        }
        return (loss / Double(rows.count), Double(right) / Double(rows.count), gradient)
    }

    @Test(arguments: [(0.0, true), (0.1, true), (0.1, false)])
    func `figures and gradients match their definitions`(l2: Double, intercept: Bool) throws {
        let data = try topicRows(600)
        let problem = try SoftmaxProblem(l2: l2, intercept: intercept, train: data)
        let x = (0..<problem.parameterCount).map { (k: Int) in Float(k * 7 % 11) }.map { $0 / 5 - 1 }
        let expected = plain(data, problem.objective, at: x)
        for workers in [1, 3] {
            var gradient = [Double](repeating: .nan, count: x.count)
            let found = try problem.makeEvaluator(team: team(workers))
                .evaluate(x.span, [.training, .gradient], gradient: &gradient)
            #expect(abs(found.train!.loss - expected.loss) < 1e-5 && found.train!.accuracy == expected.accuracy)
            #expect(zip(gradient, expected.gradient).allSatisfy { abs($0 - $1) < 1e-6 })
            let weights = x.prefix(data.featureCount * 5)
            #expect(abs(found.penalty - l2 / 2 * weights.reduce(0) { $0 + Double($1) * Double($1) }) < 1e-6)
        }
        let chosen = [3, 599, 3, 40]
        var gradient = [Float](repeating: .nan, count: x.count)
        var span = gradient.mutableSpan
        #expect(try problem.makeGradients(batchSize: 4).gradient(at: x.span, chosen: chosen.span, into: &span))
        let part = plain(data, problem.objective, at: x, rows: chosen).gradient
        #expect(zip(gradient, part).allSatisfy { abs(Double($0) - $1) < 1e-6 })
    }

    @Test func `gd and data-parallel SGD learn the classes, too`() throws {
        let problem = try SoftmaxProblem(train: topicRows(600))
        for algorithm in [Algorithm.gd, .gradientAggregation, .minibatchSGD] {
            var options = TrainingOptions()
            options.algorithm = algorithm
            options.batchSize = 8
            options.epochs = algorithm.facts.name == "gd" ? 60 : 8
            options.stepSize = StepSize(nil)
            let points = try trainingRun(problem, workers: 2, options).run().record.points
            #expect(points[0].loss == log(5) || abs(points[0].loss - log(5)) < 1e-6)
            #expect(points.last!.loss < 0.75 * points[0].loss, "\(algorithm.facts.name)")
        }
    }

    /// Sparse and dense models in all their forms.
    private static let problems: [@Sendable () throws -> any MinibatchProblem] = [
        { try SoftmaxProblem(train: topicRows(300)) },
        { try SoftmaxProblem(l2: 0.01, train: topicRows(300)) },
        { try SoftmaxProblem(intercept: false, train: topicRows(300, classes: 11)) },
        { try denseProblem(pictures(300)) },
        { try denseProblem(pictures(300).asFloats(), l2: 0.01) },
        {
            let network = try MultilayerPerceptron(inputs: 3, hidden: [], outputs: 1, loss: .squared, l2: 0)
            return try DenseProblem(network: network, train: denseRows(300))
        },
    ]

    private static func denseProblem(_ data: DenseDataset, l2: Double = 0) throws -> DenseProblem {
        let scaled = try Standardisation(fitting: data).applied(to: data)
        return try DenseProblem(
            network: MultilayerPerceptron(inputs: data.columnCount, hidden: [], outputs: 4, loss: .softmax, l2: l2),
            train: scaled)
    }

    private func run(
        _ problem: any MinibatchProblem, _ algorithm: Algorithm, workers: Int = 1,
        _ change: (inout TrainingOptions) -> Void = { _ in }
    ) throws -> TrainingResult {
        var options = TrainingOptions()
        options.algorithm = algorithm
        options.epochs = 3
        options.stepSize = StepSize(nil, decay: 0.5)
        options.order = .shuffled
        change(&options)
        return try trainingRun(problem, workers: workers, options).run()
    }

    @Test(arguments: problems.indices) func `sgd follows the gradients of single rows`(index: Int) throws {
        let problem = try Self.problems[index]()
        let gamma = 0.05
        let found = try run(problem, .sgd) {
            $0.stepSize = StepSize(gamma)
            $0.order = .sequential
            $0.epochs = 1
        }
        // This reference applies the whole penalty in every step. On sparse rows, sgd spreads it over the rows of a
        // feature, which is the same on average.
        var x = [Float](repeating: 0, count: problem.parameterCount)
        var gradient = x
        let gradients = try problem.makeGradients(batchSize: 1)
        for row in 0..<problem.rowCount {
            var span = gradient.mutableSpan
            #expect(gradients.gradient(at: x.span, chosen: [row].span, into: &span))
            for j in x.indices { x[j] -= Float(gamma) * gradient[j] }
        }
        let isSpread = problem.hasPenalty && problem is SoftmaxProblem
        let largest = x.map(abs).max()!
        for (own, plain) in zip(found.parameters, x) {
            #expect(abs(own - plain) < (isSpread ? 0.05 : 1e-4) * largest)
        }
        #expect(found.record.points.last!.loss < found.record.points[0].loss)
    }

    @Test(arguments: problems.indices) func `one worker of hogwild equals sgd bit for bit in every layout`(index: Int)
        throws
    {
        let problem = try Self.problems[index]()
        let serial = try run(problem, .sgd)
        for layout in ["shared", "per-core", "auto"] {
            let found = try run(problem, Algorithm(Hogwild.self, settings: "layout=\(layout)"))
            #expect(found.parameters == serial.parameters && found.record.deterministic)
        }
    }

    @Test func `rows stored as bytes give the same model as the same rows stored as floats`() throws {
        let bytes = try pictures(200)
        let scaled = try Standardisation(fitting: bytes).applied(to: bytes)
        // One byte for each pixel, and the labels.
        #expect(scaled.byteCount < 200 * 20 + 3 * 4_096)
        let floats = try Standardisation(fitting: bytes).applied(to: bytes.asFloats())
        #expect((0..<200).allSatisfy { scaled.values(ofRow: $0) == floats.values(ofRow: $0) })
        let network = try MultilayerPerceptron(inputs: 20, hidden: [], outputs: 4, loss: .softmax, l2: 0)
        let problems = try [scaled, floats].map { try DenseProblem(network: network, train: $0) }
        #expect(abs(problems[0].automaticStepSize / problems[1].automaticStepSize - 1) < 1e-6)
        for algorithm in [Algorithm.sgd, .gradientAggregation, .minibatchSGD] {
            let models = try problems.map { problem in
                try run(problem, algorithm) {
                    $0.stepSize = StepSize(0.1)
                    $0.batchSize = algorithm.facts.name == "sgd" ? 1 : 7
                }.parameters
            }
            #expect(models[0] == models[1], "\(algorithm.facts.name)")
        }
    }

    @Test(arguments: ["sgd", "buckwild"]) func `steps along rows refuse models with hidden layers`(name: String) throws
    {
        let network = try MultilayerPerceptron(inputs: 3, hidden: [4], outputs: 3, loss: .softmax, l2: 0)
        let problem = try DenseProblem(network: network, train: denseRows(50))
        let error = #expect(throws: InputError.self) { try run(problem, Algorithm(parsing: name), workers: 2) }
        #expect(error?.found == "\(name) on a model with hidden layers")
    }
}
