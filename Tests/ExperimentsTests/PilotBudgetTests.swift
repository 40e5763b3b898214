import DataRows
import Losses
import Measurement
import Platform
import Testing
import Training

@testable import Experiments

/// The pilot of a long run trains on at most a third of the run's rows. The tests only plan the trials.
struct PilotBudgetTests {
    private let machine = try! Topology.ofThisMachine()
    /// A dense step on this model takes milliseconds.
    private let problem = LinearProblem(
        objective: LinearObjective(),
        train: try! SparseDataset(
            rows: (0..<40_000).map { (row: Int) -> (Float, [(UInt32, Float)]) in
                (row % 2 == 0 ? -1 : 1, [(UInt32(row * 100), 1)])
            }))

    private func setup(epochs: Int, batchSize: Int) throws -> PilotSetup {
        var options = TrainingOptions(try Algorithm(parsing: "gradient-aggregation"))
        options.epochs = epochs
        options.batchSize = batchSize
        options.stepRule.momentum = 0.9
        let request = RunRequest(problem: problem, workers: 1, options: options)
        let run = try PreparedRun.all(of: request, on: machine)[0]
        return PilotSetup(
            request: request, budget: PilotBudget(for: run, trial: run.needs), machine: machine, mostAtOnce: 1,
            stop: StopRequest())
    }

    @Test(arguments: [1, 2, 5, 20], [0.125, 1])
    func `seven trials take at most a third of a long run`(epochs: Int, wanted: Double) throws {
        var setup = try setup(epochs: epochs, batchSize: 8)
        let fitted = setup.fit(share: wanted, trials: 7)
        let share = try #require(fitted)
        let passes = 7 * share * (0.75 * Double(setup.request.options.epochs) + 0.25)
        #expect(passes <= 1.001 * Double(epochs) / 3 && passes > Double(epochs) / 8, "\(passes)")
    }

    @Test func `a long run of few steps gets no trials`() throws {
        var setup = try setup(epochs: 1, batchSize: 512)
        let share = setup.fit(share: 1, trials: 140)
        #expect(share == nil)
    }
}
