import Datasets
import Measurement
import Objectives
import Platform
import TestSupport
import Testing

@testable import Training

/// `asgd:lock=delegate` makes the same updates as any other lock, and only runs where it can.
@Suite struct DelegatedLockConcurrencyTests {
    private func result(
        _ algorithm: String, workers: Int, l2: Double = 0, _ change: (inout TrainingOptions) -> Void = { _ in }
    ) throws -> TrainingResult {
        var options = TrainingOptions(try Algorithm.list(parsing: algorithm)[0])
        options.batchSize = 1
        options.epochs = 2
        options.evaluationsPerEpoch = 3
        options.stepSize = StepSize(0.1, decay: 0.5)
        change(&options)
        let problem = LinearProblem(objective: LinearObjective(l2: l2), train: try classificationRows(500))
        return try trainingRun(problem, workers: workers, options).run()
    }

    private func lock(of result: TrainingResult) -> String? { result.record.settings.algorithmSettings?["lock"] }

    @Test(arguments: [2, 8], [0, 1e-3]) func `a replay gives the same bits`(
        workers: Int, l2: Double
    ) throws {
        let recorded = try result("asgd:lock=delegate", workers: workers, l2: l2) { $0.recordsOrder = true }
        let order = try #require(recorded.order)
        #expect(order.updates.count == 1_000 && recorded.record.updates == 1_000)
        #expect(lock(of: recorded) == (workers <= Affinity.processCPUCount ? "delegate" : "fifo"))
        let replayed = try result("asgd:lock=delegate", workers: workers, l2: l2) { $0.replay = order }
        #expect(replayed.parameters == recorded.parameters)
    }

    @Test func `one worker has the same bits under each lock, also if its steps are logged`() throws {
        let logged = try result("asgd", workers: 1) { $0.keepsUpdateLog = true }
        for name in ["fifo", "mutex", "delegate"] {
            let found = try result("asgd:lock=\(name)", workers: 1)
            #expect(found.parameters == logged.parameters && lock(of: found) == name)
        }
    }

    @Test func `a run keeps the fair lock unless it asks for the fastest`() throws {
        #expect(lock(of: try result("asgd", workers: 4)) == "fifo")
    }

    @Test func `a minibatch cannot be delegated`() throws {
        #expect(throws: InputError.self) { try result("asgd:lock=delegate", workers: 2) { $0.batchSize = 4 } }
    }
}
