// Skips empty zstd frames. The thread that opens a file uses this code.

internal import Platform

extension FileCompression {
    /// Skips frames without data, which pzstd writes before the compressed data; returns whether there were any.
    static func skipFrames(of blocks: ByteBlocks) throws(InputError) -> Bool {
        var hasSkipped = false
        while true {
            // A skippable frame begins with a magic number from 0x184D2A50 to 0x184D2A5F and its length, both
            // little-endian.
            let head = try blocks.head(8)
            guard head.count >= 4, head[0] & 0xF0 == 0x50, Array(head[1...3]) == [0x2A, 0x4D, 0x18] else {
                return hasSkipped
            }
            hasSkipped = true
            let length = head.dropFirst(4).reversed().reduce(0) { $0 << 8 | Int($1) }
            guard head.count == 8, try blocks.discard(8 + length) else {
                throw blocks.broken("the zstd data are cut off")
            }
        }
    }
}
