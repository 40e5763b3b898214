// Computes the checksum of containers with zlib. These are plain values, which any thread may use.

internal import CZlib

/// The CRC-32 of gzip and PNG, which every language has a library for.
struct CRC32 {
    private(set) var value: UInt32 = 0

    mutating func add(_ bytes: RawSpan) {
        // zlib starts again if it gets a null pointer.
        guard !bytes.isEmpty else { return }
        value = unsafe bytes.withUnsafeBytes {
            unsafe UInt32(crc32_z(uLong(value), $0.baseAddress!.assumingMemoryBound(to: UInt8.self), $0.count))
        }
    }
}
