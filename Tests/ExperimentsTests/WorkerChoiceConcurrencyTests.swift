import Datasets
import Measurement
import Objectives
import Platform
import Synchronization
import TestSupport
import Testing
import Training

@testable import Experiments

/// Tests how an experiment times `hogwild` to choose its worker count and layout. A closure replaces the real timing.
@Suite struct WorkerChoiceConcurrencyTests {
    /// A fake timer that favours two workers with the layout `frequent`, and counts its calls.
    private final class Clock: Sendable {
        let trials = Atomic(0)

        func speed(workers: Int, layout: String?) -> Double {
            guard workers == 2 && layout == "frequent" else { return 1 }
            trials.add(1, ordering: .relaxed)
            return 2
        }
    }

    /// Runs that are planned to be long, but reach their target within a few epochs.
    private func experiment(stepSizes: [Double], seeds: [UInt64], _ clock: Clock) throws -> Experiment {
        let rows = try SparseDataset(
            rows: (0..<UInt32(512)).map { (row: UInt32) in
                (Float(row.isMultiple(of: 2) ? 1 : -1), [(row % 8, Float(1))])
            })
        let problem = LinearProblem(objective: LinearObjective(), train: rows)
        return try Experiment(
            stepSizes.map { stepSize in
                var options = TrainingOptions(try Algorithm(parsing: "hogwild"))
                options.epochs = 100_000
                options.targetLoss = 0.6
                options.stepSize = StepSize(stepSize)
                var request = RunRequest(problem: problem, workers: 2, options: options, seeds: seeds)
                (request.placement, request.coresForWorkerTrial) = (.none, 2)
                request.trialTiming = { clock.speed(workers: $0, layout: $1) }
                return request
            })
    }

    private func layouts(_ experiment: Experiment) -> [String?] {
        experiment.records.map { ($0?.figures["layout"] as RunRecord.Layout?)?.name }
    }

    @Test func `seeds, a sweep and a resumed experiment share one trial`() throws {
        let (scratch, clock) = (try Scratch(), Clock())
        let path = scratch.path + "/runs.json"
        let first = try experiment(stepSizes: [0.1, 0.2], seeds: [1, 2], clock)
        try first.run(savingTo: path)
        #expect(layouts(first) == Array(repeating: "frequent", count: 4))
        #expect(clock.trials.load(ordering: .relaxed) == 1)

        let second = try experiment(stepSizes: [0.05, 0.1, 0.2], seeds: [1, 2, 3], clock)
        #expect(try second.resume(from: path) == 4)
        try second.run()
        #expect(layouts(second) == Array(repeating: "frequent", count: 9))
        #expect(clock.trials.load(ordering: .relaxed) == 1)
    }
}
