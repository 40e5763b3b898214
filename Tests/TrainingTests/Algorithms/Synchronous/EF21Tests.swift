import Compression
import Datasets
import Platform
import Testing

@testable import Training

@Suite struct EF21Tests {
    @Test(arguments: [PlainLinearModel.Kind.squared, .denseSoftmax], ["native", "wall", "virtual"])
    func `ef21 equals a plain loop`(kind: PlainLinearModel.Kind, clock: String) throws {
        let model = try PlainLinearModel(kind)
        for (workers, beta) in [(1, 0.0), (3, 0.5)] {
            let samplers = try model.samplers(workers: workers, batchSize: 4)
            let start = model.zeros.indices.map { Float($0 * $0 % 17) / 32 }
            var x = start.map { Double($0) }
            var momenta = [[Double]](repeating: model.zeros, count: workers)
            var estimates = momenta
            for _ in 0..<12 / workers {
                for (n, sampler) in samplers.enumerated() {
                    sampler.advance()
                    momenta[n] = model.zeros.plus(beta, momenta[n]).plus(
                        1 - beta, model.gradient(x, of: sampler.chosen))
                    let change = momenta[n].plus(-1, estimates[n]).map { abs($0) }
                    for j in x.indices.sorted(by: { change[$0] > change[$1] }).prefix(2) {
                        estimates[n][j] = momenta[n][j]
                    }
                }
                x = estimates.reduce(x) { $0.plus(-0.1 / Double(workers), $1) }
            }
            let result = try model.run("ef21:beta=\(beta)", workers: workers, batchSize: 4, clock: clock) {
                $0.exchange.codec = try CodecConfiguration(parsing: "top-k:k=2")
                $0.startParameters = start
            }
            #expect(x.distance(to: result.parameters) < 1e-5)
        }
    }

    @Test func `on sorted rows it reaches the optimum, and plain top-k does not`() throws {
        let model = try PlainLinearModel(.squared, l2: 0.2)
        func slope(_ name: String, codec: String = "top-k:k=1") throws -> Double {
            model.slope(
                at: try model.run(name, workers: 2, batchSize: 12, clock: "virtual") {
                    $0.exchange.codec = try CodecConfiguration(parsing: codec)
                    ($0.exchange.collective, $0.exchange.allowsBias) = ("natural", true)
                    $0.partitioning = .sorted
                    $0.epochs = 500
                    $0.evaluationsPerEpoch = 0
                })
        }
        #expect(try slope("ef21:beta=0") < 1e-5)
        #expect(try slope("csgd") > 1e-2)
        #expect(throws: InputError.self) { try slope("ef21", codec: "sign") }
    }
}
