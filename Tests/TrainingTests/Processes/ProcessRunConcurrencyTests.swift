import Measurement
import Messaging
import Objectives
import Platform
import SwitchModel
import Testing

@testable import Training

/// Tests servers that have workers both in their own process and in other processes.
@Suite struct ProcessRunConcurrencyTests {
    @Test(arguments: ["asgd", "ssp:bound=0", "ringmaster-asgd:bound=2", "rennala-sgd:batch=2", "dc-asgd:adaptive=yes"])
    func `a replay in one process gives the same bits and the same staleness`(algorithm: String) throws {
        var options = try ProcessRunTests.options(algorithm)
        (options.evaluationsPerEpoch, options.recordsOrder) = (3, true)
        let recorded = try ProcessRunTests.result(options)
        (options.recordsOrder, options.replay) = (false, recorded.order)
        // Replay on the virtual clock, where workers send whole vectors, as they did across processes.
        options.clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0))
        let replayed = try trainingRun(ProcessRunTests.problem(), workers: 4, options).run()
        #expect(replayed.parameters == recorded.parameters)
        #expect(replayed.record.staleness.all.mean == recorded.record.staleness.all.mean)
        #expect(replayed.record.staleness.delayedBy == recorded.record.staleness.delayedBy)
    }

    /// Without processes, this model would take sparse steps, which spread the penalty.
    @Test(arguments: ["asgd", "ssp"]) func `a replay keeps the whole penalty that processes apply`(algorithm: String)
        throws
    {
        let problem = LinearProblem(
            objective: LinearObjective(l2: 0.05), train: try classificationRows(512, features: 3_000))
        var options = try ProcessRunTests.options(algorithm)
        options.recordsOrder = true
        let recorded = try ProcessRunTests.result(options, problem: { _ in problem })
        options.recordsOrder = false
        options.clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0))
        options.clock.computeSeconds = 1
        #expect(try RunPlan.checked(problem, workers: 4, options).steppedRows(spreadsPenalty: true) != nil)
        options.replay = recorded.order
        #expect(try trainingRun(problem, workers: 4, options).run().parameters == recorded.parameters)
    }

    /// Process 2 runs the server of asgd, and no rank of the others.
    @Test(arguments: ["asgd", "ad-psgd", "dsgd"]) func `a stop request in any process ends the run`(algorithm: String)
        throws
    {
        var options = try ProcessRunTests.options(algorithm)
        (options.epochs, options.evaluationsPerEpoch) = (50_000, 0)
        let found = try ProcessRunTests.result(options, stopping: 2)
        #expect(found.record.status == .interrupted)
        #expect(found.record.points.last!.epoch < 50_000)
    }

    @Test(arguments: ["asgd", "asgd:servers=2,pipelined=2", "easgd:period=1"])
    func `every version is written once, and the delays add up to the staleness`(algorithm: String) throws {
        var options = try ProcessRunTests.options(algorithm)
        (options.evaluationsPerEpoch, options.keepsUpdateLog) = (3, true)
        let found = try ProcessRunTests.result(options)
        let staleness = found.record.staleness
        // No gradient was dropped.
        for log in Dictionary(grouping: found.updateLog.filter { $0.chunk == 0 }, by: \.worker).values {
            #expect(log.map(\.minibatch) == Array(0..<UInt64(log.count)))
        }
        for chunk in Set(found.updateLog.map(\.chunk)) {
            #expect(found.updateLog.filter { $0.chunk == chunk }.map(\.writeVersion).sorted() == Array(0..<64))
        }
        #expect(staleness.all.count == UInt64(found.updateLog.count) && found.record.updates == 64)
        for (worker, row) in try #require(staleness.delayedBy).enumerated() {
            let taus = found.updateLog.filter { $0.worker == worker }.map { $0.writeVersion - $0.readVersion }
            let delays = row.reduce(0, +)
            let logged = taus.reduce(0, +)
            #expect(delays == logged)
        }
    }
}
