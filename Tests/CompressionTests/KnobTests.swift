import Compression
import Testing

/// Learned knobs, and the knobs and codes that can be read from a message.
@Suite struct KnobTests {
    private func buckets(_ name: String, _ vector: [Float]) throws -> [KnobBucket] {
        let codec = try CodecSamples.codec(name, count: vector.count)
        return try #require(KnobBucket.all(in: codec.encoded(vector), of: codec))
    }

    @Test(arguments: [
        "bits=1", "bits=2", "bits=3,bucket=whole", "bits=8,bucket=300", "bits=12", "bits=5,knobs=learned",
    ])
    func `the knob of each code is the decoded float`(settings: String) throws {
        let vector = CodecSamples.inputs(count: 1_100)[0]
        let codec = try CodecSamples.codec("quantize:\(settings)", count: vector.count)
        let found = try buckets("quantize:\(settings)", vector).flatMap { bucket in
            bucket.codes.map { bucket.knobs[$0] }
        }
        #expect(try found == codec.decoded(codec.encoded(vector)))
    }

    @Test func `learned knobs have the smallest variance that moving one of them can give`() throws {
        let vector = CodecSamples.inputs(count: 200)[1]
        func variance(_ knobs: [Float]) -> Float {
            zip(knobs, knobs.dropFirst()).reduce(0) { sum, pair in
                vector.filter { $0 > pair.0 && $0 < pair.1 }.reduce(sum) { $0 + ($1 - pair.0) * (pair.1 - $1) }
            }
        }
        let (even, learned) = (
            try buckets("quantize:bits=2", vector), try buckets("quantize:bits=2,knobs=learned", vector)
        )
        let knobs = learned[0].knobs
        #expect(knobs[0] == vector.min() && knobs[3] == vector.max())
        #expect(variance(knobs) < 0.5 * variance(even[0].knobs))
        for k in 1...2 {
            for place in vector {
                var moved = knobs
                moved[k] = place
                #expect(variance(moved.sorted()) >= 0.9999 * variance(knobs))
            }
        }
    }

    @Test(arguments: 1...8, ["stochastic", "nearest"])
    func `learned knobs and their codes equal those of the plain algorithm`(bits: Int, rounding: String) throws {
        let normal = CodecSamples.inputs(count: 150)[0]
        // Ties, one float that spoils the prefix sums, differences that overflow, subnormal floats, and a constant.
        let vectors: [[Float]] = [
            normal, normal.map { (3 * $0).rounded() }, [-1e30] + normal.dropFirst(),
            normal.map { max(-1, min(1, $0)) * 3e38 }, normal.map { $0 * 0x1p-140 }, normal.map { _ in 2 },
        ]
        let draw = CodecDraw(seed: 3)
        var draws = [Float](repeating: 0, count: normal.count)
        var span = draws.mutableSpan
        draw.fillUniform(&span)
        // The first bucket is sorted by radix and the second by insertion. Both end within a group of codes.
        let name = "quantize:bits=\(bits),bucket=115,rounding=\(rounding),knobs=learned"
        let codec = try CodecSamples.codec(name, count: normal.count)
        for vector in vectors {
            let message = try codec.encoded(vector, draw: draw)
            let found = try #require(KnobBucket.all(in: message, of: codec))
            var expected: [Float] = []
            for (bucket, range) in zip(found, [0..<115, 115..<150]) {
                let plain = PlainKnobs(Array(vector[range]), bits: bits, isNearest: rounding == "nearest")
                let codes = range.map { plain.code(of: vector[$0], draw: draws[$0]) }
                #expect(bucket.knobs == plain.knobs && bucket.codes == codes)
                expected += codes.map { plain.knobs[$0] }
            }
            #expect(try codec.decoded(message) == expected)
        }
    }

    @Test func `for nearest rounding, learned knobs are the means of clusters`() throws {
        let found = try buckets("quantize:bits=2,knobs=learned,rounding=nearest", [0, 1, 10, 12, 20, 23, 29, 30])[0]
        #expect(found.knobs == [0.5, 11, 21.5, 29.5] && found.codes == [0, 0, 1, 1, 2, 2, 3, 3])
    }
}
