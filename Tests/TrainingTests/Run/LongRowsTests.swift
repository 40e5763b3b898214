import Datasets
import Kernels
import Measurement
import Messaging
import Objectives
import Platform
import SwitchModel
import Testing

@testable import Training

/// Default step sizes with the squared loss, if a few rows are much longer than the others. `Bench/Checks/default-steps` checks
/// all algorithms.
@Suite struct LongRowsTests {
    /// Three features grow with one size, which is 30 times as large in every 400th row. Their variance is about 1.
    private static func problem(hidden: [Int], loss: OutputLoss = .squared) throws -> DenseProblem {
        var stream = RandomStream(seed: 5)
        let rows = (0..<1_600).map { row in
            let size = row % 400 == 7 ? 15 : Float(stream.nextNormal()) / 2
            let other = Float(stream.nextNormal())
            let label = loss == .squared ? other + Float(stream.nextNormal()) / 2 : other > 0 ? 1 : 0
            return (label, (0..<3).map { _ in size * (0.5 + stream.nextUnitFloat()) } + [other])
        }
        return try DenseProblem(
            network: MultilayerPerceptron(inputs: 4, hidden: hidden, outputs: loss == .squared ? 1 : 2, loss: loss),
            train: DenseDataset(columns: ["a", "b", "c", "d"].map { DenseColumn(name: $0) }, rows: rows))
    }

    private func record(_ algorithm: String, workers: Int, hidden: [Int], step: Double? = nil) throws -> RunRecord {
        var options = TrainingOptions(try Algorithm(parsing: algorithm))
        (options.epochs, options.evaluationsPerEpoch) = (3, 0)
        options.batchSize = min(options.batchSize, 1_600 / workers)
        if let step { options.stepSize = StepSize(step) }
        options.clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 8e-8))
        options.clock.computeSeconds = 1e-3
        return try TrainingRun(problem: Self.problem(hidden: hidden), workers: workers, options: options).run().record
    }

    private func learns(_ record: RunRecord) -> Bool {
        record.status == .completed && record.points.last!.loss < record.points[0].loss
    }

    @Test(arguments: [
        ("asgd", 3), ("svrg", 3), ("ad-psgd", 50), ("local-sgd", 96), ("fedbuff", 16), ("minibatch-sgd", 1),
    ])
    func `a wide network learns with its default step size, and not with that of a classifier`(
        algorithm: String, workers: Int
    ) throws {
        let found = try record(algorithm, workers: workers, hidden: [128])
        let limit: RunRecord.StepLimit = try #require(found.figures["stepLimit"])
        #expect(learns(found) && limit.curvature > 20)
        #expect(try !learns(record(algorithm, workers: workers, hidden: [128], step: 0.1)))
    }

    @Test(arguments: [
        ("dcd-psgd", "dsgd", 2.0), ("ecd-psgd", "dsgd", 2), ("moniqua", "dsgd", 2), ("scaffold", "fedavg", 2),
        ("ef21", "gradient-aggregation", 8),
    ])
    func `an algorithm that repeats an overshoot takes a smaller step`(algorithm: String, plain: String, factor: Double)
        throws
    {
        let (found, usual) = try (
            record(algorithm, workers: 16, hidden: [128]), record(plain, workers: 16, hidden: [128])
        )
        let limits: [RunRecord.StepLimit] = try [found, usual].map { try #require($0.figures["stepLimit"]) }
        #expect(found.status == .completed && limits[0].curvature == factor * limits[1].curvature)
    }

    @Test func `a classifier keeps its step size`() throws {
        let options = TrainingOptions(try Algorithm(parsing: "local-sgd"))
        let step = try RunParts.resolve(Self.problem(hidden: [128], loss: .softmax), workers: 16, options).step
        #expect(step.size.start == 0.1 && step.limit == nil)
    }

    @Test(arguments: [64, 96]) func `dc-asgd limits its correction`(workers: Int) throws {
        // Use a larger step size than the default, which would never overshoot and so never need the limit.
        let rows = try #require(Self.problem(hidden: []).capabilities.linearRows)
        let step = try 1 / (rows.largestCurvature() * Double(workers - 1))
        let found = try ["asgd", "dc-asgd", "dc-asgd:limit=no"].map {
            try record($0, workers: workers, hidden: [], step: step)
        }
        #expect(found.map(learns) == [true, true, false])
    }
}
