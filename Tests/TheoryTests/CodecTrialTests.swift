import Collectives
import Compression
import Kernels
import Messaging
import Testing

/// The trial from which the advice and the benchmark take a codec's time and error.
@Suite struct CodecTrialTests {
    private func exchange(_ codec: String) throws -> CompressedExchange {
        CompressedExchange(try CodecConfiguration(parsing: codec), by: .coded(.multiServer), hasFeedback: true)
    }

    @Test(arguments: [(1_000, 16, 16, 1_000), (25_000_000, 16, 8, 1 << 20), (1 << 20, 1_024, 8, 8_192)])
    func `a large model is sampled, and its chunks keep their length`(
        parameters: Int, workers: Int, ranks: Int, elements: Int
    ) throws {
        #expect(try CodecTrial(exchange("sign"), parameters: parameters, workers: workers).size == (ranks, elements))
    }

    @Test func `the error is that of the first step`() throws {
        let gradient = SampleGradient(real: (0..<4_000).map { Float($0 % 4 + 1) })
        let exchange = try exchange("top-k:fraction=0.25")
        let error = try exchange.errorOfFirstStep(elements: 4_000, workers: 4, seed: 1) { _ in gradient }
        #expect(abs(try #require(error) - 14.0 / 30) < 1e-6)
        let times = try CodecTrial(exchange, parameters: 4_000, workers: 4).secondsPerMegabyte(iterations: 2) { _ in
            gradient
        }
        #expect(times.count == 2 && times.allSatisfy { $0 > 0 })
    }

    @Test func `a sample covers the whole gradient`() throws {
        let vector = try Vector(count: 4 * 4_096)
        SampleGradient(real: (0..<1 << 20).map(Float.init)).fill(vector, iteration: 3)
        #expect([0, 1, 4_096, 3 * 4_096 + 5].map { vector[$0] } == [0, 1, 262_144, 786_437])
    }
}
