import DataRows
import Losses
import Measurement
import Messaging
import Platform
import SwitchModel
import Testing
import Training

@testable import Experiments

/// The trials of a pilot keep to its budget. Most of these tests only plan the trials.
struct PilotBudgetTests {
    private let machine = try! Topology.ofThisMachine()

    /// Rows with one feature each. `spacing` sets the size of the model.
    private static func problem(spacing: Int) throws -> LinearProblem {
        let rows = (0..<40_000).map { (row: Int) -> (Float, [(UInt32, Float)]) in
            (row % 2 == 0 ? -1 : 1, [(UInt32(row * spacing), 1)])
        }
        return LinearProblem(objective: LinearObjective(), train: try SparseDataset(rows: rows))
    }

    private func plan(_ request: RunRequest) throws -> TrialPlan {
        try #require(try TrialPlan(for: PreparedRun.all(of: request, on: machine)[0], isSingle: false))
    }

    /// With momentum, each step passes over a model of four million parameters, and takes milliseconds.
    private func slowRun(epochs: Int, batchSize: Int) throws -> RunRequest {
        var options = TrainingOptions(try Algorithm(parsing: "gradient-aggregation"))
        options.epochs = epochs
        options.batchSize = batchSize
        options.stepRule.momentum = 0.9
        return RunRequest(problem: try Self.problem(spacing: 100), workers: 1, options: options)
    }

    @Test(arguments: [1, 2, 5, 20], [true, false])
    func `seven trials take as long as a long run, or a third of the default training`(epochs: Int, isDefault: Bool)
        throws
    {
        var request = try slowRun(epochs: epochs, batchSize: 8)
        request.isDefaultTraining = isDefault
        let plan = try plan(request)
        let length = plan.length(fitting: 7, into: plan.budget, mostShare: 1)
        let passes = 7 * length.share * 0.75 * length.epochs
        let allowed = Double(epochs) / (isDefault ? 3 : 1)
        #expect(passes <= 1.001 * allowed && passes > allowed * 3 / 8, "\(passes)")
    }

    @Test func `a run of few steps still gets trials`() throws {
        let plan = try plan(slowRun(epochs: 1, batchSize: 512))
        let trial = try #require(try plan.trial(of: plan.length(fitting: 140, into: 0.1, mostShare: 1), on: machine))
        #expect((1...1_024).contains(trial.run.usualRows))
    }

    @Test(arguments: [("csgd", false), ("asgd", true)])
    func `only asynchronous ranks keep their number if trials are slow`(algorithm: String, keepsAll: Bool) throws {
        var options = TrainingOptions(try Algorithm(parsing: algorithm))
        options.epochs = 1
        options.clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0))
        options.clock.computeSeconds = 1
        let plan = try plan(RunRequest(problem: Self.problem(spacing: 1), workers: 256, options: options))
        #expect((plan.request.workers == 256) == keepsAll)
    }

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
        request.isDefaultTraining = true
        var pilot = Pilot(on: machine)
        pilot.mostRows = 5_000
        let run = try PreparedRun.all(of: request, on: machine)[0]
        return try #require(try pilot.search(for: run, mostAtOnce: 1, stop: StopRequest()))
    }

    @Test func `a note gives the remedy if the limit keeps rare features out of the sample`() throws {
        let (rare, frequent) = (try result(ids: 5_500), try result(ids: 50))
        #expect(rare.note?.text.contains("--tune step-size") == true)
        #expect(!frequent.trials.isEmpty && frequent.note == nil)
    }
}
