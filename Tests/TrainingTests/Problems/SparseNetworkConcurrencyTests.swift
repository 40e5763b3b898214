import DataRows
import Losses
import Measurement
import Platform
import Testing

@testable import Training

/// A network on sparse rows that more workers than cores change. These tests also run under ThreadSanitizer.
@Suite struct SparseNetworkConcurrencyTests {
    @Test(arguments: [
        ("hogwild:layout=shared", 0), ("hogwild:atomic=yes", 0.001), ("hogwild:layout=frequent", 0),
        ("hogwild:layout=frequent,merge=3", 0.001), ("asgd", 0), ("gradient-aggregation", 0),
    ])
    func `five workers learn as well as one`(algorithm: String, l2: Double) throws {
        let problem = try sparseNetwork(rows: 1_000, features: 500, hidden: [8], l2: l2)
        // Under load, one worker of asgd may make all updates. Its own rows would be too few to learn from.
        let drawsFromAllRows = algorithm == "asgd"
        func run(_ algorithm: String, workers: Int) throws -> RunRecord {
            var options = TrainingOptions(try Algorithm.list(parsing: algorithm)[0])
            options.batchSize = 1
            options.epochs = 3
            if drawsFromAllRows { options.order = .withReplacement }
            // The mean of five gradients needs five times the step.
            options.stepSize = StepSize(algorithm == "gradient-aggregation" ? 0.1 : 0.02)
            options.stepRule.denseShare = 0.25
            return try trainingRun(problem, workers: workers, options).run().record
        }
        let alone = try run("sgd", workers: 1).points
        let record = try run(algorithm, workers: 5)
        let (start, loss) = (alone[0].loss, alone.last!.loss)
        #expect(loss < 0.8 * start && abs(record.points.last!.loss - loss) < 0.15 * (start - loss))
        let sums = algorithm.contains("frequent")
        #expect((record.staleness.counts == .mergeDelay) == sums)
        if sums { #expect(record.staleness.all.count == 3_000) }
    }

    /// Two workers sum only the dense part of these rows, and five gather the table, too.
    @Test(arguments: [2, 5]) func `workers with minibatches learn as well as one`(workers: Int) throws {
        let problem = try sparseNetwork(rows: 1_000, features: 500, hidden: [16], l2: 0.001)
        var options = TrainingOptions(try Algorithm(parsing: "hogwild:layout=shared"))
        options.batchSize = 4
        options.epochs = 3
        options.stepSize = StepSize(0.08)
        options.stepRule.denseShare = 0.25
        let alone = try trainingRun(problem, workers: 1, options).run().record.points
        let together = try trainingRun(problem, workers: workers, options).run().record.points
        let (start, loss) = (alone[0].loss, alone.last!.loss)
        #expect(loss < 0.8 * start && abs(together.last!.loss - loss) < 0.15 * (start - loss))
    }

    @Test func `workers merge their sums more often at a larger step size`() throws {
        let problem = try sparseNetwork(
            rows: 4_000, features: 500, classes: 2, hidden: [8], activation: .relu)
        let merges = try [0.001, 0.1].map { size in
            var options = TrainingOptions(try Algorithm.list(parsing: "hogwild:layout=frequent")[0])
            (options.batchSize, options.epochs, options.stepSize) = (1, 1, StepSize(size))
            let record = try trainingRun(problem, workers: 2, options).run().record
            return try #require((record.figures["layout"] as RunRecord.Layout?)?.merges)
        }
        #expect(merges[1] > 4 * merges[0])
    }
}
