import Datasets
import Kernels
import Objectives
import Platform
import Testing

@testable import Training

/// Workers of hogwild write a parameter once for a minibatch. Here they train one after the other, so nothing races.
@Suite struct BatchStepTests {
    enum Model: CaseIterable {
        case linear, linearWithoutIntercept, softmax, network, networkOfTwoClasses, networkWithRareFeatures

        func problem(l2: Double) throws -> any InPlaceProblem {
            switch self {
            case .linear, .linearWithoutIntercept:
                let objective = LinearObjective(loss: .logistic, l2: l2, intercept: self == .linear)
                return LinearProblem(objective: objective, train: try skewedRows(203, features: 60), test: nil)
            case .softmax:
                return try SoftmaxProblem(l2: l2, train: skewedRows(203, features: 60, classes: 9))
            case .network: return try sparseNetwork(rows: 203, features: 30, hidden: [16, 5], l2: l2)
            case .networkOfTwoClasses:
                return try sparseNetwork(rows: 203, features: 30, classes: 2, hidden: [8], activation: .relu, l2: l2)
            case .networkWithRareFeatures:
                return try sparseNetwork(rows: 203, features: 90_000, hidden: [9, 4], l2: l2)
            }
        }
    }

    private func trainer(
        _ problem: any InPlaceProblem, workers: Int = 2, batchSize: Int = 12, _ settings: String = "layout=shared"
    ) throws -> RowStepTrainer {
        var options = TrainingOptions(Algorithm(Hogwild.self, settings: settings))
        options.order = .shuffled
        options.batchSize = batchSize
        options.stepSize = StepSize(0.2)
        options.staleness = .off
        let runner = try #require(trainingRun(problem, workers: workers, options).runner as? InPlaceRunner)
        let trainer = try #require(runner.trainer as? RowStepTrainer)
        _ = try trainer.prepare(epoch: 0, stepSize: runner.run.stepSize.during(epoch: 0))
        return trainer
    }

    /// Trains for an epoch, in pieces that end in the middle of minibatches. Returns the model.
    private func train(_ trainer: RowStepTrainer) -> [Float] {
        for worker in trainer.workers {
            let blocks = worker.schedule.blockCount
            for first in stride(from: 0, to: blocks, by: 7) {
                worker.isAtEpochEnd = first + 7 >= blocks
                trainer.train(
                    worker, blocks: first..<min(blocks, first + 7), stepSize: trainer.run.stepSize.during(epoch: 0))
            }
        }
        return trainer.run.model.values
    }

    /// A penalty that acts once for a minibatch does not shrink that minibatch's own change. `decay` is its share.
    private func expectResultOfRows(
        _ problem: any InPlaceProblem, workers: Int, _ settings: String, decay: Float = 0
    ) throws {
        let summing = try trainer(problem, workers: workers, settings)
        let byRows = try trainer(problem, workers: workers, settings)
        for worker in byRows.workers { worker.batchStep = nil }
        #expect(summing.workers.allSatisfy { $0.batchStep != nil })
        let start = byRows.run.model.values
        let expected = train(byRows)
        let change = try #require(zip(start, expected).map { abs($0 - $1) }.max())
        #expect(zip(train(summing), expected).allSatisfy { abs($0 - $1) < 1e-5 + decay * change })
        #expect(change > 0.05)
    }

    @Test(arguments: Model.allCases, [0, 0.05])
    func `a summed minibatch changes the model as its rows do`(model: Model, l2: Double) throws {
        let problem = try model.problem(l2: l2)
        let decay = problem is SparseNetworkProblem ? 0.2 * Float(l2) : 0
        for settings in ["layout=shared", "atomic=yes"] {
            for workers in [2, 5] + (model == .network ? [1] : []) {
                try expectResultOfRows(problem, workers: workers, settings, decay: decay)
            }
        }
    }

    @Test(arguments: [Model.linear, .linearWithoutIntercept])
    func `one worker's minibatch changes a linear model as its rows do`(model: Model) throws {
        try expectResultOfRows(model.problem(l2: 0), workers: 1, "layout=shared")
    }

    @Test func `features that displace each other from a cell keep all their changes`() throws {
        let kinds: [(label: Float, features: [(UInt32, Float)])] = [
            (-1, [(7, 1), (0x1_0007, 2)]), (1, [(7, 1), (0x2_0007, 2)]), (1, [(7, 1), (0x3_0007, 2)]),
        ]
        let rows = (0..<200).map { kinds[$0 % 3] }
        let problem = LinearProblem(objective: LinearObjective(), train: try SparseDataset(rows: rows), test: nil)
        try expectResultOfRows(problem, workers: 5, "layout=shared")
    }

    @Test(arguments: Model.allCases.filter { $0 != .linearWithoutIntercept })
    func `a minibatch writes the dense parameters once, and counts its writes`(model: Model) throws {
        let problem = try model.problem(l2: 0)
        let trainer = try trainer(problem)
        trainer.run.model.copy(from: try SharedParameters(count: problem.parameterCount))
        let ones = try PageBuffer<Float>(count: 1_000)
        ones.pointer.update(repeating: 1, count: ones.count)
        for worker in trainer.workers { worker.beginCountingWrites(ones: ones.pointer) }
        let writes = train(trainer).map { UInt64($0 / countedWrite) }
        withExtendedLifetime(ones) {}
        let padding = (problem as? SparseNetworkProblem)?.network.padding ?? 0
        // Each of the two workers has 9 minibatches.
        #expect(writes.dropLast(padding).last == 18)
        #expect(writes.reduce(0, +) == trainer.workers.reduce(0) { $0 + $1.countedWrites })
    }

    @Test func `few workers gather only rows that have much in common`() throws {
        func step(_ problem: any InPlaceProblem, workers: Int, batchSize: Int = 12) throws -> (any BatchStep)? {
            try trainer(problem, workers: workers, batchSize: batchSize).workers[0].batchStep
        }
        let rare = LinearProblem(objective: LinearObjective(), train: try skewedRows(203, features: 900_000), test: nil)
        #expect(try step(rare, workers: 2) == nil)
        #expect(try step(rare, workers: 5) is GatheredBatch)
        #expect(try step(rare, workers: 5, batchSize: 1) == nil)
        #expect(try step(Model.networkWithRareFeatures.problem(l2: 0), workers: 2) is SummedNetworkBatch)
        #expect(try step(Model.network.problem(l2: 0), workers: 2) is GatheredBatch)
        #expect(try step(Model.network.problem(l2: 0), workers: 1) is NetworkBatch)
    }

    @Test(arguments: [Model.linear, .network, .networkWithRareFeatures])
    func `a summed minibatch says that it is not finite`(model: Model) throws {
        let trainer = try trainer(model.problem(l2: 0))
        trainer.run.model.load(trainer.run.model.values.map { _ in .nan })
        _ = train(trainer)
        #expect(trainer.workers.allSatisfy { $0.sawNonFinite })
    }
}
