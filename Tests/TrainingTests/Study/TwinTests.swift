import Datasets
import Foundation
import Measurement
import Messaging
import Objectives
import Platform
import Testing

@testable import Training

/// The twin of a run, where the run is deterministic.
@Suite struct TwinTests {
    @Test(arguments: ["hogwild", "asgd", "ssp", "dc-asgd", "ringmaster-asgd", "delayed-sgd:law=constant:0"], [1, 3])
    func `the twin of one worker has that worker's bits`(algorithm: String, batchSize: Int) throws {
        for problem in try builtInProblems() {
            var options = TrainingOptions(try Algorithm(parsing: algorithm))
            options.epochs = 3
            options.batchSize = batchSize
            options.order = .shuffled
            options.stepSize = StepSize(0.1, decay: 0.5)
            options.needsStaleness = true
            let result = try trainingRun(problem, workers: 1, options).run()
            let order = AppliedOrder()
            order.extend(to: Int(result.record.updates), workers: 1)
            let twin = try RunPlan(problem: problem, workers: 1, options: options)
                .makeTwin(team: team(1), stop: StopRequest()).twin
            #expect(twin.follow(order, stop: StopRequest()))
            #expect(twin.parameters == result.parameters, "\(problem.summary.objective)")
        }
    }

    @Test(arguments: [("delayed-sgd:law=constant:7", 1), ("asgd", 4)])
    func `rows that share no feature have a cost only through the intercept`(algorithm: String, workers: Int) throws {
        func cost(intercept: Bool) throws -> Double {
            let problem = LinearProblem(objective: LinearObjective(intercept: intercept), train: try disjointRows(80))
            let repeats = try studiedRepeats(problem, algorithm, workers: workers) {
                try $0.useFreeNetwork()
                $0.epochs = 1
            }
            return abs(try #require(repeats.cost).difference.value)
        }
        #expect(try cost(intercept: false) < 1e-7 && cost(intercept: true) > 1e-5)
    }

    @Test(arguments: ["constant:5", "uniform:0-9"], [1, 2])
    func `delayed-sgd has the cost of a plain loop`(law: String, batchSize: Int) throws {
        let model = try PlainLinearModel(.squared, rows: 60, l2: 0)
        let delays = try DelayLaw(parsing: law, at: "here")
        func loss(isDelayed: Bool) throws -> Double {
            let sampler = try model.samplers(workers: 1, batchSize: batchSize)[0]
            var models = [model.zeros]
            for t in 0..<2 * 60 / batchSize {
                sampler.advance()
                let read = isDelayed ? max(0, t - delays.delay(UInt64(t), seed: 1)) : t
                models.append(models[t].plus(-0.05, model.gradient(models[read], of: sampler.chosen)))
            }
            // For the squared loss, the gradient of the intercept is the residual.
            let residuals = model.rows.indices.map { model.lossGradient($0, models[models.count - 1])[model.features] }
            return .mean(of: residuals.map { $0 * $0 / 2 })
        }
        let repeats = try studiedRepeats(model.problem, "delayed-sgd:law=\(law)", count: 1) {
            $0.batchSize = batchSize
            $0.stepSize = StepSize(0.05)
        }
        let expected = try loss(isDelayed: true) - loss(isDelayed: false)
        #expect(try abs(expected) > 1e-4 && abs(try #require(repeats.cost).difference.value - expected) < 1e-6)
    }

    @Test func `each repeat has its own seed, and the first has the run itself`() throws {
        var scope = StudyScope()
        scope.repeatCount = 3
        let record = try studied(PlainLinearModel(.logistic).problem, "asgd", workers: 4, scope) {
            try $0.useFreeNetwork()
        }
        #expect(record.repeats[0].stale.loss == record.points.last?.loss)
        #expect(Set(record.repeats.map(\.twin?.loss)).count == 3)
    }

    @Test(arguments: [0.001, 0.3]) func `the number of repeats does not depend on their results`(stepSize: Double)
        throws
    {
        var scope = StudyScope()
        scope.repeatCount = 8
        let problem = try PlainLinearModel(.logistic, rows: 60, l2: 0).problem
        let record = try studied(problem, "delayed-sgd:law=constant:9", workers: 1, scope) {
            $0.stepSize = StepSize(stepSize)
        }
        #expect(record.repeats.count == 8 && record.allDelays.last == [9, 8 * (120 - 9)])
    }

    /// A gradient that the twin took from the wrong minibatch would change other weights than the run's.
    @Test(arguments: ["ringmaster-asgd:bound=3", "ssp:bound=1", "dc-asgd:lambda=1e-9"], [1, 2])
    func `the twins of remedies use the rows that their runs applied`(algorithm: String, batchSize: Int) throws {
        let problem = LinearProblem(objective: LinearObjective(intercept: false), train: try disjointRows(240))
        var scope = StudyScope()
        scope.repeatCount = 2
        let record = try studied(problem, algorithm, workers: 4, scope) {
            try $0.useFreeNetwork()
            $0.clock.straggler = try Straggler(parsing: "lognormal:0.7", ranks: 5, seed: 1)
            $0.batchSize = batchSize
            $0.stepSize = StepSize(0.5, power: .inverseSquareRoot, growth: 0.1)
        }
        #expect((record.exchange?.droppedGradients ?? 0 > 0) == algorithm.hasPrefix("ringmaster"))
        #expect(try abs(#require(record.repeats.cost).ratio.value - 1) < 1e-5)
    }
}
