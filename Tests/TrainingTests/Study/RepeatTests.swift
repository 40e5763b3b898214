import Datasets
import Foundation
import Measurement
import Messaging
import Objectives
import Platform
import Testing

@testable import Training

/// The price of N workers, in virtual time.
@Suite struct RepeatTests {
    private func finalLoss(
        _ problem: any MinibatchProblem, _ algorithm: String, _ change: (inout TrainingOptions) throws -> Void
    ) throws -> Double {
        try #require(try studied(problem, algorithm, workers: 1, StudyScope(), change).points.last?.loss)
    }

    @Test(arguments: ["asgd", "asgd:step=inverse", "ssp", "dc-asgd", "ringmaster-asgd", "asgd:pipelined=3"])
    func `the baseline has the step of one worker, and the parts multiply to the price`(algorithm: String) throws {
        let problem = try PlainLinearModel(.squared, rows: 120, l2: 0).problem
        func change(_ options: inout TrainingOptions) throws {
            try options.useFreeNetwork()
            options.stepSize = StepSize(nil, decay: 0.5)
        }
        let repeats = try studiedRepeats(problem, algorithm, workers: 30, count: 3, change)
        let alone = try finalLoss(problem, "asgd", change)
        #expect(try abs(#require(repeats[0].baseline?.loss) / alone - 1) < 1e-6)
        let parts = try [repeats.effectOfSteps, repeats.effectOfOrder, repeats.cost].map {
            try #require($0).ratio.value
        }
        #expect(abs(parts[0] - 1) > 1e-3)
        #expect(try abs(parts.reduce(1, *) / #require(repeats.price).ratio.value - 1) < 1e-9)
    }

    @Test func `prescribed delays are compared with no delay, at the step that it allows`() throws {
        let problem = try PlainLinearModel(.squared, rows: 120, l2: 0).problem
        let repeats = try studiedRepeats(problem, "delayed-sgd:law=constant:40") { $0.stepSize = StepSize(nil) }
        let alone = try finalLoss(problem, "delayed-sgd:law=constant:0") { $0.stepSize = StepSize(nil) }
        #expect(try repeats[0].baseline?.loss == alone && abs(#require(repeats.effectOfSteps).ratio.value - 1) > 1e-3)
    }

    @Test func `every algorithm that sends messages has a price on equally many rows`() throws {
        let problem = try PlainLinearModel(.logistic, rows: 240).problem
        let algorithms = Algorithm.builtIn.map { $0.facts }.filter { $0.options.contains(.clock) && !$0.isSerial }
        for facts in algorithms {
            let repeats = try studiedRepeats(problem, facts.name, workers: 4) {
                try $0.useFreeNetwork()
                $0.batchSize = 2
                $0.stepSize = StepSize(0.01)
                if facts.takesRounds { $0.rounds = 8 }
            }
            #expect(repeats.count == 2 && repeats.price != nil, "\(facts.name)")
        }
        #expect(algorithms.count > 30)
    }

    @Test(arguments: ["gradient-aggregation", "local-sgd:period=2", "dsgd"])
    func `one worker makes N times the steps`(algorithm: String) throws {
        let problem = try PlainLinearModel(.logistic, rows: 240).problem
        func change(steps: Int) -> (inout TrainingOptions) throws -> Void {
            {
                try $0.useFreeNetwork()
                $0.batchSize = 5
                $0.steps = steps
            }
        }
        let repeated = try studiedRepeats(problem, algorithm, workers: 4, change(steps: 6))[0]
        #expect(repeated.stale.epochs == 0.5 && repeated.baseline?.epochs == 0.5 && repeated.twin == nil)
        #expect(try repeated.baseline?.loss == finalLoss(problem, algorithm, change(steps: 24)))
    }

