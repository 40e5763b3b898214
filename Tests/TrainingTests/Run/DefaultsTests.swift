import Datasets
import Measurement
import Objectives
import Platform
import Testing

@testable import Training

/// The default batch size in comparisons, the default step size, and the default row order.
@Suite struct DefaultsTests {
    @Test func `next to a data-parallel algorithm, all minibatch algorithms default to its batch size`() {
        func sizes(_ algorithms: [Algorithm]) -> [Int] {
            algorithms.map { $0.facts.batchSize(among: algorithms) }
        }
        #expect(sizes([.sgd, .asgd, .hogwild]) == [1, 1, 1])
        #expect(sizes([.asgd, .gradientAggregation, .hogwild, .minibatchSGD]) == [64, 64, 64, 64])
        // sgd takes one row by definition.
        #expect(sizes([.sgd, .gradientAggregation]) == [1, 64])
    }

    @Test(arguments: ["svrg,dsgd", "saga,asgd,gradient-aggregation"])
    func `the order of a list does not change the batch size`(list: String) throws {
        let algorithms = try Algorithm.list(parsing: list)
        for order in [algorithms, algorithms.reversed()] {
            #expect(order.allSatisfy { $0.facts.batchSize(among: order) == 64 })
        }
    }

    @Test(arguments: [DataFormat.libsvm, .csv, .ratings])
    func `asgd has the same default step size as sgd for every data format`(format: DataFormat) {
        #expect(Algorithm.asgd.facts.stepSize(on: format) == Algorithm.sgd.facts.stepSize(on: format))
    }

    @Test func `on dense rows with outliers, asgd uses the step size of sgd and learns`() throws {
        // One row in 50 is 20 times as long. A step size that suits the mean row would be far too large for it.
        let rows = (0..<600).map { row -> (label: Float, values: [Float]) in
            let x = Float(row % 7 - 3) / 3 * (row % 50 == 0 ? 20 : 1)
            return (2 * x, [x, Float(row % 5 - 2) / 2])
        }
        let data = try DenseDataset(columns: ["x", "y"].map { DenseColumn(name: $0) }, rows: rows)
        let problem = try DenseProblem(
            network: MultilayerPerceptron(inputs: 2, outputs: 1, loss: .squared), train: data)
        let records = try [Algorithm.sgd, .asgd].map { algorithm in
            var options = TrainingOptions(algorithm)
            options.stepSize = algorithm.facts.stepSize(on: .csv)
            return try trainingRun(problem, workers: 1, options).run().record
        }
        #expect(records[0].settings.stepSize == records[1].settings.stepSize)
        for record in records { #expect(record.status == .completed && record.points.last!.r2! > 0.5) }
    }

    /// Compares a run that may move its rows in memory with a run that may not.
    @Test(arguments: [1, 3]) func `moving rows in memory does not change the model`(workers: Int) throws {
        let problem = LinearProblem(objective: LinearObjective(), train: try classificationRows(500))
        let results = try [problem, ObservedProblem(problem)].map { (problem: any MinibatchProblem) in
            try dataParallelRun(problem, .gradientAggregation, workers: workers) {
                $0.order = .shuffleOnce
                $0.epochs = 3
            }.run()
        }
        #expect(results[0].parameters == results[1].parameters)
        #expect(results.map { $0.record.settings.order } == ["shuffle-once", "shuffle-once"])
        #expect(results[0].record.shuffleSeconds != nil && results[1].record.shuffleSeconds == nil)
    }

    @Test func `partitioned rows are not moved in memory`() throws {
        let problem = LinearProblem(objective: LinearObjective(), train: try classificationRows(300))
        let result = try dataParallelRun(problem, .gradientAggregation, workers: 3) {
            $0.order = .shuffleOnce
            $0.partitioning = .consecutive
        }.run()
        #expect(result.record.shuffleSeconds == nil && result.record.partition?.rows == [100, 100, 100])
    }

    @Test
    func `a recorded order names the row order and step size of its run, and a replay with them gives the same model`()
        throws
    {
        let problem = LinearProblem(objective: LinearObjective(), train: try classificationRows(400))
        for order in [RowOrder.blocks, .shuffleOnce] {
            var options = TrainingOptions(.asgd)
            options.order = order
            options.epochs = 2
            options.recordsOrder = true
            let first = try trainingRun(problem, workers: 2, options).run()
            let recorded = try #require(first.order)
            var replay = TrainingOptions(.asgd)
            (replay.epochs, replay.replay) = (2, recorded)
            replay.order = try #require(recorded.inheritedSettings[.order].flatMap(RowOrder.init))
            replay.stepSize = try StepSize(parsing: #require(recorded.inheritedSettings[.stepSize]))
            #expect(try trainingRun(problem, workers: 2, replay).run().parameters == first.parameters)
        }
    }
}
