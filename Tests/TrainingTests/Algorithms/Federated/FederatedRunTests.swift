import Compression
import Measurement
import Messaging
import Objectives
import Platform
import SwitchModel
import Testing

@testable import Training

/// Tests the length, time, bytes and memory of federated runs, their defences against Byzantine workers, and how they
/// end.
@Suite struct FederatedRunTests {
    private static let names = ["fedavg", "scaffold", "fedbuff"]
    private let problem = ClientsProblem()

    @Test func `a round takes the downloads, the slowest client and its upload`() throws {
        // A vector of 12 bytes takes 0.25 s. Clients 1 and 3 finish after 0.5 + 4 and 1 + 3.5 s, and upload in turn.
        let record = try problem.run("fedavg:local-epochs=1", rounds: 3) {
            $0.clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0.25 / 12e-6))
        }.record
        #expect(abs(record.seconds - 3 * (4.5 + 2 * 0.25)) < 1e-9)
        #expect(record.samples == 72 && record.points.map(\.epoch) == [0, 1, 2, 3] && record.staleness.all.max == 0)
    }

    @Test func `only the participants send and receive`() throws {
        for (name, vectors) in [("fedavg", 1.0), ("scaffold", 2)] {
            let exchange = try #require(try problem.run("\(name):participants=0.5").record.exchange)
            #expect(exchange.messagesPerIteration == 4 * vectors && exchange.bytesPerIteration == 48 * vectors)
        }
    }

    @Test(arguments: names) func `a codec shortens the uploads only`(name: String) throws {
        let (wide, codec) = (ClientsProblem(width: 1_000), try CodecConfiguration(parsing: "quantize:bits=4"))
        let bytes = Double(try codec.makeCodec(count: 1_000).maximumEncodedBytes)
        let plain = try wide.run("\(name):period=1", rounds: 1).record
        let coded = try wide.run("\(name):period=1", rounds: 1) { $0.exchange.codec = codec }.record
        let uploads = name == "scaffold" ? 8.0 : 4
        // The ratio covers the downloads, too.
        let ratio = try #require(coded.exchange?.compressionRatio)
        #expect(abs(ratio - plain.exchange!.bytesPerIteration / coded.exchange!.bytesPerIteration) < 1e-9)
        #expect(coded.exchange?.errorFeedback == false)
        let saved = plain.exchange!.bytesPerIteration - coded.exchange!.bytesPerIteration
        #expect(saved == uploads * (4_000 - bytes))
    }

    @Test(arguments: names) func `changes on sparse rows travel without zeros, unless dense messages are asked for`(
        name: String
    ) throws {
        let sparse = LinearProblem(objective: LinearObjective(), train: try classificationRows(64, features: 2_000))
        func result(dense: Bool) throws -> TrainingResult {
            var options = try problem.options(name, rounds: 4)
            (options.partitioning, options.exchange.sendsZeros) = (nil, dense)
            return try trainingRun(sparse, workers: 4, options).run()
        }
        let (short, dense) = (try result(dense: false), try result(dense: true))
        #expect(short.parameters == dense.parameters && dense.record.exchange?.codec == nil)
        #expect(short.record.exchange!.bytesPerIteration < 0.7 * dense.record.exchange!.bytesPerIteration)
    }

    @Test(arguments: names, ["sign-flip:50", "gaussian:50"])
    func `the median withstands a liar that ruins the mean`(name: String, attack: String) throws {
        let many = ClientsProblem(sizes: [Int](repeating: 4, count: 9))
        func distance(_ rule: AggregationRule) throws -> Double {
            let result = try many.run("\(name):period=2", rounds: 40) {
                ($0.exchange.attack, $0.exchange.aggregate) = (try ByzantineAttack(parsing: "1:\(attack)"), rule)
            }
            return many.optimum(of: 0..<8).distance(from: result.parameters)
        }
        #expect(try distance(.median) < 1.2 && distance(.mean) > 2)
    }

    @Test(arguments: names) func `the rule mean without liars changes nothing`(name: String) throws {
        let plain = try problem.run(name).parameters.map(Double.init)
        #expect(plain.distance(from: try problem.run(name) { $0.exchange.aggregate = .mean }.parameters) < 1e-5)
    }

    @Test func `epochs count the rows that clients visit`() throws {
        func rounds(_ name: String, epochs: Int) throws -> UInt64 {
            try problem.run(name, rounds: nil) { $0.epochs = epochs }.record.updates
        }
        #expect(try rounds("fedavg:local-epochs=1,participants=0.25", epochs: 3) == 12)
        #expect(try rounds("fedavg:local-epochs=5", epochs: 10) == 2)
        // A round visits 16 of the 24 rows.
        #expect(try rounds("fedavg:period=2", epochs: 10) == 15)
        #expect(try rounds("fedbuff:period=2,buffer=2", epochs: 10) == 30)
    }

    @Test(
        arguments: [
            "fedavg:period=1,participants=0.25", "fedbuff:period=1,buffer=1", "local-sgd:period=5", "diloco:period=5",
        ], [0, 1, 5])
    func `a run ends after its rounds, also within an epoch`(name: String, evaluations: Int) throws {
        for rounds in [1, 12, 13, 29] {
            let record = try problem.run(name, rounds: rounds) { $0.evaluationsPerEpoch = evaluations }.record
            let steps = UInt64(name.hasPrefix("fed") ? rounds : 5 * rounds)
            #expect(record.status == .completed && record.updates == steps && record.points.last?.updates == steps)
            #expect(Set(record.points.map(\.updates)).count == record.points.count)
            #expect(record.settings.epochs == Int(record.points.last!.epoch.rounded(.up)))
        }
    }

    @Test(arguments: names) func `evaluations change nothing`(name: String) throws {
        let rare = try problem.run("\(name):period=1", rounds: 20) { $0.evaluationsPerEpoch = 0 }
        let often = try problem.run("\(name):period=1", rounds: 20) { $0.evaluationsPerEpoch = 10 }
        #expect(rare.parameters == often.parameters && rare.record.seconds == often.record.seconds)
        #expect(rare.record.points.count == 2 && often.record.points.count == 21)
    }

    @Test(arguments: names) func `a time limit ends the run, and so does a gradient that is not finite`(name: String)
        throws
    {
        let limited = try problem.run("\(name):period=2", rounds: 1_000) { $0.maxSeconds = 5 }.record
        // A round takes 2 s. The limit falls into the third, which is discarded.
        #expect(limited.status == .timeLimit && limited.seconds == 6 && limited.updates == 2)
        for codec in [nil, try CodecConfiguration(parsing: "top-k")] {
            let record = try problem.run("\(name):period=50", rounds: 1_000) {
                $0.stepSize = StepSize(1e4)
                $0.evaluationsPerEpoch = 0
                $0.exchange.codec = codec
            }.record
            #expect(record.status == .diverged && record.updates <= 2)
        }
    }

    @Test func `with its default step, fedbuff converges on 128 clients`() throws {
        let many = ClientsProblem(sizes: [Int](repeating: 1, count: 128), width: 1)
        func loss(_ name: String) throws -> Double {
            try many.run(name, rounds: 150) { ($0.stepSize, $0.batchSize) = (StepSize(0.5), 1) }.record.points.last!
                .loss
        }
        let level = try loss("fedavg:participants=0.25")
        #expect(try loss("fedbuff") < 1.2 * level && loss("fedbuff:server-step=1") > 2 * level)
    }

    @Test func `memory follows the participants and the state that clients keep`() throws {
        let wide = TargetProblem(rows: 200, width: 1 << 12)
        func vectors(_ name: String, codec: String? = nil) throws -> Int {
            var options = try problem.options(name, rounds: 1)
            (options.partitioning, options.exchange.codec) = (
                nil, try codec.map { try CodecConfiguration(parsing: $0) }
            )
            return try RunNeeds(problem: wide, workers: 200, evaluators: 1, options: options).bytes / (4 << 12)
        }
        // The stacks of the ranks take as much as 100 vectors.
        let few = try vectors("fedavg:participants=0.05")
        #expect(few < 250)
        #expect(abs(try vectors("fedavg:participants=0.1") - few - 20) <= 1)
        #expect(try vectors("fedavg:participants=0.05", codec: "quantize") < few + 30)
        #expect(try vectors("fedavg:participants=0.05", codec: "sign") >= few + 200)
        #expect(try vectors("scaffold:participants=0.05") >= few + 200)
    }

    @Test(arguments: [
        "fedavg:period=2,local-epochs=1", "fedavg:participants=0", "fedavg:prox=-1", "fedavg:server=lamb",
        "fedavg:beta2=0.9", "fedavg:server-momentum=0.5", "scaffold:prox=1", "fedbuff:buffer=0",
        "fedbuff:participants=0.5", "local-sgd:period=adaptive",
    ])
    func `settings that cannot work are refused`(name: String) {
        #expect(throws: InputError.self) { try problem.run(name) }
    }
}
