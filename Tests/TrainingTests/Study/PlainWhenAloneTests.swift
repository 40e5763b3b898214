import Compression
import Testing

@testable import Training

/// A study gives all single workers of plain SGD the same trials, so their steps must really be the same.
@Suite struct PlainWhenAloneTests {
    private static let adopters = Algorithm.builtIn.filter { $0 is any PlainWhenAlone.Type }.map { $0.facts.name }
    private static let variants = [
        "local-sgd:period=adaptive", "local-sgd:participants=0.5", "dsgd:order=mix-step", "dsgd:exchange=gradients",
    ]

    private func isPlain(_ problem: any MinibatchProblem, workers: Int, _ options: TrainingOptions) throws -> Bool {
        try RunParts.check(problem, workers: workers, options).isPlainSGDWithDelays
    }

    @Test(arguments: adopters + variants, ["sgd", "momentum", "adagrad"])
    func `one worker makes the steps of delayed-sgd without delays`(algorithm: String, optimizer: String) throws {
        let both = try [algorithm, "delayed-sgd:law=constant:0"].map {
            try optimizing($0, with: optimizer, batchSize: 2)
        }
        let problems = try builtInProblems() + sparseProblems()
        let plain = try problems.filter { try isPlain($0, workers: 1, both[0]) }
        // Only `delayed-sgd` spreads a penalty over sparse rows.
        let spread = problems.count { $0.capabilities.sparseRows?.hasSparseGradients == false }
        #expect(optimizer == "sgd" ? plain.count == problems.count - spread : !plain.isEmpty)
        for problem in plain {
            let models = try both.map { try trainingRun(problem, workers: 1, $0).run().parameters }
            #expect(zip(models[0], models[1]).allSatisfy { abs($0 - $1) < 1e-5 } && models[0].contains { $0 != 0 })
            #expect(try !isPlain(problem, workers: 2, both[0]))
        }
    }

    @Test func `an outer optimizer or a codec changes the steps of one worker`() throws {
        let problem = try PlainLinearModel(.logistic).problem
        #expect(try !isPlain(problem, workers: 1, TrainingOptions(Algorithm(parsing: "diloco"))))
        var options = TrainingOptions(.modelAggregation)
        options.exchange.codec = try CodecConfiguration(parsing: "quantize:bits=8")
        #expect(try !isPlain(problem, workers: 1, options))
    }
}
