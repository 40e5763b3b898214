import Datasets
import Measurement
import Objectives
import Platform
import Testing
import Training

@testable import Experiments

@Suite struct SparseRuleTests {
    /// The result for 11,000 rows with one of `ids` each, if the sample may not grow beyond its first 5,000 rows.
    private func result(ids: Int) throws -> PilotResult {
        let rows = (0..<11_000).map { (row: Int) -> (Float, [(UInt32, Float)]) in
            let label: Float = row / ids % 2 == 0 ? -1 : 1
            return (label, [(UInt32(row % ids), 1 + Float(row) / 1e6)])
        }
        let problem = LinearProblem(objective: LinearObjective(), train: try SparseDataset(rows: rows))
        var options = TrainingOptions(Algorithm(Hogwild.self))
        options.epochs = 1
        options.batchSize = 1
        options.stepSize = StepSize(1, decay: 0.3)
        var request = RunRequest(problem: problem, workers: 1, options: options)
        request.placement = .none
        let machine = try Topology.ofThisMachine()
        let run = try PreparedRun.all(of: request, on: machine)[0]
        let setup = PilotSetup(
            request: request, budget: PilotBudget(for: run, trial: run.needs), machine: machine, mostAtOnce: 1,
            stop: StopRequest())
        return try SparseRule(problem: problem, mostRows: 5_000).search(setup)
    }

    @Test func `a note gives the remedy if the limit keeps rare features out of the sample`() throws {
        let (rare, frequent) = (try result(ids: 5_500), try result(ids: 50))
        #expect(rare.note?.text.contains("--tune step-size") == true)
        #expect(!frequent.trials.isEmpty && frequent.note == nil)
    }
}
