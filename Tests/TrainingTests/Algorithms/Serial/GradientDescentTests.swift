import Measurement
import Objectives
import Testing

@testable import Training

/// Gradient descent with a line search, and on hidden layers.
@Suite struct GradientDescentTests {
    @Test func `on hidden layers it equals data-parallel SGD whose step has all rows`() throws {
        let network = try MultilayerPerceptron(inputs: 3, hidden: [4], outputs: 3, loss: .softmax, l2: 0.01)
        let problem = try DenseProblem(network: network, train: denseRows(24))
        let models = try [Algorithm.gd, .gradientAggregation].map { algorithm in
            try dataParallelRun(problem, algorithm, workers: 2) { ($0.epochs, $0.batchSize) = (5, 12) }.run().parameters
        }
        #expect(zip(models[0], models[1]).allSatisfy { abs($0 - $1) < 1e-5 })
        #expect(models[0] != problem.initialParameters(seed: 1))
    }

    @Test func `a line search halves steps until the loss falls enough`() throws {
        let rows = try classificationRows(200)
        func losses(searches: Bool) throws -> [Double] {
            try train(rows) {
                $0.algorithm = .gd
                $0.epochs = 8
                $0.stepSize = StepSize(1_000)
                $0.searchesLine = searches
            }.record.points.map(\.loss)
        }
        let found = try losses(searches: true)
        #expect(found.count == 9 && zip(found, found.dropFirst()).allSatisfy { $1 < $0 }, "\(found)")
        // Without a line search, such a long step increases the loss.
        #expect(try losses(searches: false)[1] > found[0])
    }
}
