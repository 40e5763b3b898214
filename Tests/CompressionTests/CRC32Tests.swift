import Compression
import Testing

@Suite struct CRC32Tests {
    @Test(arguments: [0, 9, 511, 512, 513, 1_024, 3_000])
    func `the checksum is that of the definition, wherever the bytes are split`(count: Int) {
        let bytes = (0..<count).map { UInt8(truncatingIfNeeded: $0 * $0 / 7 + 3) }
        var expected = UInt32.max
        for byte in bytes {
            expected ^= UInt32(byte)
            for _ in 0..<8 { expected = expected >> 1 ^ (expected & 1) * 0xEDB8_8320 }
        }
        for split in [0, count / 3] {
            var checksum = CRC32()
            checksum.add(bytes.span.bytes.extracting(first: split))
            checksum.add(bytes.span.bytes.extracting(droppingFirst: split))
            #expect(checksum.value == ~expected)
        }
    }
}
