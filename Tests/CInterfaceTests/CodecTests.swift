import CRelaxed
import Testing

@Suite struct CodecTests {
    private final class Codec {
        private(set) var handle: relaxed_codec = 0

        init(_ name: String, hasFeedback: Bool = false) throws {
            try #require(relaxed_codec_open(name, hasFeedback ? 1 : 0, &handle) == 0, "\(lastError)")
        }

        deinit { relaxed_codec_close(handle) }

        /// Encodes the values, or returns nil after an error. The buffer is `missing` bytes shorter than the bound.
        func encode(_ values: [Float], _ shape: [Int64], step: UInt64 = 0, missing: Int = 0) -> [UInt8]? {
            var bound = 0
            var length = 0
            let count = Int32(shape.count)
            guard relaxed_encoded_bound(handle, shape, count, &bound) == 0 else { return nil }
            var bytes = [UInt8](repeating: 0xAA, count: bound + 1)
            let result = relaxed_encode(handle, values, shape, count, 1, step, 1, &bytes, bound - missing, &length)
            #expect(bytes[bound] == 0xAA)
            return result == 0 ? Array(bytes[..<length]) : nil
        }

        func decode(_ bytes: [UInt8]) -> (shape: [Int64], values: [Float])? {
            var (shape, count) = ([Int64](repeating: 0, count: RELAXED_MAX_DIMENSIONS), Int32(0))
            guard relaxed_encoded_shape(bytes, bytes.count, &shape, &count) == 0 else { return nil }
            shape = Array(shape[..<Int(count)])
            var values = [Float](repeating: .nan, count: Int(shape.reduce(1, *)))
            return relaxed_decode(handle, bytes, bytes.count, &values, Int64(values.count)) == 0 ? (shape, values) : nil
        }
    }

    private static func values(_ count: Int) -> [Float] { (0..<count).map { Float($0 * 37 % 101) / 4 - 12 } }

    @Test(arguments: [[], [0, 4], [1], [3, 1, 5], [40, 50]] as [[Int64]])
    func `any handle decodes an array with its shape`(shape: [Int64]) throws {
        let values = Self.values(Int(shape.reduce(1, *)))
        for name in ["identity", "fp16", "nonzeros"] {
            let bytes = try #require(try Codec(name).encode(values, shape), "\(lastError)")
            let found = try #require(try Codec("sign").decode(bytes), "\(lastError)")
            #expect(found.shape == shape && found.values == values)
        }
    }

    @Test func `empty arrays need no pointers`() throws {
        let codec = try Codec("top-k", hasFeedback: true)
        var bytes = [UInt8](repeating: 0, count: 500)
        var length = 0
        var count = Int32(9)
        #expect(relaxed_encode(codec.handle, nil, [0], 1, 0, 0, 1, &bytes, 500, &length) == 0)
        #expect(relaxed_decode(codec.handle, bytes, length, nil, 0) == 0)
        #expect(relaxed_codec_residual(codec.handle, nil, 0) == 0)
        #expect(relaxed_encoded_shape(nil, 0, nil, &count) == RELAXED_INVALID.code)
    }

    @Test func `the step determines the random numbers`() throws {
        let codec = try Codec("eden:bits=2")
        let all = [1, 1, 2].map { codec.encode(Self.values(300), [300], step: $0) }
        #expect(all[0] != nil && all[0] == all[1] && all[0] != all[2])
    }

    @Test func `with error feedback, the messages and the residual add up to the arrays`() throws {
        let (codec, values) = (try Codec("top-k", hasFeedback: true), Self.values(200))
        var sum = [Float](repeating: 0, count: 200)
        for _ in 0..<3 {
            let sent = try #require(codec.encode(values, [200]).flatMap(codec.decode))
            for i in sum.indices { sum[i] += sent.values[i] }
        }
        var residual = sum
        #expect(relaxed_codec_residual(codec.handle, &residual, 200) == 0 && residual.contains { $0 != 0 })
        #expect(zip(sum, residual).map(+) == values.map { 3 * $0 })
        #expect(codec.encode(values, [2, 100]) == nil && lastError.contains("that of the residual"))
        #expect(relaxed_codec_residual(codec.handle, &residual, 199) == RELAXED_INVALID.code)
        #expect(relaxed_codec_reset(codec.handle) == 0)
        #expect(try codec.encode(values, [2, 100]) == Codec("top-k").encode(values, [2, 100]))
    }

    @Test func `every damaged or missing byte is noticed`() throws {
        let codec = try Codec("quantize:bits=8")
        let bytes = try #require(codec.encode(Self.values(600), [20, 30]))
        for place in bytes.indices {
            var damaged = bytes
            damaged[place] ^= 1 << (place % 8)
            #expect(codec.decode(damaged) == nil && codec.decode(Array(bytes[..<place])) == nil, "byte \(place)")
        }
        #expect(codec.decode(bytes) != nil)
    }

    @Test func `unusable arguments are refused`() throws {
        let (codec, invalid) = (try Codec("sign"), RELAXED_INVALID.code)
        var handle = relaxed_codec(1)
        var size = 0
        var values = Self.values(100)
        #expect(relaxed_codec_open("sing", 0, &handle) == invalid && handle == 0 && lastError.contains("sign"))
        #expect(relaxed_codec_open(nil, 0, &handle) == invalid && relaxed_codec_close(0) == RELAXED_BAD_HANDLE.code)
        for shape in [[-1], [.max, .max], [0, .max], [1 << 33], Array(repeating: 1, count: 65)] as [[Int64]] {
            #expect(relaxed_encoded_bound(codec.handle, shape, Int32(shape.count), &size) == invalid)
        }
        #expect(codec.encode([1, .nan], [2]) == nil && codec.encode([1, 2], [2], missing: 1) == nil)
        var bytes = try #require(codec.encode(values, [100]))
        #expect(relaxed_decode(codec.handle, bytes, bytes.count, &values, 99) == invalid)
        #expect(relaxed_encode(codec.handle, values, [100], 1, 0, 0, 0, &bytes, bytes.count, &size) == invalid)
        #expect(relaxed_codec_residual(codec.handle, &values, 100) == invalid)
        values.withUnsafeMutableBufferPointer {
            #expect(
                relaxed_encode(codec.handle, $0.baseAddress, [9], 1, 0, 0, 1, $0.baseAddress! + 8, 360, &size)
                    == invalid)
        }
        #expect(lastError.contains("overlap"))
    }
}
