import Measurement
import Messaging
import SwitchModel
import Testing

@testable import Training

@Suite struct StepHorizonConcurrencyTests {
    @Test(arguments: [FabricClock.native, .virtual(try! NetworkCost(latencySeconds: 1, secondsPerMegabyte: 1))])
    func `a signal ends a large ring before a message could travel around it`(clock: FabricClock) throws {
        var options = TrainingOptions(Algorithm(DSGD.self))
        options.batchSize = 1
        options.epochs = 100
        options.clock.kind = clock
        options.clock.computeSeconds = clock.isModel ? 1 : nil
        let stop = StopRequest()
        let run = try TrainingRun(
            problem: TargetProblem(rows: 200, width: 3), workers: 40, options: options, stop: stop)
        // The first epoch has 5 steps. A stop request in messages would take 20 more.
        let record = try run.run { if $0.point?.updates == 5 { stop.request() } }.record
        #expect(record.status == .interrupted && record.updates < 25)
    }
}
