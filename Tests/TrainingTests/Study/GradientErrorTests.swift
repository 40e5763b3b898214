import Datasets
import Kernels
import Measurement
import Messaging
import Objectives
import Platform
import SwitchModel
import Testing

@testable import Training

@Suite struct GradientErrorTests {
    struct Delays {
        let law: String
        var batchSize = 1
        var l2 = 0.0
    }
    static let delays = [
        Delays(law: "constant:5"), Delays(law: "uniform:0-9", l2: 0.05), Delays(law: "cyclic:4", batchSize: 2),
    ]

    @Test(arguments: PlainLinearModel.Kind.allCases, delays)
    func `delayed-sgd has the error of a plain loop over the first epoch`(
        kind: PlainLinearModel.Kind, one: Delays
    ) throws {
        let model = try PlainLinearModel(kind, rows: 60, l2: one.l2)
        let found = try #require(
            try studiedError(model.problem, "delayed-sgd:law=\(one.law)") { $0.batchSize = one.batchSize })
        let law = try DelayLaw(parsing: one.law, at: "here")
        let sampler = try model.samplers(workers: 1, batchSize: one.batchSize)[0]
        let updates = (0..<60 / one.batchSize).map { t -> (rows: [Int], read: Int) in
            sampler.advance()
            return (rows: sampler.chosen, read: max(0, t - law.delay(UInt64(t), seed: 1)))
        }
        let expected = model.gradientError(of: updates, spreadsPenalty: one.l2 > 0 && kind != .denseSoftmax)
        #expect(expected > 0.01)
        #expect(abs(found.value / expected - 1) < 1e-3)
        #expect(found.samples == updates.count)
    }

    @Test func `the standard error of a sampled gradient error is its scatter over seeds`() throws {
        let problem = try PlainLinearModel(.logistic, rows: 3_000).problem
        let errors = try (1...12).map { seed in
            try #require(try studiedError(problem, "delayed-sgd:law=constant:4") { $0.seed = UInt64(seed) })
        }
        let scatter = try #require(SampleMean(errors.map(\.value))?.standardError) * 12.0.squareRoot()
        #expect((0.3...3).contains(Double.mean(of: errors.compactMap(\.standardError)) / scatter))
    }

    @Test(arguments: ["delayed-sgd:law=constant:0", "asgd", "hogwild"], [1, 3])
    func `the error is 0 if tau is 0`(algorithm: String, batchSize: Int) throws {
        for problem in try builtInProblems() {
            let error = try studiedError(problem, algorithm) { $0.batchSize = batchSize }
            #expect(error?.value == 0 && error?.samples == problem.rowCount / batchSize, "\(problem.summary.objective)")
        }
    }

    @Test(arguments: [("delayed-sgd:law=constant:7", 1), ("asgd", 4)])
    func `rows that share no feature have an error only through the intercept`(algorithm: String, workers: Int) throws {
        func error(intercept: Bool) throws -> Double? {
            let problem = LinearProblem(objective: LinearObjective(intercept: intercept), train: try disjointRows(80))
            return try studiedError(problem, algorithm, workers: workers) { try $0.useFreeNetwork() }?.value
        }
        #expect(try error(intercept: false) == 0 && error(intercept: true) ?? 0 > 0.01)
    }

    /// After each read, another worker seems to add 1/2 to the intercept.
    private struct DisturbedStep: RowStep {
        let step: any RowStep
        let model: SharedParameters

        func differentiate(_ row: Int, _ outputs: UnsafeMutablePointer<Float>) -> Bool {
            model[model.count - 1] += 0.5
            return step.differentiate(row, outputs)
        }

        var outputCount: Int { 1 }
        var l2: Float { 0 }
        func predict(_ row: Int, into outputs: UnsafeMutablePointer<Float>) { step.predict(row, into: outputs) }
        func apply(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) { model[model.count - 1] = 0 }
        func mark(_ row: Int, in marks: LineMarks) {}
        func shrink(by share: Float) {}
        func prefetchHeader(of row: Int) {}
        func prefetch(_ rows: Range<Int>) {}
    }

    @Test func `hogwild sees what others write between its read and its write`() throws {
        let plain = try PlainLinearModel(.squared, l2: 0)
        var options = TrainingOptions(.hogwild)
        options.order = .sequential
        let probe = try GradientProbe(for: RunPlan(problem: plain.problem, workers: 1, options: options))
        options.attached.gradientProbe = probe
        let runner = try trainingRun(plain.problem, workers: 1, options).runner as! InPlaceRunner
        let stepSize = StepSize(0.1).during(epoch: 0)
        _ = try runner.trainer.prepare(epoch: 0, stepSize: stepSize)
        let worker = (runner.trainer as! RowStepTrainer).workers[0]
        var rows = worker.cursor(0..<worker.schedule.blockCount)
        runComparingGradients(
            worker, DisturbedStep(step: worker.step.rowStep, model: runner.run.model), &rows, stepSize, probe)

        let written = plain.zeros.dropLast() + [0.5]
        let atWrite = plain.rows.indices.map { plain.lossGradient($0, Array(written)) }
        let errors = plain.rows.indices.flatMap { atWrite[$0].plus(-1, plain.lossGradient($0, plain.zeros)) }
        #expect(abs(try #require(probe.gradientError).value - errors.norm / Array(atWrite.joined()).norm) < 1e-5)
    }

    @Test func `hogwild on whole gradients sees it, too`() throws {
        let problem = ObservedProblem(TargetProblem(rows: 20, width: 3))
        var options = TrainingOptions(.hogwild)
        options.stepSize = StepSize(0.1)
        let probe = try GradientProbe(for: RunPlan(problem: problem, workers: 1, options: options))
        options.attached.gradientProbe = probe
        let run = try trainingRun(problem, workers: 1, options)
        let model = (run.runner as! InPlaceRunner).run.model
        problem.observers.last?.beforeGradient = { _ in model[0] += 1 }
        _ = try run.run()
        #expect(try #require(probe.gradientError).value > 0.01)
    }

    @Test(arguments: ["asgd:servers=2", "hogwild:layout=per-core", "gradient-aggregation"])
    func `an error that was not measured is absent`(algorithm: String) throws {
        #expect(try studiedError(PlainLinearModel(.logistic).problem, algorithm, workers: 2) == nil)
    }

    @Test func `the pass goes no further than a run that stopped early`() throws {
        let problem = try PlainLinearModel(.logistic, rows: 200).problem
        func samples(_ change: (inout TrainingOptions) -> Void) throws -> Int? {
            try studiedError(problem, "delayed-sgd") {
                $0.clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0))
                $0.clock.computeSeconds = 1
                change(&$0)
            }?.samples
        }
        #expect(try samples { $0.targetLoss = 5 } == nil)
        #expect((1..<100).contains(try #require(try samples { $0.targetLoss = 0.69 })))
    }

    @Test(arguments: [3, 32, 200]) func `samples are spread evenly over workers that take turns`(workers: Int) throws {
        let problem = TargetProblem(rows: 400_000, width: 1)
        let probe = try GradientProbe(for: RunPlan(problem: problem, workers: workers, options: TrainingOptions(.asgd)))
        let sampled = (0..<400_000).filter { probe.isSampled(UInt64($0)) }
        #expect((990...8_192).contains(sampled.count) && Set(sampled.map { $0 % workers }).count >= workers * 9 / 10)
    }
}
