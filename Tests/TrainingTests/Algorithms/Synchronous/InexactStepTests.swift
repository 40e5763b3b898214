import Compression
import Measurement
import Messaging
import Platform
import Testing

@testable import Training

/// Synchronous steps that are not exact: compressed models, error feedback and approximate gradient codes.
@Suite struct InexactStepTests: GossipTests {
    /// The two-knob quantizer with nearest rounding.
    private func quantized(_ x: [Double]) -> [Double] {
        let (low, high) = (x.min()!, x.max()!)
        return x.map { $0 - low < high - $0 ? low : high }
    }

    private func run(_ name: String, clock: String = "virtual") throws -> (result: TrainingResult, models: [[Float]]) {
        let codec = try CodecConfiguration(parsing: "quantize:bits=1,rounding=nearest")
        return try run(name, workers: 3, steps: 6) {
            $0.exchange.codec = codec
            $0.exchange.collective = "parameter-server"
            $0.clock = clockOptions(clock)
        }
    }

    @Test(arguments: ["native", "virtual", "wall"])
    func `model-aggregation compresses each model, and then their mean`(clock: String) throws {
        let gradients = try RowGradients(3)
        var x = gradients.start
        for _ in 0..<6 {
            x = Models(repeating: quantized(mean(sum(x, -Self.gamma, gradients(x)).map(quantized))), count: 3)
        }
        expect(try run("model-aggregation", clock: clock).models.dropLast(), x, clock)
    }

    @Test func `ec-sgd reports Omega, its distance from the sequence without compression divided by gamma`() throws {
        let gradients = try RowGradients(3)
        var (x, plain) = (gradients.start, gradients.start)
        var (errors, serverError) = (Models(repeating: [0, 0, 0, 0], count: 3), [[0.0, 0, 0, 0]])
        for _ in 0..<6 {
            let g = gradients(x)
            let v = sum(g, 1, errors)
            errors = sum(v, -1, v.map(quantized))
            let w = sum([mean(v.map(quantized))], 1, serverError)
            serverError = sum(w, -1, w.map(quantized))
            x = sum(x, -Self.gamma, Models(repeating: quantized(w[0]), count: 3))
            plain = sum(plain, -Self.gamma, Models(repeating: mean(g), count: 3))
        }
        let squares: Double = sum(x, -1, plain)[0].reduce(0) { $0 + $1 * $1 } / (Self.gamma * Self.gamma)
        let found: Double? = try run("ec-sgd").result.record.exchange?.figures["omegaNormSquared"]
        #expect(try squares > 0.01 && abs(#require(found) - squares) < 1e-4 * squares)
    }

    /// Workers 2 and 3 are slow. The groups are 0-1, 2-3 and 4-6.
    @Test func `an approximate code steps along the partitions of the groups that have answered`() throws {
        let gradients = try RowGradients(7)
        let straggler = try Straggler(parsing: "factors:1,1,100,100,1,1,1", ranks: 7, seed: 1)
        for (take, used) in [(2, [0, 1]), (5, [0, 1, 4, 5, 6]), (6, Array(0..<7))] {
            var x = gradients.start
            for _ in 0..<8 {
                let g = gradients(x)
                x = sum(x, -Self.gamma, Models(repeating: mean(used.map { g[$0] }), count: 7))
            }
            let (result, models) = try run("gradient-coding:approximate=yes,take=\(take)", workers: 7, steps: 8) {
                ($0.clock.straggler, $0.clock.computeSeconds) = (straggler, 1)
            }
            expect(models.dropLast(), x, "take=\(take)")
            #expect(result.record.exchange?.figures["coveredShare"] == Double(used.count) / 7)
        }
    }

    @Test(arguments: ["native", "wall"]) func `an approximate code that waits for N - k answers is exact`(clock: String)
        throws
    {
        let exact = try run("gradient-aggregation", workers: 4, steps: 8).models
        let found = try run("gradient-coding:approximate=yes,take=3", workers: 4, steps: 8) {
            $0.clock = clockOptions(clock)
        }
        expect(found.models.dropLast(), exact.map { $0.map(Double.init) }, clock)
    }
}
