import Datasets
import Kernels
import Measurement
import Messaging
import Objectives
import Platform
import SwitchModel
import Testing

@testable import Training

/// The step size `auto` of algorithms whose gradients are stale.
@Suite struct StaleStepSizeTests {
    /// Rows whose four features all have about the same value, so that one direction has most of the curvature. The labels have noise.
    private static func problem(_ loss: LossKind, rows: Int = 8_000) throws -> LinearProblem {
        var stream = RandomStream(seed: 3)
        let data = try SparseDataset(
            rows: (0..<rows).map { _ in
                let common = 2 * stream.nextUnitFloat() - 1
                let values = (0..<4).map { _ in common + (stream.nextUnitFloat() - 0.5) / 4 }
                let score = 2 * common + 0.3 + 3 * (stream.nextUnitFloat() - 0.5)
                return (loss == .squared ? score : score > 0 ? 1 : -1, values.enumerated().map { (UInt32($0), $1) })
            })
        return LinearProblem(objective: LinearObjective(loss: loss, l2: 0, intercept: true), train: data)
    }

    private func step(
        _ algorithm: String, workers: Int, _ problem: any MinibatchProblem
    ) throws -> ResolvedStepSize {
        let options = TrainingOptions(try Algorithm(parsing: algorithm))
        return try RunParts.resolve(problem, workers: workers, options).step
    }

    @Test func `the largest eigenvalue is found in centred rows, where the mean row is another eigenvector`() throws {
        // The rows are (1, 2, 2) and (-1, -2, -2), and the intercept adds the eigenvalue 1.
        let data = try SparseDataset(
            rows: (0..<100).map { row in
                let sign = Float(row % 2 * 2 - 1)
                return (sign, [(0, sign), (5, 2 * sign), (99_999, 2 * sign)])
            })
        let rows = try #require(LinearProblem(objective: LinearObjective(l2: 0.5), train: data).capabilities.linearRows)
        var sample = try RowSample(rows)
        #expect(abs(sample.largestEigenvalue - 9) < 1e-6)
        #expect(abs(try rows.largestCurvature() - (9.0 / 4 + 0.5)) < 1e-6)
        sample.normaliseColumns()
        #expect(abs(sample.largestEigenvalue - 3) < 1e-6)
    }

    @Test(arguments: [
        ("asgd", 127.0), ("asgd:pipelined=2", 255), ("asgd:step=delay-adaptive", 127), ("ssp", 127), ("dc-asgd", 127),
        ("ringmaster-asgd:bound=41", 40), ("hogwild", 76.2), ("buckwild", 127), ("saga", 127), ("svrg", 127),
        ("delayed-sgd:law=uniform:20-60", 40), ("delayed-sgd:law=geometric:0.98", 49),
    ])
    func `with 128 workers, auto is 1 / (curvature x expected tau)`(algorithm: String, tau: Double) throws {
        let found = try step(algorithm, workers: 128, Self.problem(.squared, rows: 2_000))
        let limit = try #require(found.limit)
        // The common value has the variance 1/3 in each of four features, and the rest adds 1/192.
        #expect(abs(limit.curvature / (4.0 / 3 + 1.0 / 192) - 1) < 0.05 && abs(limit.expectedStaleness - tau) < 1e-3)
        #expect(abs(found.size.start! * limit.curvature * tau - 1) < 1e-3)
    }

    @Test(arguments: [
        ("asgd", 2), ("hogwild", 4), ("asgd:step=inverse", 128), ("rennala-sgd:batch=4", 128), ("ad-psgd", 128),
    ])
    func `auto is that of one worker if the staleness does not need a smaller one`(algorithm: String, workers: Int)
        throws
    {
        let problem = try Self.problem(.squared, rows: 2_000)
        let found = try step(algorithm, workers: workers, problem)
        #expect(try found.limit == nil && found.size == step(algorithm, workers: 1, problem).size)
    }

    @Test func `coordinate descent on correlated features gets a smaller step with more workers`() throws {
        let problem = try Self.problem(.squared, rows: 500)
        let steps = try [2, 128].map { try step("coordinate-descent", workers: $0, problem).size.start! }
        // Five columns, of which four are nearly equal, and four other workers at most.
        #expect(steps[0] == 1 && abs(steps[1] / (5 / (3.95 * 4)) - 1) < 0.02)
    }

    @Test func `replicas with one worker each keep the step size of one worker`() throws {
        let problem = try Self.problem(.squared, rows: 2_000)
        var options = TrainingOptions(try Algorithm(parsing: "hogwild:layout=per-core"))
        options.epochs = 1
        let record = try trainingRun(problem, workers: 32, options).run().record
        #expect(try record.settings.stepSize == step("hogwild", workers: 1, problem).size.description)
        #expect(record.figures["stepLimit"] as RunRecord.StepLimit? == nil)
    }

    @Test(
        arguments: ["asgd", "ssp", "dc-asgd", "ringmaster-asgd", "delayed-sgd:law=constant:127"],
        [LossKind.squared, .logistic])
    func `at the true delay of 128 workers, the default step size reaches the loss of one worker`(
        algorithm: String, loss: LossKind
    ) throws {
        let problem = try Self.problem(loss)
        func record(_ algorithm: String, workers: Int, isVirtual: Bool) throws -> RunRecord {
            var options = TrainingOptions(try Algorithm(parsing: algorithm))
            (options.epochs, options.evaluationsPerEpoch) = (3, 0)
            if isVirtual {
                options.clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 8e-8))
                options.clock.computeSeconds = 1e-3
            }
            return try TrainingRun(problem: problem, workers: workers, options: options).run().record
        }
        let (alone, many) = (
            try record("sgd", workers: 1, isVirtual: false), try record(algorithm, workers: 128, isVirtual: true)
        )
        #expect(many.status == .completed && many.staleness.all.mean > 120)
        #expect(many.points.last!.loss < 1.03 * alone.points.last!.loss)
    }

    @Test func `a longer run decays more slowly, and ends with about the same step size`() {
        let usual = StepSize(nil, decay: 0.3)
        #expect(usual.stretched(from: 5, to: 5) == usual && usual.stretched(from: 5, to: 1) == usual)
        #expect(
            [10, 200].map { usual.stretched(from: 5, to: $0).description } == ["auto*0.548^epoch", "auto*0.9703^epoch"])
        #expect(usual.stretched(from: 5, to: 1_000_000_000).decay < 1)
        #expect(StepSize(nil).stretched(from: 5, to: 200) == StepSize(nil))
    }

    @Test func `runs that measure staleness get more epochs for more workers`() throws {
        // Rows have 4 values, so each worker needs 50,000 of them, or 1,000 minibatches.
        let problem = try Self.problem(.squared, rows: 20_000)
        let epochs = [(1, 1), (4, 1), (4, 100), (128, 1)].map {
            problem.epochsForStaleness(workers: $0, batchSize: $1, usual: 5)
        }
        #expect(epochs == [5, 10, 20, 40])
    }
}
