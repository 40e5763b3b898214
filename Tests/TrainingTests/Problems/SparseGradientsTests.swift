import Datasets
import Measurement
import Messaging
import Objectives
import Platform
import RatingFixtures
import Testing

@testable import Training

/// Gradients of few coordinates, compared with whole vectors.
@Suite struct SparseGradientsTests {
    private static func problems(l2: Double = 0) throws -> [any MinibatchProblem] {
        let rows = try classificationRows(200, features: 300)
        let ratings = try MadeUpRatings(users: 40, items: 30, rank: 2, ratings: 900, noise: 0.1).sets(seed: 5).train
        return LossKind.allCases.map { LinearProblem(objective: LinearObjective(loss: $0, l2: l2), train: rows) } + [
            try SoftmaxProblem(l2: l2, train: topicRows(200, features: 300)),
            try SoftmaxProblem(l2: l2, intercept: false, train: topicRows(200, features: 300)),
            try sparseNetwork(rows: 200, features: 300, hidden: [19, 5], l2: l2),
            try RatingsProblem(factors: 3, l2: 0.01, train: ratings),
            // Steps take eight factors at a time, and then the rest.
            try RatingsProblem(factors: 19, l2: 0.01, train: ratings),
        ]
    }

    private func areClose(_ found: [Float], _ expected: [Float]) -> Bool {
        let largest = expected.map(abs).max() ?? 0
        return largest > 0 && zip(found, expected).allSatisfy { abs($0 - $1) <= 2e-5 * largest }
    }

    @Test(arguments: ["asgd", "ssp", "ringmaster-asgd", "asgd:servers=3,pipelined=2", "asgd:atomic=no"], [1, 3])
    func `sending the coordinates of rows gives the same model as sending whole vectors`(algorithm: String, batch: Int)
        throws
    {
        var options = TrainingOptions(try Algorithm(parsing: algorithm))
        options.batchSize = batch
        options.stepSize = StepSize(0.02)
        options.order = .sequential
        options.epochs = 1
        for problem in try Self.problems() {
            let runs = try [problem, WithDenseSteps(problem)].map { try trainingRun($0, workers: 1, options) }
            #expect(runs.map(\.computesSparseGradients) == [true, false])
            #expect(
                areClose(try runs[0].run().parameters, try runs[1].run().parameters), "\(problem.summary.objective)")
        }
    }

    /// The special paths for single rows run only in shared memory.
    @Test(arguments: [0, 0.05]) func `single rows have the same bits on every clock`(l2: Double) throws {
        for problem in try Self.problems(l2: l2) {
            let models = try ["native", "virtual"].map { clock in
                var options = TrainingOptions(.asgd)
                options.stepSize = StepSize(0.02)
                options.clock = clockOptions(clock)
                return try trainingRun(problem, workers: 1, options).run().parameters
            }
            #expect(models[0] == models[1], "\(problem.summary.objective)")
        }
    }

    @Test(arguments: ["asgd", "ssp", "ringmaster-asgd", "delayed-sgd:law=constant:0", "asgd:servers=7"], [1, 3, 100])
    func `a penalty is spread as in hogwild, however small the model is`(algorithm: String, batch: Int) throws {
        for problem in try Self.problems(l2: 0.05).prefix(5) {
            let models = try [algorithm, "hogwild"].map { name in
                var options = TrainingOptions(try Algorithm.list(parsing: name)[0])
                options.batchSize = batch
                options.stepSize = StepSize(0.02)
                options.order = .sequential
                // Hogwild would end each epoch with a short minibatch.
                options.steps = 198 / batch
                return try trainingRun(problem, workers: 1, options).run().parameters
            }
            #expect(areClose(models[0], models[1]), "\(problem.summary.objective)")
        }
    }

    @Test(arguments: ["asgd", "ssp", "ringmaster-asgd", "asgd:servers=2,pipelined=3", "dc-asgd"])
    func `workers with sparse gradients have no dense ones`(name: String) throws {
        let problem = LinearProblem(objective: LinearObjective(), train: try classificationRows(200))
        let run = try trainingRun(problem, workers: 2, TrainingOptions(try Algorithm(parsing: name)))
        #expect(run.ranks.allSatisfy { $0.x.count == 0 && $0.gradient.count == 0 })
    }

    @Test func `one long row does not make a minibatch dense`() throws {
        let short = (0..<200).map { (Float($0 % 3), [(UInt32($0), Float(1))]) }
        let long = (Float(0), (0..<2_000).map { (UInt32($0), Float(1)) })
        let rows = try SparseDataset(featureCount: 2_000, rows: short + [long]).classified(as: nil)
        var options = TrainingOptions(.asgd)
        options.batchSize = 24
        #expect(try trainingRun(SoftmaxProblem(train: rows), workers: 1, options).computesSparseGradients)
    }

    @Test(arguments: ["asgd", "ssp", "ringmaster-asgd", "asgd:servers=2"])
    func `clipped gradients of sparse rows move the model by at most the step size times the limit`(name: String) throws
    {
        let problem = LinearProblem(objective: LinearObjective(), train: try classificationRows(200))
        var options = TrainingOptions(try Algorithm(parsing: name))
        options.stepSize = StepSize(0.5)
        options.stepRule.clipNorm = 0.001
        let result = try trainingRun(problem, workers: 2, options).run()
        let norm = result.parameters.reduce(0.0) { $0 + Double($1) * Double($1) }.squareRoot()
        #expect(norm > 0 && norm <= Double(result.record.updates) * 0.5 * 0.001 * 1.001)
    }

    @Test(arguments: [1, 5, 150], [false, true])
    func `gradients that wait are those of whole vectors`(batch: Int, makesRuns: Bool) throws {
        for problem in try Self.problems() {
            var options = TrainingOptions(.delayedSGD)
            options.batchSize = batch
            let plan = try RunPlan.checked(problem, workers: 1, options)
            let sampler = try plan.sampler(nil, worker: 0)
            let sparse = try #require(problem as? any SparseRowProblem)
            let stepper = try SparseStepper(
                sparse, for: plan, rank: 0, access: .own, optimizer: nil, makesRuns: makesRuns)
            let x = try Vector(count: problem.parameterCount)
            for j in 0..<x.count { x[j] = Float(j % 7) / 10 - 0.3 }
            let waiting = (0..<3).map { _ in sparse.makeGradient() }
            for gradient in waiting { #expect(stepper.compute(gradient, of: sampler, at: x)) }
            for gradient in waiting {
                var expected = [Float](repeating: 0, count: x.count)
                var span = expected.mutableSpan
                let whole = try problem.makeGradients(batchSize: batch)
                let chosen = Array(gradient.rows.elements)
                let isFinite = x.withSpan { whole.gradient(at: $0, chosen: chosen.span, into: &span) }
                let moved = try Vector(count: x.count)
                stepper.descend(moved, along: gradient, -1)
                #expect(isFinite && areClose(moved.elements, expected), "\(problem.summary.objective)")
                let starts = gradient.runs.elements.map(\.first)
                if makesRuns { #expect(gradient.factors.count == 0 && Set(starts).count == starts.count) }
            }
        }
    }
}
