import Datasets
import Objectives
import Testing

@testable import Training

/// Threads that share one model, or the lists of a federated round, do not race.
@Suite struct OwnersConcurrencyTests {
    /// The large penalty makes the owners rescale the model, too.
    @Test(arguments: [("gradient-aggregation", 2, 4.0), ("gradient-aggregation", 3, 4), ("fedavg:period=2", 2, 0)])
    func `two runs give the same bits`(algorithm: String, classes: Int, l2: Double) throws {
        let rows = try skewedRows(120, features: 1 << 16, classes: classes)
        let problem: any MinibatchProblem =
            classes == 2
            ? LinearProblem(objective: LinearObjective(l2: l2), train: rows) : try SoftmaxProblem(l2: l2, train: rows)
        var options = TrainingOptions(try Algorithm.list(parsing: algorithm)[0])
        options.batchSize = 2
        options.stepSize = StepSize(0.2)
        options.epochs = 2
        options.evaluationsPerEpoch = 2
        let models = try (0..<2).map { _ in try trainingRun(problem, workers: 5, options).run().parameters }
        #expect(models[0] == models[1] && models[0].contains { $0 != 0 })
    }
}
