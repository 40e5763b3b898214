import Measurement
import Messaging
import Platform
import SwitchModel
import Testing

@testable import Training

/// Local SGD in which each worker also adds its gradients to the next rank's window, which belongs to the algorithm.
private struct CollectedGradients: MessageAlgorithm {
    static let facts = AlgorithmFacts(
        name: "collected-gradients", summary: "gradients are added up beside the model", section: "a test",
        options: [.batchSize, .clock], evaluates: .mean)
    let plan: RunPlan

    init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) { plan = run }

    var stopLatency: UInt64? { nil }
    var exchange: ExchangeShape {
        var shape = ExchangeShape()
        shape.isAsynchronous = true
        return shape
    }
    var ownWindows: [OwnWindow] {
        (0..<plan.workers).map { OwnWindow("sums", on: $0, count: plan.problem.parameterCount) }
    }

    func run(_ worker: RankWorker, over communicator: Communicator) throws {
        let sums = communicator.window(WindowName("sums"), on: (worker.rank + 1) % worker.workers)
        while let step = try worker.nextStep() {
            try worker.computeGradient()
            worker.descend(step.size)
            try sums.push(worker.gradient) { sum, gradient in sum.add(times: gradient) }
        }
    }
}

@Suite struct OwnWindowTests {
    @Test(arguments: [false, true]) func `an algorithm can have windows of its own next to those of the model`(
        isVirtual: Bool
    ) throws {
        var options = TrainingOptions(Algorithm(CollectedGradients.self))
        options.stepSize = StepSize(0.25)
        options.epochs = 1
        options.batchSize = 1
        if isVirtual {
            options.clock.kind = .virtual(try NetworkCost(latencySeconds: 1e-4, secondsPerMegabyte: 1))
            options.clock.computeSeconds = 1e-3
        }
        let problem = TargetProblem(rows: 90, width: 3)
        let run = try trainingRun(problem, workers: 3, options)
        let runner = try #require((run.runner as? RankRunner)?.group.local)
        let record = try run.run().record
        #expect(record.updates == 30)
        for worker in runner.workers {
            let owner = (worker.rank + 1) % 3
            // x_0 - x = gamma times the sum of the gradients.
            let sums = runner.fabric.vector(of: WindowName("sums"), on: owner).elements
            for i in 0..<3 { #expect(abs(problem.start[i] - worker.x.elements[i] - 0.25 * sums[i]) < 1e-4) }
            #expect(runner.fabric.state(of: WindowName("sums"), on: owner).version == 30)
        }
    }
}
