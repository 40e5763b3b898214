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
    private static func problems() throws -> [any MinibatchProblem] {
        let rows = try classificationRows(200, features: 300)
        let ratings = try MadeUpRatings(users: 40, items: 30, rank: 2, ratings: 900, noise: 0.1).sets(seed: 5).train
        return LossKind.allCases.map { LinearProblem(objective: LinearObjective(loss: $0), train: rows) } + [
            try SoftmaxProblem(train: topicRows(200, features: 300)),
            try SoftmaxProblem(intercept: false, train: topicRows(200, features: 300)),
            try RatingsProblem(factors: 3, l2: 0.01, train: ratings),
            // Steps take eight factors at a time, and then the rest.
            try RatingsProblem(factors: 19, l2: 0.01, train: ratings),
        ]
    }

    @Test(arguments: ["asgd", "ssp", "ringmaster-asgd"], [1, 3])
    func `sending the coordinates of rows gives the same model as sending whole vectors`(
        algorithm: String, batch: Int
    ) throws {
        for problem in try Self.problems() where !(problem is LinearProblem) {
            let models = try [Double?.none, 1e30].map { limit in
                var options = TrainingOptions(try Algorithm(parsing: algorithm))
                options.batchSize = batch
                // Clipping needs whole vectors, even if no gradient is as long as the limit.
                options.stepRule.clipNorm = limit
                let run = try trainingRun(problem, workers: 1, options)
                let store = (run.runner as! RankRunner).group.local.plan.serverAlgorithm?.store
                let sendsRows = if case .coordinates = store { true } else { false }
                #expect(sendsRows == (limit == nil))
                return try run.run().parameters
            }
            #expect(models[0] == models[1] && models[0].contains { $0 != 0 })
        }
    }

    @Test(arguments: ["asgd", "ssp", "ringmaster-asgd", "asgd:servers=2,pipelined=3", "dc-asgd"])
    func `workers of linear models have vectors of their own only if their algorithm needs them`(name: String) throws {
        let problem = LinearProblem(objective: LinearObjective(), train: try classificationRows(200))
        let run = try trainingRun(problem, workers: 2, TrainingOptions(try Algorithm(parsing: name)))
        let count = name == "dc-asgd" ? problem.parameterCount : 0
        #expect(run.ranks.allSatisfy { $0.x.count == count && $0.gradient.count == count })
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

    @Test(arguments: [1, 5]) func `gradients that wait have the same bits as those of whole vectors`(batch: Int)
        throws
    {
        for problem in try Self.problems() {
            var options = TrainingOptions(.delayedSGD)
            options.batchSize = batch
            let plan = try RunPlan.checked(problem, workers: 1, options)
            let (sampler, other) = (
                try plan.sampler(nil, worker: 0), try plan.sampler(nil, worker: 0)
            )
            let sparse = try #require(problem as? any SparseRowProblem)
            let waiting = try SparseGradients(sparse, plan, sampler, slots: 3)
            let (x, zeros) = (try Vector(count: problem.parameterCount), try Vector(count: problem.parameterCount))
            for j in 0..<x.count { x[j] = Float(j % 7) / 10 - 0.3 }
            for slot in 0..<3 {
                waiting.choose(sampler, slot)
                #expect(waiting.compute(slot, at: x, zeros) && zeros.elements.allSatisfy { $0 == 0 })
            }
            for slot in 0..<3 {
                other.advance()
                var gradient = [Float](repeating: 0, count: x.count)
                var span = gradient.mutableSpan
                let whole = try problem.makeGradients(batchSize: batch)
                let chosen = other.chosen
                let isFinite = x.withSpan { whole.gradient(at: $0, chosen: chosen.span, into: &span) }
                #expect(isFinite)
                let moved = try Vector(count: x.count)
                waiting.descend(moved, -1, slot)
                #expect(moved.elements == gradient && gradient.contains { $0 != 0 })
            }
        }
    }
}
