import Foundation
import RelaxedSGD
import Testing

/// Programs written against the first release must still compile and run.
@Suite struct FirstReleaseTests {
    /// The example of its README. Only the place of the file differs.
    @Test func `the example of the first README trains and saves a model`() throws {
        let file = NSTemporaryDirectory() + UUID().uuidString + ".model"
        defer { try? FileManager.default.removeItem(atPath: file) }

        let topology = try Topology.ofThisMachine()
        let team = try WorkerTeam(placement: Placement(.physicalFirst, workers: 2, on: topology))
        let reader = LIBSVMReader(team: team)
        let train = try reader.read(BundledData.flightsLateTrain()).dataset.binary()
        let test = try reader.read(BundledData.flightsLateTest()).dataset.binary()

        var options = TrainingOptions()
        options.algorithm = .asgd
        options.stepSize = try StepSize(parsing: "auto*0.3^epoch")
        let result = try Trainer(train: train, test: test, team: team, options: options).run()
        print("test loss", result.record.points.last!.loss, "mean staleness", result.record.staleness.all.mean)
        try AtomicFile.write(result.model.libLinearText(), to: file)

        #expect(result.record.points.last!.loss < 0.5 && result.record.points.allSatisfy { $0.objective != nil })
        #expect(try LinearModel(contentsOf: file) == result.model)
    }

    @Test(arguments: [Algorithm.minibatchSGD, .gradientAggregation, .globalReplica, .csgd])
    func `synchronous trainers take the options of the first release`(algorithm: Algorithm) throws {
        let rows = (0..<256).map { (label: $0 % 2 == 0 ? Float(1) : -1, features: [(UInt32($0 % 4), Float(1))]) }
        var options = TrainingOptions()
        options.algorithm = algorithm
        options.batchSize = 4
        options.objective = LinearObjective(loss: .squared)
        options.synchronous.collective = .multiServer
        options.synchronous.layout = .parameterServer
        options.synchronous.codec = try CodecConfiguration(parsing: "quantize:bits=8")
        options.synchronous.momentum = 0.5
        let ranks = try WorkerTeam(
            placement: .unpinned(workers: algorithm.ranks(workers: 2, options: options.synchronous)))
        let problem = LinearProblem(objective: options.objective, train: try SparseDataset(featureCount: 4, rows: rows))
        try SynchronousTrainer.check(problem: problem, workers: 2, evaluators: ranks.count, options: options)
        let trainer = try SynchronousTrainer(
            problem: problem, workers: 2, ranks: ranks, evaluators: ranks, options: options)
        let result: SynchronousResult = try trainer.run()
        #expect(result.record.points.last!.loss < result.record.points.first!.loss)
        #expect(result.record.synchronous?.momentum == 0.5 && result.parameters.count == 5)
    }
}
