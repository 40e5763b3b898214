import Datasets
import Kernels
import Measurement
import Objectives
import Platform
import RatingFixtures
import Testing

@testable import Training

@Suite struct RatingsProblemTests {
    /// 900 random ratings of 1,200 possible pairs, with a hidden model of rank 2 and a noise of 0.1.
    private static let sets = try! MadeUpRatings(users: 40, items: 30, rank: 2, ratings: 900, noise: 0.1).sets(seed: 5)

    private func train(
        _ algorithm: Algorithm, workers: Int = 1, _ change: (inout TrainingOptions) -> Void = { _ in }
    ) throws -> (record: RunRecord, parameters: [Float], problem: RatingsProblem) {
        let problem = try RatingsProblem(factors: 2, l2: 0.01, train: Self.sets.train, test: Self.sets.test)
        var options = TrainingOptions(algorithm)
        options.stepSize = StepSize(nil, decay: 0.95)
        options.epochs = 60
        options.evaluationsPerEpoch = 0
        change(&options)
        let result = try trainingRun(problem, workers: workers, options).run()
        return (result.record, result.parameters, problem)
    }

    private func rmse(_ record: RunRecord) -> Double { record.points[record.keptPoint].rmse ?? .nan }

    @Test func `the gradient matches differences of loss and penalty`() throws {
        let problem = try RatingsProblem(factors: 3, l2: 0.2, train: Self.sets.train)
        let evaluator = try problem.makeEvaluator(team: team(2))
        var x = problem.initialParameters(seed: 3).map { 4 * $0 }
        for j in problem.shape.userBiases..<x.count { x[j] = Float(j % 5) / 10 }
        var gradient = [Double](repeating: 0, count: x.count)
        var none: [Double] = []
        func value(_ x: [Float]) throws -> Double {
            let figures = try evaluator.evaluate(x.span, .training, gradient: &none)
            return try #require(figures.train).loss + figures.penalty
        }
        _ = try evaluator.evaluate(x.span, .gradient, gradient: &gradient)
        for j in [0, 7, problem.shape.itemFactors + 4, problem.shape.userBiases + 1, problem.shape.itemBiases + 9] {
            var (above, below) = (x, x)
            above[j] += 0.125
            below[j] -= 0.125
            // Central differences are exact if the function is quadratic in the coordinate.
            #expect(abs((try value(above) - value(below)) / 0.25 - gradient[j]) < 1e-5)
        }
        // The gradient of a minibatch is the mean over its rows.
        let rows = [3, 11, 3]
        var sum = [Float](repeating: 0, count: x.count)
        var span = sum.mutableSpan
        #expect(problem.makeGradients(batchSize: 3).gradient(at: x.span, chosen: rows.span, into: &span))
        var own = [Float](repeating: 0, count: x.count)
        for row in rows {
            var single = [Float](repeating: 0, count: x.count)
            var span = single.mutableSpan
            #expect(problem.makeGradients(batchSize: 1).gradient(at: x.span, chosen: [row].span, into: &span))
            for j in x.indices { own[j] += single[j] / 3 }
        }
        #expect(zip(sum, own).allSatisfy { abs($0 - $1) < 1e-6 })
    }

    @Test(arguments: [1, 7, 64]) func `steps in place match the gradients at the parameters that were read`(
        batchSize: Int
    ) throws {
        let found = try train(batchSize == 1 ? .sgd : .minibatchSGD) {
            $0.order = .sequential
            $0.epochs = 1
            $0.batchSize = batchSize
            $0.stepSize = StepSize(0.1 * Double(batchSize))
        }
        let (problem, rows) = (found.problem, found.problem.rowCount)
        var x = problem.initialParameters(seed: TrainingOptions().seed)
        var gradient = x
        for first in stride(from: 0, to: rows, by: batchSize) {
            let batch = Array(first..<min(rows, first + batchSize))
            var span = gradient.mutableSpan
            #expect(problem.makeGradients(batchSize: batchSize).gradient(at: x.span, chosen: batch.span, into: &span))
            // The last batch is smaller, and so is its step.
            for j in x.indices { x[j] -= 0.1 * Float(batch.count) * gradient[j] }
        }
        #expect(zip(found.parameters, x).allSatisfy { abs($0 - $1) < 1e-4 })
        #expect(found.record.points.last!.loss < found.record.points[0].loss)
    }

    @Test func `one worker of hogwild equals sgd bit for bit in every layout`() throws {
        let serial = try train(.sgd) { $0.epochs = 3 }
        for layout in ["shared", "per-core", "auto"] {
            let found = try train(Algorithm(Hogwild.self, settings: "layout=\(layout)")) { $0.epochs = 3 }
            #expect(found.parameters == serial.parameters && found.record.deterministic)
        }
    }

    @Test func `buckwild and cyclades are refused for ratings`() {
        for algorithm in [Algorithm(Buckwild.self), Algorithm(Cyclades.self)] {
            let error = #expect(throws: InputError.self) { try train(algorithm) }
            #expect(error?.found == "\(algorithm.name) for ratings, 2 factors")
        }
    }

    @Test(arguments: [Algorithm.sgd, .serialReference])
    func `single ratings and minibatches reach the error of alternating least squares`(algorithm: Algorithm) throws {
        let (record, _, problem) = try train(algorithm) {
            $0.batchSize = algorithm.name == "sgd" ? 1 : 16
            $0.order = .shuffled
        }
        let exact = AlternatingLeastSquares(problem.shape, on: Self.sets.train, sweeps: 15, seed: 1)
        let best = exact.rootMeanSquaredError(on: Self.sets.test)
        #expect(best < 0.2)
        #expect(abs(rmse(record) - best) < 0.01)
    }
}
