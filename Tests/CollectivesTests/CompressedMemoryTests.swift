import Collectives
import Compression
import Platform
import TestSupport
import Testing

/// The memory that a rank uses for its averages.
@Suite struct CompressedMemoryTests {
    /// The bytes that `body` allocates on this thread and keeps, and the result of `body`.
    private func pages<Made>(_ body: () throws -> Made) rethrows -> (bytes: Int, made: Made) {
        let before = MemoryCount.bytes
        let made = try body()
        return (MemoryCount.bytes - before, made)
    }

    @Test(
        arguments: [CompressedCollective.multiServer, .ring],
        ["sign", "quantize:bits=4", "low-rank", "top-k:fraction=0.1"])
    func `the memory of a rank does not grow by a page for each peer`(
        collective: CompressedCollective, codec: String
    ) throws {
        func taken(workers: Int) throws -> Int {
            let run = CompressedRun(
                collective: collective, codec: codec, workers: workers, length: 10_000, hasFeedback: true)
            return try pages { try run.average(rank: 0) }.bytes
        }
        let (few, many) = try (taken(workers: 4), taken(workers: 1_000))
        // Allow 1 MB for message headers and the codecs' small arrays. One page per peer would take 4 MB and fail.
        #expect(many <= few + 1_000 * 1_000, "\(few), then \(many)")
    }

    @Test func `residuals that are stored together equal residuals that are stored separately`() throws {
        let codec = try CodecConfiguration(parsing: "sign").makeCodec(count: 50)
        let place = FeedbackCodec(codec)
        let memory = try FeedbackMemory(floatCounts: Array(repeating: place.floatCount, count: 3))
        let alone = try (0..<3).map { _ in try ErrorFeedback(codec) }
        for t in 0..<4 {
            let stepSize = 1 / Double(1 + t)
            memory.begin(stepSize: stepSize)
            for site in 0..<3 {
                let vector = CollectiveRun.input(rank: site, length: 50, seed: UInt64(t + 1))
                var (ours, theirs) = ([UInt8](repeating: 0, count: 100), [UInt8](repeating: 0, count: 100))
                var ourSpan = ours.mutableSpan
                var one = ourSpan.mutableBytes
                var theirSpan = theirs.mutableSpan
                var other = theirSpan.mutableBytes
                let draw = CodecDraw(seed: 1, step: UInt64(t))
                let length = try memory.encode(vector.span, at: site, by: place, draw: draw, into: &one)
                let expected = try alone[site].encode(vector.span, stepSize: stepSize, draw: draw, into: &other)
                #expect(length == expected)
                let residual = memory.withResidual(at: site, by: place) { span in span.indices.map { span[$0] } }
                #expect(alone[site].withResidual { span in span.indices.map { span[$0] } } == residual)
            }
        }
    }
}
