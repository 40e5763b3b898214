import Measurement
import Messaging
import Platform
import SwitchModel
import Testing

@testable import Training

/// Runs on the wall clock that get a stop request while their workers wait.
@Suite struct InterruptedUpdatesConcurrencyTests {
    static let iterative = [
        "gradient-aggregation", "model-aggregation", "backup-workers:take=3", "dsgd", "push-sum", "local-sgd:period=1",
    ]
    static let asynchronous = ["asgd", "asgd:servers=2", "ssp", "dc-asgd", "easgd:period=1", "ad-psgd"]

    @Test(arguments: iterative + asynchronous) func `updates whose modelled delay was cut short are discarded`(
        name: String
    ) throws {
        let workers = 3
        // The first computation of each worker ends at once. The second would take ten minutes.
        let seconds = (0..<workers).map { _ in [1e-3, 600.0] }
        var options = TrainingOptions(try Algorithm(parsing: name))
        options.stepSize = StepSize(0.05)
        options.epochs = 10
        options.batchSize = 1
        options.clock.kind = .wall(try NetworkCost(latencySeconds: 1e-5, secondsPerMegabyte: 1e-3))
        options.clock.straggler = .trace(
            try ComputeTrace(TextLines(ComputeTrace.text(of: seconds), name: "trace"), ranks: workers))
        let stop = StopRequest()
        let waiting = Locked(0)
        let problem = ObservedProblem(TargetProblem(rows: 60, width: 5))
        let training = try trainingRun(problem, workers: workers, options, stop: stop)
        for observer in problem.observers {
            observer.beforeGradient = { number in
                guard number == 1 else { return }
                if waiting.withLock({ count in
                    count += 1
                    return count == workers
                }) {
                    stop.request()
                }
            }
        }
        let result = try training.run()
        let updates: UInt64 = Self.iterative.contains(name) ? 1 : 3
        let record = result.record
        #expect(record.status == .interrupted && record.updates == updates)
        #expect(record.points.last?.updates == updates && record.points.count == 2)
        #expect(record.seconds < 600)
        if Self.asynchronous.contains(name) {
            let windows: UInt64 = name == "asgd:servers=2" ? 2 : 1
            #expect(record.staleness.all.count == windows * updates)
        }
    }
}