    @Test(arguments: [true, false]) func `no stop rule ends a run of a repeat`(hasTarget: Bool) throws {
        let problem = try PlainLinearModel(.logistic, rows: 120, l2: 0).problem
        var scope = StudyScope()
        scope.repeatCount = 3
        let target = try finalLoss(problem, "asgd") { try $0.useFreeNetwork() }
        let record = try studied(problem, "asgd", workers: 4, scope) {
            try $0.useFreeNetwork()
            $0.epochs = 50
            $0.evaluationsPerEpoch = 7
            if hasTarget { $0.targetLoss = target + 0.01 } else { $0.maxSeconds = 0.05 }
        }
        let length = try max(1, #require(record.points.last).epoch.rounded())
        #expect(record.status == (hasTarget ? .targetReached : .timeLimit))
        #expect(record.repeats.map(\.stale.epochs) == [length, length, length])
        #expect(!record.repeats.contains { $0.stale.loss == record.points.last?.loss })
    }

    @Test(arguments: ["asgd", "gradient-aggregation"])
    func `repeats finish a falling schedule, although their run has reached its target`(algorithm: String) throws {
        let problem = try PlainLinearModel(.logistic, rows: 120, l2: 0).problem
        var scope = StudyScope()
        scope.repeatCount = 2
        let target = try finalLoss(problem, "asgd") { try $0.useFreeNetwork() }
        let record = try studied(problem, algorithm, workers: 4, scope) {
            try $0.useFreeNetwork()
            $0.epochs = 50
            $0.batchSize = 1
            $0.stepSize = StepSize(0.1, annealing: .linear())
            $0.targetLoss = target + 0.05
        }
        #expect(try record.status == .targetReached && #require(record.points.last).epoch < 25)
        #expect(record.repeats.map(\.stale.epochs) == [50, 50])
    }

    /// The warm-up ends at a step size at which one worker diverges, too.
    @Test(arguments: [("asgd", 16), ("delayed-sgd:law=constant:15", 1)])
    func `twins go on after their run has diverged`(algorithm: String, workers: Int) throws {
        let rows = try SparseDataset(featureCount: 1, rows: (0..<96).map { (label: Float($0 % 2), features: [(0, 1)]) })
        let problem = LinearProblem(objective: LinearObjective(loss: .squared, intercept: false), train: rows)
        let repeats = try studiedRepeats(problem, algorithm, workers: workers) {
            try $0.useFreeNetwork()
            $0.epochs = 20
            $0.stepRule.warmUpEpochs = 20
            $0.stepSize = StepSize(3)
        }
        #expect(repeats.allSatisfy { $0.stale.hasDiverged && $0.twin?.hasDiverged == true } && repeats.count == 2)
    }

    /// Each worker has one block, so only the shuffle can make repeats differ.
    @Test(arguments: [1, 520]) func `each repeat shuffles the rows anew, however large they are`(nonzeros: Int) throws {
        func feature(_ index: Int, of row: Int) -> (UInt32, Float) {
            let level: Int = (row + index) % 5
            return (UInt32(index), Float(level) / Float(nonzeros))
        }
        let rows: [(label: Float, features: [(UInt32, Float)])] = (0..<2_048).map { (row: Int) in
            (Float(row % 7), (0..<nonzeros).map { feature($0, of: row) })
        }
        let problem = LinearProblem(
            objective: LinearObjective(loss: .squared), train: try SparseDataset(featureCount: nonzeros, rows: rows))
        let repeats = try studiedRepeats(problem, "asgd", workers: 32, count: 3) {
            try $0.useFreeNetwork()
            $0.order = .shuffleOnce
            $0.epochs = 1
            $0.stepSize = StepSize(0.005)
        }
        #expect(Set(repeats.map(\.stale.loss)).count == 3 && Set(repeats.map(\.baseline?.loss)).count == 3)
    }

    @Test(arguments: ["asgd", "hogwild:layout=shared"], [1, 2])
    func `a part of an epoch has the same rows for every N`(algorithm: String, workers: Int) throws {
        var options = TrainingOptions(try Algorithm(parsing: algorithm))
        options.derived.epochParts = 4
        options.attached.probing = .forSpeedUp
        options.attached.maxComparedWorkers = 2
        if algorithm == "asgd" { try options.useFreeNetwork() }
        let problem = LinearProblem(objective: LinearObjective(), train: try fewRows(8_192, features: 16))
        let record = try trainingRun(problem, workers: workers, options).run().record
        #expect(record.samples == 2_048 && record.status == .completed)
    }

    @Test(arguments: [true, false]) func `an error of 0 needs threads that overlapped`(needsOverlap: Bool) throws {
        let model = try PlainLinearModel(.logistic)
        var passes = 0
        let error = try GradientProbe.error(needsOverlap: needsOverlap) {
            passes += 1
            // One thread takes all samples, as if the others had not woken up yet.
            let probe = try GradientProbe(for: RunPlan(problem: model.problem, workers: 2, options: TrainingOptions()))
            let x = [Float](repeating: 0, count: model.problem.parameterCount)
            x.withUnsafeBufferPointer { x in
                [0, 1].withUnsafeBufferPointer { probe.compare($0, read: x.baseAddress!, write: x.baseAddress!) }
            }
            return probe
        }
        #expect(needsOverlap ? error == nil && passes == 3 : error?.value == 0 && passes == 1)
    }
}
