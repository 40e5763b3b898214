import Compression
import Measurement
import Messaging
import Platform
import SwitchModel
import Testing

@testable import Training

/// Federated algorithms with a thread for each client.
@Suite struct FederatedConcurrencyTests {
    private static func use(_ clock: String, in options: inout TrainingOptions) throws {
        options.clock = ClockOptions()
        guard clock == "wall" else { return }
        options.clock.kind = .wall(try NetworkCost(latencySeconds: 1e-5, secondsPerMegabyte: 0))
        options.clock.computeSeconds = 1e-5
    }

    @Test(arguments: ["fedavg", "scaffold"], ["native", "wall"])
    func `rounds give the bits of the virtual clock`(name: String, clock: String) throws {
        // Messages of more than a kilobyte are read in the sender's memory.
        let problem = ClientsProblem(width: 400)
        for codec in [nil, try CodecConfiguration(parsing: "top-k:fraction=0.9")] {
            let name = "\(name):participants=0.5,period=2"
            let virtual = try problem.run(name, rounds: 10) { $0.exchange.codec = codec }
            let real = try problem.run(name, rounds: 10) {
                $0.exchange.codec = codec
                try Self.use(clock, in: &$0)
            }
            #expect(real.parameters == virtual.parameters && real.record.status == .completed)
            #expect(real.record.points.map(\.bytesSent) == virtual.record.points.map(\.bytesSent))
        }
    }

    @Test(arguments: ["native", "wall"]) func `fedbuff makes all its steps, and records each change`(clock: String)
        throws
    {
        let record = try ClientsProblem().run("fedbuff:buffer=3,period=2", rounds: 30) {
            $0.exchange.codec = try CodecConfiguration(parsing: "top-k:fraction=0.9")
            try Self.use(clock, in: &$0)
        }.record
        #expect(record.updates == 30 && record.staleness.all.count == 90 && record.samples == 360)
    }

    @Test(arguments: ["fedavg", "scaffold", "fedbuff"], ["native", "wall", "virtual"])
    func `a stop request ends a long round, which then does not count`(name: String, clock: String) throws {
        let stop = StopRequest()
        let problem = TargetProblem(rows: 4, width: 3) { stop.request() }
        var options = try ClientsProblem().options("\(name):period=2000", rounds: 5)
        options.partitioning = nil
        if clock != "virtual" { try Self.use(clock, in: &options) }
        let result = try trainingRun(problem, workers: 4, options, stop: stop).run()
        #expect(result.record.status == .interrupted && result.record.updates == 0)
        #expect(result.parameters == problem.start)
    }
}
