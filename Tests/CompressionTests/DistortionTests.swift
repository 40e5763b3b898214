import Compression
import Platform
import Testing

@Suite struct DistortionTests {
    @Test(arguments: [("random-k", 0.01), ("sparsify", 0.01), ("random-k:fraction=0.5", 0.5)])
    func `an unbiased codec is shrunk by one plus its error`(codec: String, expected: Float) throws {
        #expect(abs(try CodecConfiguration(parsing: codec).shrink(count: 1_000) / expected - 1) < 0.25)
    }

    @Test(arguments: [1, 2, 3, 17], ["sparsify", "sparsify:probability=0.01", "sparsify+natural"])
    func `a short vector hides nothing of a sparsifier's error`(count: Int, codec: String) throws {
        #expect(try CodecConfiguration(parsing: codec).distortion(count: count).error > 50)
    }

    @Test(arguments: ["sign", "top-k", "quantize:bits=4", "fp16:rounding=stochastic", "random-k:scale=none"])
    func `a contraction stays as it is`(codec: String) throws {
        #expect(try CodecConfiguration(parsing: codec).shrink(count: 1_000) == 1)
    }

    @Test(arguments: CodecFacts.all.map(\.name) + ["quantize:bits=1", "random-k:fraction=0.1+sign"])
    func `the residual of error feedback stays bounded`(name: String) throws {
        let count = 100
        let feedback = try ErrorFeedback(CodecConfiguration(parsing: name).contracting.makeCodec(count: count))
        let gradient = (0..<count).map { Float($0.isMultiple(of: 3) ? 1 : -0.9) }
        var bytes = [UInt8](repeating: 0, count: feedback.codec.maximumEncodedBytes)
        for step in 0..<UInt64(1_500) {
            var elements = bytes.mutableSpan
            var space = elements.mutableBytes
            _ = try feedback.encode(gradient.span, draw: CodecDraw(seed: 1, step: step), into: &space)
        }
        // The slowest codecs send an element every 100 steps. One that sends nothing would reach 1,400.
        let mean = feedback.withResidual { rest in rest.indices.reduce(0) { $0 + abs(rest[$1]) } / Float(count) }
        #expect(mean < 300, "\(mean)")
    }
}
