import Datasets
import Foundation
import Messaging
import Platform
import SwitchModel
import Testing

@testable import Training

/// The step size of asynchronous updates: update t takes gamma_t, however old its gradient is.
@Suite struct UpdateStepSizeTests {
    private static let rows = 60
    private static let workers = 3
    private static let epochs = 3

    /// A run with one very slow worker.
    private func run(_ name: String, _ problem: TargetProblem, _ schedule: StepSize) throws -> TrainingResult {
        var options = TrainingOptions()
        options.algorithm = try Algorithm(parsing: name)
        options.order = .shuffled
        options.batchSize = 1
        options.stepSize = schedule
        options.stepRule.warmUpEpochs = 0.25
        options.epochs = Self.epochs
        options.recordsOrder = true
        options.clock.kind = .virtual(try NetworkCost(latencySeconds: 1e-4, secondsPerMegabyte: 1))
        options.clock.computeSeconds = 1e-3
        options.clock.straggler = .constant(rank: 1, factor: 19)
        return try trainingRun(problem, workers: Self.workers, options).run()
    }

    static let schedules = [
        StepSize(0.3, power: .inverse, growth: 0.1), StepSize(0.3, power: .inverseSquareRoot),
        StepSize(0.3, decay: 0.5),
    ]

    /// gamma_t as the documents define it, with `perEpoch` updates in an epoch.
    private func size(_ t: Int, _ schedule: StepSize, perEpoch: Int) -> Double {
        let growing = 1 + schedule.growth * Double(t)
        let power =
            switch schedule.power {
            case .constant: 1.0
            case .inverse: growing
            case .inverseSquareRoot: growing.squareRoot()
            }
        let warmUp = min(1, Double(t + 1) / (0.25 * Double(perEpoch)))
        return 0.3 * pow(schedule.decay, Double(min(t / perEpoch, Self.epochs - 1))) / power * warmUp
    }

    @Test(
        arguments: [
            "asgd", "asgd:pipelined=2", "ssp:bound=40", "ringmaster-asgd:bound=60", "dc-asgd", "rennala-sgd:batch=2",
        ], schedules)
    func `update t has the step size of the schedule at t, also from a worker that is very late`(
        name: String, schedule: StepSize
    ) throws {
        let problem = TargetProblem(rows: Self.rows, width: 5)
        let order = try #require(try run(name, problem, schedule).order)
        for (place, update) in order.updates.enumerated() {
            let expected = size(place / order.group, schedule, perEpoch: Self.rows / order.group)
            #expect(abs(Double(update.stepSize) / expected - 1) < 1e-5, "\(name), update \(place / order.group)")
        }
        #expect(order.group > 1 || order.updates.contains { $0.tau > 20 })
    }

    @Test(arguments: schedules) func `a plain loop over the recorded order gives the same model`(schedule: StepSize)
        throws
    {
        let problem = TargetProblem(rows: Self.rows, width: 5)
        let result = try run("asgd", problem, schedule)
        let samplers = try (0..<Self.workers).map { rank in
            try RowSampler(
                .shuffled, rowCount: Self.rows, rank: rank, workers: Self.workers, seed: 1, batchSize: 1,
                name: "targets",
                beginsAnywhere: false)
        }
        var models = [problem.start.map(Double.init)]
        for (t, update) in try #require(result.order).updates.enumerated() {
            let sampler = samplers[Int(update.worker)]
            sampler.advance()
            let read = models[t - Int(update.tau)]
            let gamma = size(t, schedule, perEpoch: Self.rows)
            models.append(
                read.indices.map { models[t][$0] - gamma * problem.gradient(of: sampler.chosen[0], at: read, $0) })
        }
        #expect(models.count == Self.rows * Self.epochs + 1)
        for (found, expected) in zip(result.parameters, models[models.count - 1]) {
            #expect(abs(Double(found) - expected) < 1e-5)
        }
    }
}
