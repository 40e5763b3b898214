import Foundation
import Testing

/// What the benchmark of collectives answers if it does not have every worker's gradient.
struct EstimatedInputTests {
    private struct Record: Decodable {
        struct Row: Decodable {
            let arguments: String
            let resultRelativeSquaredError, ratio: Double?
        }
        struct Choice: Decodable {
            let arguments: String
            let seconds, uncompressedSeconds: Double
        }
        let rows: [Row]
        let choices: [Choice]
    }

    private let workspace = try! Workspace()

    private func bench(_ options: String) throws -> Record {
        let outcome = try workspace.relaxed("bench collectives --clock virtual --codec-time 0 \(options) --json -")
        try #require(outcome.code == 0, "\(outcome.errors)")
        return try decode(Record.self, outcome.output)
    }

    @Test func `one sparse gradient predicts the lists of all workers`() throws {
        struct Run: Decodable {
            struct Exchange: Decodable { let secondsPerIteration: Double }
            let exchange: Exchange
        }
        _ = try workspace.relaxed("data generate sparse --rows 4096 --features 200000 --nonzeros 20 --out rows")
        let network = "--workers 8 --latency 1us --bandwidth 100Mbps"
        let trained = try workspace.relaxed(
            "train rows --algorithm gradient-aggregation --batch-size 32 --epochs 1 --step-size 0.1 --clock virtual "
                + "--compute 1ns \(network) --gradient-out g.npz --json -")
        let step = try decode(Run.self, trained.output).exchange.secondsPerIteration
        let promised = try bench("--input g.npz \(network)").choices[0].uncompressedSeconds
        #expect((0.6..<1.6).contains(promised / step), "\(promised) s for \(step) s")
    }

    @Test func `a run on single rows saves the gradient of a usual minibatch`() throws {
        try workspace.write("rows", (1...300).map { "\($0 % 2 * 2 - 1) \($0):1\n" }.joined())
        let nonzeros = try ["", " --batch-size 1"].map { batch in
            _ = try workspace.relaxed(
                "train rows --algorithm hogwild --workers 1 --step-size 0.01 --no-intercept --gradient-out g.f32"
                    + batch)
            return try Array(workspace.bytes("g.f32")).enumerated().count { $0.offset % 4 == 3 && $0.element != 0 }
        }
        #expect((50...64).contains(nonzeros[0]) && nonzeros[1] == 1)
    }

    @Test func `without any input a codec that adds up gets the fastest AllReduce`() throws {
        let outcome = try workspace.relaxed(
            "bench collectives --codec bf16 -b 1M -e 1M --workers 16 --clock virtual --latency 20ms")
        #expect(outcome.output.contains(/recursive-doubling bf16 +8\d\.\d ms/), "\(outcome.output)")
    }

    @Test func `a sample of random numbers gives the error of all`() throws {
        let rows = try ["2M", "32M"].map { size in
            try bench("--input normal --workers 32 -b \(size) --algorithm multi-server --codec quantize:bits=4")
                .rows.first { $0.arguments.contains("quantize") }
        }
        let errors = try rows.map { try #require($0?.resultRelativeSquaredError) }
        let ratios = try rows.map { try #require($0?.ratio) }
        #expect(abs(errors[1] / errors[0] - 1) < 0.05 && abs(ratios[1] / ratios[0] - 1) < 0.01)
    }

    /// Recursive doubling takes two more steps than log N if N is no power of two.
    @Test(arguments: [3, 5, 6, 7]) func `a tiny vector is gathered without loss`(workers: Int) throws {
        let choice = try bench("--max-error 1 --workers \(workers) -b 64 --latency 1ms").choices[0]
        #expect(choice.arguments.contains("--codec identity --collective all-gather:by=doubling"))
        #expect(abs(choice.seconds / (workers == 3 ? 2e-3 : 3e-3) - 1) < 0.01)
    }
}
