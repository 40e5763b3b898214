import Datasets
import Measurement
import Objectives
import Platform
import Testing

@testable import Training

/// saga equals a plain loop in each of its forms, and converges with a constant step size.
@Suite struct SAGATests {
    /// The model after each step of two epochs, with a table of whole gradients.
    private func plainLoop(_ model: PlainLinearModel, workers: Int = 1, batchSize: Int = 1) throws -> [[Double]] {
        let (samplers, count) = (try model.samplers(workers: workers, batchSize: batchSize), model.rows.count)
        var (x, iterates) = (model.zeros, [[Double]]())
        var table = [[Double]](repeating: x, count: count)
        for _ in 0..<2 * count / (workers * batchSize) {
            for sampler in samplers { sampler.advance() }
            let rows = samplers.flatMap(\.chosen)
            var g = table.reduce(model.gradient(x, of: rows)) { $0.plus(1 / Double(count), $1) }
            for i in rows { g = g.plus(-1 / Double(rows.count), table[i]) }
            for i in rows { table[i] = model.lossGradient(i, x) }
            x = x.plus(-0.1, g)
            iterates.append(x)
        }
        return iterates
    }

    @Test(arguments: PlainLinearModel.Kind.allCases)
    func `lazy steps equal steps on all parameters, step by step`(kind: PlainLinearModel.Kind) throws {
        let model = try PlainLinearModel(kind)
        let iterates = try plainLoop(model)
        for evaluations in [1, 24] {
            let result = try model.run("saga") { ($0.evaluationsPerEpoch, $0.gradientNorm) = (evaluations, .every) }
            #expect(result.record.exchange == nil && result.record.points.count == 1 + 2 * evaluations)
            #expect(iterates[47].distance(to: result.parameters) < 1e-6)
            for point in result.record.points.dropFirst() {
                let slope = model.gradient(iterates[Int(point.updates) - 1]).norm
                #expect(abs(try #require(point.gradientNormSquared).squareRoot() - slope) < 1e-6)
            }
        }
    }

    @Test(arguments: [PlainLinearModel.Kind.logistic, .denseSoftmax], ["native", "wall", "virtual"])
    func `workers that exchange messages equal the plain loop`(kind: PlainLinearModel.Kind, clock: String) throws {
        let model = try PlainLinearModel(kind)
        for (workers, collective) in [(1, "ring-allreduce"), (3, "ring-allreduce"), (4, "parameter-server")] {
            let result = try model.run("saga", workers: workers, batchSize: 2, clock: clock) {
                $0.exchange.collective = collective
            }
            #expect(try plainLoop(model, workers: workers, batchSize: 2).last!.distance(to: result.parameters) < 1e-5)
            guard clock == "virtual" else { continue }
            let exchange = try #require(result.record.exchange)
            let predicted = try #require(exchange.predictedSecondsPerIteration)
            #expect(abs(predicted / exchange.secondsPerIteration - 1) < 1e-6)
        }
    }

    @Test(arguments: [RowOrder.shuffled, .withReplacement])
    func `a constant step reaches the optimum with any workers`(order: RowOrder) throws {
        let model = try PlainLinearModel(.logistic, rows: 60, l2: 0.2)
        for (workers, batchSize) in [(1, 1), (3, 1), (2, 2)] {
            let result = try model.run("saga", workers: workers, batchSize: batchSize) {
                $0.epochs = 70
                $0.evaluationsPerEpoch = 0
                $0.order = order
                $0.stepSize = batchSize == 1 ? StepSize(nil) : StepSize(0.2)
            }
            #expect(model.slope(at: result) < 1e-6, "\(workers) workers")
            guard workers == 3 else { continue }
            let staleness = result.record.staleness.all
            #expect(staleness.count == 70 * 60 && staleness.max <= 16 * 3 && !result.record.deterministic)
        }
    }

    @Test func `hidden layers are refused, and a step size that is too large ends as diverged`() throws {
        let network = try MultilayerPerceptron(inputs: 3, hidden: [4], outputs: 3, loss: .softmax)
        let problem = try DenseProblem(network: network, train: denseRows(12))
        #expect(throws: InputError.self) { try trainingRun(problem, workers: 1, TrainingOptions(Algorithm(SAGA.self))) }
        let result = try PlainLinearModel(.squared, l2: 0).run("saga", workers: 2) { $0.stepSize = StepSize(1e30) }
        #expect(result.record.status == .diverged)
    }
}
