import Collectives
import Compression
import Datasets
import Kernels
import Losses
import Measurement
import Objectives
import Testing

@testable import Training

/// Tests what the reported seconds of training include, checked by counting instead of timing.
@Suite struct TimedPartTests {
    @Test(arguments: [Algorithm.gd, .sgd, .minibatchSGD, .hogwild])
    func `no evaluation runs while training is timed`(
        algorithm: Algorithm
    ) throws {
        let workers = algorithm.isSerial ? 1 : 2
        let training = try linearRun(classificationRows(200), test: classificationRows(50, seed: 3), workers: workers) {
            $0.algorithm = algorithm
            $0.epochs = 3
            $0.batchSize = 4
            ($0.trainLoss, $0.gradientNorm) = (.every, .every)
        }
        let evaluator = (training.run.runner as! InPlaceRunner).run.evaluator as! DatasetEvaluator
        var counts: [Int] = []
        var segments = 0
        training.run.timing = { isTraining in
            counts.append(evaluator.evaluations)
            segments += isTraining ? 1 : 0
        }
        let record = try training.train().record
        #expect(segments == 3 && counts.count == 6)
        // One evaluation before each segment, none during a segment.
        #expect(counts == (1...3).flatMap { [$0, $0] })
        #expect(evaluator.evaluations == 4)
        // No time is counted before the first update.
        #expect(record.points[0].seconds == 0 && record.points[0].updates == 0)
    }

    @Test(
        arguments: Algorithm.dataParallel + [.asgd, .backupWorkers, .gradientCoding, .delayedSGD] + Algorithm.servers)
    func `no evaluation runs while the training of ranks is timed`(
        algorithm: Algorithm
    ) throws {
        let problem = ObservedProblem(
            LinearProblem(objective: LinearObjective(), train: try classificationRows(200)))
        var options = TrainingOptions()
        options.algorithm = algorithm
        options.batchSize = 10
        options.epochs = 3
        options.order = .shuffled
        if algorithm == .globalReplica { options.exchange.collective = "parameter-server" }
        if algorithm.compresses { options.exchange.codec = try CodecConfiguration(parsing: "quantize:bits=8") }
        let training = try trainingRun(problem, workers: 2, options)
        var isTraining = false
        var segments = 0
        var evaluations = 0
        var misplaced = 0
        training.timing = {
            isTraining = $0
            segments += $0 ? 1 : 0
        }
        problem.onEvaluation = { _ in
            evaluations += 1
            misplaced += isTraining ? 1 : 0
        }
        let record = try training.run().record
        #expect(segments == 3 && evaluations == 4 && misplaced == 0)
        #expect(record.points[0].seconds == 0)
    }

    @Test func `the gradient of gd is bit-identical for any number of workers`() throws {
        let data = try classificationRows(300)
        let objective = LinearObjective(loss: .logistic, l2: 0.1)
        let evaluator = try LinearEvaluator(data: data, objective: objective, features: data.featureCount)
        let model = try SharedParameters(count: objective.parameterCount(features: data.featureCount))
        for j in 0..<model.count { model[j] = Float(j % 7) / 7 }
        var gradients = Array(repeating: [Double](repeating: 0, count: model.count), count: 3)
        try evaluator.gradient(of: model, team: team(1), into: &gradients[0])
        try evaluator.gradient(of: model, team: team(3), into: &gradients[1])
        try evaluator.gradient(of: model, team: team(20), into: &gradients[2])
        #expect(gradients[0] == gradients[1] && gradients[0] == gradients[2])
        #expect(gradients[0].contains { $0 != 0 })
    }

    @Test func `the cost of recording is not measured after short runs or after a stop request`() throws {
        let data = try classificationRows(300)
        for (cost, seconds) in [(RecordingCost.never, 10), (.whereCheap, 0.01)] {
            let engine = try linearRun(data, workers: 2) {
                $0.algorithm = .hogwild
                $0.recordingCost = cost
            }.engine
            #expect(try engine.recordingCost(rowsPerSecond: 1e6, seconds: seconds) == nil)
            // A timed pass would have changed the model.
            #expect(engine.run.model.values.allSatisfy { $0 == 0 })
        }
        let stop = StopRequest()
        stop.request()
        let engine = try linearRun(data, workers: 2, stop: stop) {
            $0.algorithm = .hogwild
            $0.recordingCost = .always
        }.engine
        #expect(try engine.recordingCost(rowsPerSecond: 1e6, seconds: 1) == nil)
    }
}
