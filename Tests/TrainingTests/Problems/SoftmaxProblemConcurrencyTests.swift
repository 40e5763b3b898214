import Datasets
import Kernels
import Measurement
import Objectives
import Platform
import Testing

@testable import Training

/// Models with several outputs that more workers than cores change. These tests also run under ThreadSanitizer.
@Suite struct SoftmaxProblemConcurrencyTests {
    private func problem(isDense: Bool) throws -> any MinibatchProblem {
        guard isDense else { return try SoftmaxProblem(l2: 0.001, train: topicRows(2_000)) }
        let data = try pictures(2_000)
        return try DenseProblem(
            network: MultilayerPerceptron(inputs: 20, hidden: [], outputs: 4, loss: .softmax, l2: 0.001),
            train: Standardisation(fitting: data).applied(to: data))
    }

    @Test(arguments: [true, false], ["shared", "per-core"])
    func `eight workers learn as well as one`(isDense: Bool, layout: String) throws {
        let problem = try problem(isDense: isDense)
        func run(_ algorithm: Algorithm, workers: Int) throws -> RunRecord {
            var options = TrainingOptions()
            options.algorithm = algorithm
            options.epochs = 4
            options.order = .shuffled
            options.stepSize = StepSize(0.02)
            options.staleness = .exact
            return try trainingRun(problem, workers: workers, options).run().record
        }
        let alone = try run(.sgd, workers: 1).points
        let record = try run(Algorithm(Hogwild.self, settings: "layout=\(layout)"), workers: 8)
        #expect(record.updates == 8_000 && record.staleness.all.count == 8_000)
        let (start, loss) = (alone[0].loss, alone.last!.loss)
        #expect(loss < start && abs(record.points.last!.loss - loss) < 0.1 * (start - loss))
    }

    @Test(arguments: [true, false])
    func `an atomic step changes the model like any other, and a counted step counts its writes`(
        isDense: Bool
    ) throws {
        let start = (0..<84).map { Float($0 % 9) / 8 - 0.5 }
        func check<Step: SharedRowStep>(_ makeStep: (ParameterPointer) -> Step) throws {
            func model(after body: (Step, [Float]) -> Void) -> [Float] {
                var model = start
                var outputs = [Float](repeating: 0, count: 64)
                model.withUnsafeMutableBufferPointer { memory in
                    let step = makeStep(atomics(memory.baseAddress!))
                    #expect(step.outputCount <= 64 && step.read(5, into: &outputs))
                    body(step, outputs)
                }
                return model
            }
            let plain = model { $0.apply(5, $1, stepSize: 0.5) }
            let atomic = model { $0.applyAtomically(5, $1, stepSize: 0.5) }
            #expect(plain != start && zip(plain, atomic).allSatisfy { abs($0 - $1) < 1e-6 })
            var writes = 0
            let counted = model { step, _ in writes = step.addCountedWrites(5, ones: start.map { _ in 1 }) }
            #expect(writes > 0 && zip(counted, start).reduce(0) { $0 + ($1.0 - $1.1) } == Float(writes) * countedWrite)
        }
        if isDense {
            let data = try pictures(10)
            let network = try MultilayerPerceptron(inputs: 20, hidden: [], outputs: 4, loss: .softmax, l2: 0)
            let problem = try DenseProblem(network: network, train: data)
            let worker = try SharedWorker(
                rank: 0, workers: 2, seed: 1,
                schedule: RowSchedule(.sequential, rowCount: 10, rank: 0, workers: 2, seed: 1),
                batchSize: 1, outputs: problem.outputCount)
            try check { DenseStep(problem, l2: 0, model: $0, worker: worker) }
            withExtendedLifetime(problem) {}
        } else {
            let data = try topicRows(10, features: 20, classes: 4)
            try check { SoftmaxStep(data, SoftmaxObjective(classes: 4), on: $0, isShared: true) }
        }
    }
}
