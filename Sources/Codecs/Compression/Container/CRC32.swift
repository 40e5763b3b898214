// Computes the checksum of containers with zlib.

internal import CChecksum
internal import CZlib

/// The CRC-32 of gzip and PNG, which every language has a library for.
package struct CRC32 {
    package private(set) var value: UInt32 = 0

    package init() {}

    package mutating func add(_ bytes: RawSpan) {
        // zlib's CRC alone would take longer than most codecs. So a prefix of a long input is first folded into 256
        // bytes that give the same checksum. The prefix is empty if the input is short or the processor cannot fold.
        var folded = InlineArray<256, UInt8>(repeating: 0)
        let checksumSoFar = value
        let prefixLength = unsafe withUnsafeMutableBytes(of: &folded) { folded in
            unsafe bytes.withUnsafeBytes {
                unsafe relaxed_fold_crc32(checksumSoFar, $0.baseAddress, $0.count, folded.baseAddress)
            }
        }
        if prefixLength > 0 {
            // The folded bytes include the checksum so far. zlib inverts the initial value, so `.max` stands for zero.
            value = .max
            unsafe addWithZlib(folded.span.bytes)
        }
        addWithZlib(bytes.extracting(droppingFirst: prefixLength))
    }

    private mutating func addWithZlib(_ bytes: RawSpan) {
        // zlib resets the checksum if it gets a null pointer.
        guard !bytes.isEmpty else { return }
        value = unsafe bytes.withUnsafeBytes {
            unsafe UInt32(crc32_z(uLong(value), $0.baseAddress!.assumingMemoryBound(to: UInt8.self), $0.count))
        }
    }
}
