import Datasets
import Kernels
import Measurement
import Messaging
import Objectives
import Platform
import Testing

@testable import Training

/// Threads that share a model and an optimizer's state.
@Suite struct OptimizerConcurrencyTests {
    @Test(
        arguments: ["hogwild:layout=shared", "hogwild:state=shared,atomic=yes", "asgd"],
        ["adagrad", "adam:lazy=yes", "momentum"])
    func `racing workers make all their updates`(algorithm: String, optimizer: String) throws {
        var options = try optimizing(algorithm, with: optimizer)
        options.stepSize = StepSize(0.002)
        for problem in try sparseProblems() {
            let result = try trainingRun(problem, workers: 3, options).run()
            let areFinite = result.parameters.allSatisfy { $0.isFinite }
            #expect(result.record.updates >= 96 && areFinite)
        }
    }

    @Test func `owners of one model step like workers with their own`() throws {
        let problem = try sparseProblems()[0]
        var options = try optimizing("gradient-aggregation", with: "adagrad:initial-sum=0.1", batchSize: 2)
        let owned = try trainingRun(problem, workers: 4, options).run().parameters
        try options.useFreeNetwork()
        let expected = try trainingRun(problem, workers: 4, options).run().parameters
        #expect(expected.map(Double.init).distance(to: owned) < 1e-5)
    }

    @Test(arguments: [0, 0.01]) func `sums of the frequent features learn about as much as one worker`(l2: Double)
        throws
    {
        let problem = LinearProblem(objective: LinearObjective(l2: l2), train: try skewedRows(3_000, features: 200))
        var options = try optimizing("hogwild:layout=frequent", with: "adagrad")
        options.stepSize = StepSize(0.2, decay: 0.5)
        options.epochs = 4
        let alone = try #require(try trainingRun(problem, workers: 1, options).run().record.points.last?.loss)
        let record = try trainingRun(problem, workers: 3, options).run().record
        let layout: RunRecord.Layout? = record.figures["layout"]
        let loss = try #require(record.points.last?.loss)
        #expect(layout?.name == "frequent" && abs(loss / alone - 1) < 0.1)
    }
}
