// Computes the checksum of containers with zlib.

internal import CChecksum
internal import CZlib

/// The CRC-32 of gzip and PNG, which every language has a library for.
package struct CRC32 {
    package private(set) var value: UInt32 = 0

    package init() {}

    package mutating func add(_ bytes: RawSpan) {
        // zlib's CRC alone would take longer than most codecs. So a long input is first folded into 256 bytes that give
        // the same checksum.
        var folded = InlineArray<256, UInt8>(repeating: 0)
        let start = value
        let foldedCount = unsafe withUnsafeMutableBytes(of: &folded) { folded in
            unsafe bytes.withUnsafeBytes {
                unsafe relaxed_fold_crc32(start, $0.baseAddress, $0.count, folded.baseAddress)
            }
        }
        if foldedCount > 0 {
            // The folded bytes include the checksum so far. zlib inverts this value, so it starts from zero.
            value = .max
            unsafe addByTable(folded.span.bytes)
        }
        addByTable(bytes.extracting(droppingFirst: foldedCount))
    }

    private mutating func addByTable(_ bytes: RawSpan) {
        // zlib resets the checksum if it gets a null pointer.
        guard !bytes.isEmpty else { return }
        value = unsafe bytes.withUnsafeBytes {
            unsafe UInt32(crc32_z(uLong(value), $0.baseAddress!.assumingMemoryBound(to: UInt8.self), $0.count))
        }
    }
}
