import Compression
import Kernels
import Platform
import Testing

/// The container of encoded tensors, in memory.
@Suite struct TensorContainerTests {
    private func normal(_ count: Int) -> [Float] {
        var stream = RandomStream(seed: 3, for: .madeUpData)
        return (0..<count).map { _ in Float(stream.nextNormal()) }
    }

    private func encode(_ values: [Float], _ shape: [Int], _ codec: String) throws -> [UInt8] {
        try TensorContainer.encode(
            values.span, shape: shape, codec: CodecConfiguration(parsing: codec), draw: CodecDraw(seed: 5))
    }

    private func decode(_ bytes: [UInt8]) throws(InputError) -> (shape: [Int], values: [Float]) {
        try TensorContainer.decode(bytes.span.bytes, name: "file")
    }

    private func refusal(_ bytes: [UInt8]) -> String {
        do { _ = try decode(bytes) } catch { return error.description }
        return "none"
    }

    /// Replaces the last four bytes by the correct checksum of the others.
    private func sealed(_ bytes: [UInt8]) -> [UInt8] {
        var checksum = CRC32()
        checksum.add(bytes.span.bytes.extracting(droppingLast: 4))
        return bytes.dropLast(4) + (0..<4).map { UInt8(truncatingIfNeeded: checksum.value >> (8 * $0)) }
    }

    /// Every built-in codec, with each choice of settings that changes its messages.
    private static let codecs = CodecKind.builtIn.map(\.facts).flatMap { facts in
        facts.examples + facts.forms.filter { !$0.settings.isEmpty }.map { "\(facts.name):\($0.settings)" }
    }

    @Test func `a container has the documented bytes`() throws {
        func u64(_ value: UInt8) -> [UInt8] { [value] + [UInt8](repeating: 0, count: 7) }
        func text(_ text: String) -> [UInt8] { u64(UInt8(text.utf8.count)) + text.utf8 }
        let parts: [[UInt8]] = [
            Array("RLXCODEC".utf8), u64(1), u64(1), text("tensor"), text("F32"), text("identity"), u64(2), u64(1),
            u64(1),
            u64(12), [1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0x80, 0x3F],
            // This checksum was computed with Python's zlib.crc32.
            [0xF4, 0x73, 0xE0, 0x04],
        ]
        #expect(try encode([1], [1, 1], "identity") == parts.flatMap(\.self))
    }

    @Test(arguments: codecs) func `a container decodes to the shape and to the values of its codec`(name: String) throws
    {
        for shape in [[], [1], [37], [3, 5, 7], [1, 40, 1], [4, 0]] {
            let values = normal(shape.reduce(1, *))
            var expected = values
            if !values.isEmpty {
                let codec = try CodecConfiguration(parsing: name).makeCodec(shape: shape)
                let message = GuardedBytes(byteCount: codec.maximumEncodedBytes)
                var space = MutableRawSpan(_unsafeStart: message.start, byteCount: message.byteCount)
                let length = try codec.encode(values.span, draw: CodecDraw(seed: 5), into: &space)
                var target = expected.mutableSpan
                try codec.decode(space.bytes.extracting(first: length), into: &target)
                withExtendedLifetime(message) {}
            }
            let found = try decode(encode(values, shape, name))
            #expect(found.shape == shape && found.values == expected, "\(shape)")
        }
    }

    @Test(arguments: [
        ([12, 50], "", 12), ([1, 12, 5, 10], "", 12), ([600, 1], "", 25), ([12, 50], ",rows=6", 6),
    ])
    func `low-rank takes its rows from the shape, unless they are set`(shape: [Int], settings: String, rows: Int) throws
    {
        let codec = try CodecConfiguration(parsing: "low-rank:rank=8" + settings).makeCodec(shape: shape)
        #expect(codec.name == "low-rank:rank=\(min(8, rows)),rows=\(rows),start=warm")
    }

    @Test func `a container that is cut off, extended or changed anywhere is refused`() throws {
        let bytes = try encode(normal(6), [2, 3], "quantize:bits=4")
        for length in 1..<bytes.count {
            #expect(refusal(Array(bytes.prefix(length))).contains("the end after \(length) bytes"))
        }
        #expect(refusal(bytes + [0]).contains("1 bytes after the end"))
        for index in bytes.indices {
            var changed = bytes
            changed[index] ^= 1 << (index % 8)
            let expected = index < 8 ? "another kind" : index < 16 ? "format version" : "cut off nor damaged"
            #expect(refusal(changed).contains(expected), "byte \(index)")
        }
    }

    @Test func `mistakes of another writer are refused although the checksum fits`() throws {
        let bytes = try encode(normal(6), [2, 3], "identity")
        func refusal(at index: Int, _ new: some Collection<UInt8>) -> String {
            var changed = bytes
            changed.replaceSubrange(index..<index + new.count, with: new)
            return self.refusal(sealed(changed))
        }
        // The name is at byte 32, the codec at 57, the first extent at 73, and the message at 97.
        #expect(refusal(at: 32, [0xFF]).contains("not UTF-8"))
        #expect(refusal(at: 57, "identify".utf8).contains("file, tensor \"tensor\": found \"identify\""))
        #expect(refusal(at: 57, "nonzeros".utf8).contains("found codec identity, expected nonzeros"))
        #expect(refusal(at: 73, [3]).contains("does not match the shape [3, 3]"))
        #expect(refusal(at: 80, [0x7F]).contains("a smaller tensor"))

        var writer = try ContainerWriter(tensorCount: 2, to: [UInt8]())
        for _ in 0..<2 { try writer.append(unencoded: RawSpan(), name: "a", type: "I8", shape: [0]) }
        #expect(self.refusal(try writer.finish()).contains("two tensors \"a\""))
    }

    @Test(arguments: codecs) func `random changes under a fitting checksum give an error or finite values`(name: String)
        throws
    {
        let bytes = try encode(normal(24), [4, 6], name)
        var stream = RandomStream(seed: 7, for: .madeUpData)
        var accepted = 0
        for _ in 0..<150 {
            var changed = bytes
            for _ in 0...stream.next(upperBound: 2) {
                let index = Int(stream.next(upperBound: UInt64(changed.count)))
                switch stream.next(upperBound: 8) {
                case 0: changed.remove(at: index)
                case 1: changed.insert(UInt8(ascii: "9"), at: index)
                case 2: changed[index] = 0xFF
                default: changed[index] ^= 1 << UInt8(stream.next(upperBound: 8))
                }
            }
            guard let (shape, values) = try? decode(sealed(changed)) else { continue }
            #expect(values.count == shape.reduce(1, *) && values.allSatisfy(\.isFinite))
            accepted += 1
        }
        #expect((1..<150).contains(accepted))
    }
}
