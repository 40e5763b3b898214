import Compression
import Datasets
import Measurement
import Messaging
import Objectives
import Platform
import Testing

@testable import Training

/// Every algorithm that averages, with every reducer that it takes.
@Suite struct ReducerTests: GossipTests {
    private static let ofGradients = ["adam", "lars", "signed-momentum"]
    private static let ofRounds = ["local-sgd:period=4", "slow-momentum:period=4", "diloco:period=4"]

    private func model(_ name: String, workers: Int = 6, _ change: (inout TrainingOptions) -> Void = { _ in }) throws
        -> [Float]
    {
        try run(name, workers: workers, steps: 12, change).result.parameters
    }

    private func codec(_ text: String) throws -> CodecConfiguration { try CodecConfiguration(parsing: text) }

    @Test(arguments: ofGradients + ofRounds + ["svrg"])
    func `reducers that lose nothing give the model of the plain sum`(name: String) throws {
        let (plain, identity) = ([try model(name).map(Double.init)], try codec("identity"))
        let (grouped, _) = try run(name, workers: 6, steps: 12) { $0.exchange.collective = "hierarchical:groups=2" }
        #expect(grouped.record.exchange?.collective == "hierarchical")
        expect([grouped.parameters], plain, "hierarchical")
        for collective in ["multi-server", "parameter-server", "ring-allreduce"] {
            let (coded, _) = try run(name, workers: 6, steps: 12) {
                ($0.exchange.codec, $0.exchange.collective) = (identity, collective)
            }
            #expect(coded.record.exchange?.codec == "identity")
            expect([coded.parameters], plain, collective)
        }
        if name != "svrg" { expect([try model(name) { $0.exchange.aggregate = .mean }], plain, "the rule mean") }
    }

    @Test(arguments: ofGradients) func `layer by layer, a network gets the gradient of the plain sum`(name: String)
        throws
    {
        let network = try MultilayerPerceptron(inputs: 3, hidden: [4], outputs: 3, loss: .softmax)
        let problem = try DenseProblem(network: network, train: denseRows(48))
        func result(_ layerwise: ExchangeOptions.Layerwise?) throws -> TrainingResult {
            try dataParallelRun(problem, Algorithm(parsing: name), workers: 4) {
                $0.exchange.layerwise = layerwise
                $0.clock = clockOptions("virtual")
                $0.stepSize = StepSize(0.01)
            }.run()
        }
        let plain = try result(nil)
        for layered in [try result(.afterGradient), try result(.overlapping)] {
            expect([layered.parameters], [plain.parameters.map(Double.init)], name)
            #expect(layered.record.exchange?.messagesPerIteration == 2 * plain.record.exchange!.messagesPerIteration)
        }
    }

    @Test func `a rule applies to the changes of a round`() throws {
        let gradients = try RowGradients(5)
        var x = gradients.start
        for _ in 0..<3 {
            var own = x
            for _ in 0..<4 { own = sum(own, -Self.gamma, gradients(own)) }
            let changes = sum(own, -1, x)
            let sent = Array(changes[..<3]) + changes[3...].map { $0.map { -3 * $0 } }
            x = sum(x, 1, Models(repeating: (0..<4).map { j in sent.map { $0[j] }.sorted()[2] }, count: 5))
        }
        let found = try model("local-sgd:period=4", workers: 5) {
            ($0.exchange.attack, $0.exchange.aggregate) = (ByzantineAttack(liars: 2, .signFlip(factor: 3)), .median)
        }
        expect([found], [x[0]], "median of the changes")
    }

    @Test(arguments: ofRounds) func `a codec compresses the changes, so its error shrinks with the step`(name: String)
        throws
    {
        let coarse = try codec("quantize:bits=2")
        func error(_ step: Double) throws -> Double {
            let plain = try model(name) { $0.stepSize = StepSize(step) }
            let coded = try model(name) {
                $0.stepSize = StepSize(step)
                $0.exchange.codec = coarse
                $0.exchange.collective = "parameter-server"
            }
            return zip(plain, coded).map { Double(abs($0 - $1)) }.max()!
        }
        let (large, small) = (try error(1e-2), try error(1e-4))
        #expect(large > 0 && small < large / 20)
    }

    @Test(arguments: ["local-sgd:period=100", "local-sgd:period=adaptive,first=100"])
    func `with a rule, no step is evaluated before the rule has seen it`(name: String) throws {
        let gradients = try RowGradients(5)
        var own = gradients.start
        for _ in 0..<6 { own = sum(own, -Self.gamma, gradients(own)) }
        let (result, _) = try run(name, workers: 5, steps: 6) {
            ($0.exchange.aggregate, $0.evaluationsPerEpoch) = (.median, 1)
        }
        expect([result.parameters], [(0..<4).map { j in own.map { $0[j] }.sorted()[2] }], "median at the end")
        #expect(result.record.points.count == 7 && Set(result.record.points.dropLast().map(\.loss)).count == 1)
    }

    @Test func `only a biased codec gets error feedback, and never on whole models`() throws {
        func hasFeedback(_ name: String, _ text: String) throws -> Bool? {
            let codec = try codec(text)
            return try run(name, workers: 2, steps: 8) { $0.exchange.codec = codec }.result.record.exchange?
                .errorFeedback
        }
        #expect(try hasFeedback("diloco", "sign") == true && hasFeedback("adam", "sign") == true)
        #expect(try hasFeedback("diloco", "quantize") == false && hasFeedback("model-aggregation", "sign") == false)
    }

    @Test func `two reducers at once, or one with sampled workers, are refused`() throws {
        let sign = try codec("sign")
        let both = #expect(throws: InputError.self) {
            try model("adam") { ($0.exchange.codec, $0.exchange.aggregate) = (sign, .median) }
        }
        #expect(both?.description == "--codec cannot be combined with --aggregate")
        let sampled = #expect(throws: InputError.self) {
            try model("local-sgd:participants=0.5") { $0.exchange.codec = sign }
        }
        #expect(sampled?.description == "--codec cannot be combined with participants")
    }

    @Test func `in a comparison, a codec goes to the algorithms that need it most`() throws {
        func taking(_ list: String) throws -> [String] {
            let all = try Algorithm.list(parsing: list)
            return all.filter { $0.facts.takes(.codec, among: all) }.map(\.name)
        }
        #expect(try taking("local-sgd,model-aggregation,csgd,ef21,asgd") == ["csgd", "ef21"])
        #expect(try taking("local-sgd,model-aggregation") == ["model-aggregation"])
        #expect(try taking("gradient-aggregation,adam,diloco") == ["adam", "diloco"])
    }

    @Test func `a run builds its algorithm once`() throws {
        struct Counted: MessageAlgorithm {
            static let facts = AlgorithmFacts(name: "counted", summary: "", section: "", options: [.clock])
            static let built = Locked(0)
            init(_ settings: inout NamedSettings, for run: RunPlan) { Self.built.withLock { $0 += 1 } }
            func run(_ worker: RankWorker, over communicator: Communicator) throws {
                while try worker.nextStep() != nil {}
            }
        }
        var options = TrainingOptions(Algorithm(Counted.self))
        (options.clock, options.order) = (clockOptions("virtual"), .shuffleOnce)
        let problem = LinearProblem(objective: LinearObjective(), train: try fewRows(600, features: 20))
        let team = try WorkerTeam(placement: .unpinned(workers: 1))
        #expect(
            try TrainingRun(problem: problem, workers: 2, team: team, options: options).run().record.shuffleSeconds
                != nil)
        #expect(Counted.built.withLock { $0 } == 1)
    }
}
