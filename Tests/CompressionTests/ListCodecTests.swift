import Compression
import Kernels
import Platform
import Testing

/// Codecs that read lists of nonzeros, compared with the same codecs on dense vectors.
@Suite struct ListCodecTests {
    private static let codecs = [
        "nonzeros", "nonzeros+quantize:bits=4", "nonzeros+ternary", "top-k:k=1", "top-k:k=30",
        "top-k:k=30+quantize:bits=8", "top-k:k=9+sign",
    ]
    /// The index at which the codec's vector begins in the lists.
    private static let first = 1_000

    /// Multiples of 1/8 have many ties, and their sums are exact. Some are 0.
    private func vector(count: Int, entries: Int, _ random: inout RandomStream) -> (dense: [Float], list: SparseVector)
    {
        var dense = [Float](repeating: 0, count: count)
        let indices = Set((0..<entries).map { _ in Int(random.next(upperBound: UInt64(count))) }).sorted()
        let list = SparseVector(width: 1)
        let pairs = list.appendPairs(indices.count)
        for (i, index) in indices.enumerated() {
            dense[index] = Float(Int(random.next(upperBound: 81)) - 40) / 8
            pairs[i] = Pair(index: UInt32(Self.first + index), value: dense[index])
        }
        return (dense, list)
    }

    private func message(of codec: any Codec, _ encode: (inout MutableRawSpan) throws -> Int) throws -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: codec.maximumEncodedBytes)
        let length = try bytes.withUnsafeMutableBytes {
            var span = MutableRawSpan(_unsafeBytes: $0)
            return try encode(&span)
        }
        return Array(bytes.prefix(length))
    }

    @Test(arguments: codecs, [1, 50, 140_000])
    func `a list gives the bytes of its dense vector, and decodes to the same values`(name: String, count: Int) throws {
        let codec = try CodecConfiguration(parsing: name).makeCodec(count: count)
        let lists = try #require(ListCodec(codec))
        var random = RandomStream(seed: 3)
        for entries in [0, 1, 12, 200] {
            let (dense, list) = vector(count: count, entries: entries, &random)
            let draw = CodecDraw(seed: UInt64(entries))
            let expected = try message(of: codec) { try codec.encode(dense.span, draw: draw, into: &$0) }
            let found = try message(of: codec) {
                try lists.encode(list.entries, from: Self.first, draw: draw, into: &$0)
            }
            #expect(found == expected)

            var decoded = [Float](repeating: 0, count: count)
            var span = decoded.mutableSpan
            try codec.decode(expected.span.bytes, adding: 0.5, to: &span)
            let received = SparseVector(width: 1)
            try lists.decode(expected.span.bytes, from: Self.first, scale: 0.5, appendingTo: received)
            var fromList = [Float](repeating: 0, count: count)
            for pair in received.entries.pairs { fromList[Int(pair.index) - Self.first] += pair.value }
            #expect(fromList == decoded)
        }
    }

    /// Step sizes that are powers of two scale exactly. They fall far enough that the common scale is multiplied in.
    @Test(arguments: ["nonzeros", "top-k:k=1", "top-k:k=7", "top-k:k=7+bf16"], [3, 40])
    func `error feedback on lists sends the messages of dense vectors`(name: String, entries: Int) throws {
        let count = 5_000
        let codec = try CodecConfiguration(parsing: name).makeCodec(count: count)
        let lists = try #require(ListCodec(codec))
        let feedback = FeedbackCodec(codec, isFused: false)
        let ofDense = try FeedbackMemory(floatCounts: [count])
        let ofLists = try FeedbackMemory(floatCounts: [count])
        var random = RandomStream(seed: 4)
        for step in 0..<600 {
            let (dense, list) = vector(count: count, entries: step < 400 ? entries : 0, &random)
            for memory in [ofDense, ofLists] { memory.begin(stepSize: 1 / Double(1 << (step / 20))) }
            let draw = CodecDraw(seed: UInt64(step))
            let expected = try message(of: codec) {
                try ofDense.encode(dense.span, at: 0, by: feedback, draw: draw, into: &$0)
            }
            let found = try message(of: codec) {
                try ofLists.encode(list.entries, from: Self.first, at: 0, by: lists, draw: draw, into: &$0)
            }
            try #require(found == expected, "step \(step)")
        }
        let residuals = [ofDense, ofLists].map { memory in
            memory.withResidual(at: 0, by: feedback) { residual in residual.indices.map { residual[$0] } }
        }
        #expect(residuals[0] == residuals[1])
    }

    @Test func `a value that is not finite is refused with its index`() throws {
        let codec = try CodecConfiguration(parsing: "top-k:k=2").makeCodec(count: 10)
        let list = SparseVector(width: 1)
        list.appendPairs(1).pointee = Pair(index: 7, value: .infinity)
        #expect(throws: CodecError.notFinite(index: 4, value: .infinity)) {
            try message(of: codec) {
                try ListCodec(codec)!.encode(list.entries, from: 3, draw: CodecDraw(seed: 0), into: &$0)
            }
        }
    }

    @Test(arguments: ["quantize", "sign", "random-k", "threshold", "sparsify+quantize"])
    func `other codecs read no lists`(name: String) throws {
        #expect(ListCodec(try CodecConfiguration(parsing: name).makeCodec(count: 100)) == nil)
    }
}
