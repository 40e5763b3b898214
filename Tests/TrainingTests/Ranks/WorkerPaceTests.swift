import Datasets
import Measurement
import Messaging
import Platform
import SwitchModel
import Testing

@testable import Training

/// Schedules of the step size in algorithms whose workers count their own steps.
@Suite struct WorkerPaceTests {
    @Test func `equally fast workers keep their own counts`() {
        for rank in 0..<4 as Range<UInt64> {
            var pace = WorkerPace(stepsPerUpdate: 5, workers: 4)
            for step in 0..<20 as Range<UInt64> {
                let updates = step < 5 ? 0 : (step / 5 - 1) * 4 + rank + 1
                #expect(pace.place(after: step, updates: updates) == step)
            }
        }
    }

    @Test func `fast and slow workers take the mean count, and extrapolate it`() {
        var fast = WorkerPace(stepsPerUpdate: 4, workers: 2)
        var slow = fast
        // After 36 and 4 steps, the two have made 10 updates.
        #expect(fast.place(after: 36, updates: 10) == 20)
        #expect(slow.place(after: 4, updates: 10) == 20)
        #expect(fast.place(after: 38, updates: 10) == 21)
        #expect(slow.place(after: 6, updates: 10) == 30)
    }

    /// How far the loss falls in each of four epochs. The steps are so small that the gradient is about constant.
    private func gains(_ algorithm: String, _ schedule: StepSize, straggler: Straggler) throws -> [Double] {
        var options = TrainingOptions()
        options.algorithm = try Algorithm(parsing: algorithm)
        options.order = .shuffled
        options.batchSize = 1
        options.stepSize = schedule
        options.epochs = 4
        options.clock.kind = .virtual(try NetworkCost(latencySeconds: 1e-6, secondsPerMegabyte: 0))
        options.clock.computeSeconds = 1e-3
        options.clock.straggler = straggler
        options.startParameters = [100]
        let record = try trainingRun(TargetProblem(rows: 160, width: 1), workers: 2, options).run().record
        return zip(record.points, record.points.dropFirst()).map { $0.loss - $1.loss }
    }

    @Test(arguments: ["ad-psgd", "easgd:period=2"], ["linear", "decay"])
    func `a slow worker does not change how the steps fall`(algorithm: String, kind: String) throws {
        var schedule = StepSize(1e-4, decay: kind == "decay" ? 0.5 : 1)
        if kind == "linear" { schedule.annealing = .linear() }
        let equal = try gains(algorithm, schedule, straggler: .none)
        let unequal = try gains(algorithm, schedule, straggler: .constant(rank: 1, factor: 4))
        try #require(equal.count == 4 && unequal.count == 4)
        let whole: Double = unequal.reduce(0, +) / equal.reduce(0, +)
        let third: Double = unequal[2] / equal[2]
        #expect((0.92...1.08).contains(whole) && (0.8...1.2).contains(third), "\(equal) \(unequal)")
    }
}
