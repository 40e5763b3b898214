// Recognises files in formats that are not supported, and skips empty zstd frames. The thread that opens a file uses
// this code.

internal import Platform

extension FileCompression {
    /// The unsupported format of a file with these first bytes; nil if the file may be data.
    static func unknown(head: [UInt8]) -> String? {
        let marks: [(String, [UInt8])] = [
            ("lz4", [0x04, 0x22, 0x4D, 0x18]), ("lzip", Array("LZIP\u{1}".utf8)), ("compress (.Z)", [0x1F, 0x9D]),
            ("7z", [0x37, 0x7A, 0xBC, 0xAF]), ("RAR", Array("Rar!\u{1A}".utf8)), ("Parquet", Array("PAR1\u{15}".utf8)),
            ("Arrow", Array("ARROW1\0".utf8)), ("HDF5", [0x89, 0x48, 0x44, 0x46]), ("PDF", Array("%PDF-".utf8)),
            ("Excel workbook (.xls)", [0xD0, 0xCF, 0x11, 0xE0]),
        ]
        return marks.first { head.starts(with: $0.1) }?.0
    }

    /// Skips frames without data, which pzstd writes before the compressed data; returns whether there were any.
    static func skipFrames(of blocks: ByteBlocks) throws(InputError) -> Bool {
        var isAny = false
        while true {
            // A skippable frame begins with a magic number from 0x184D2A50 to 0x184D2A5F and its length, both
            // little-endian.
            let head = try blocks.head(8)
            guard head.count >= 4, head[0] & 0xF0 == 0x50, Array(head[1...3]) == [0x2A, 0x4D, 0x18] else {
                return isAny
            }
            isAny = true
            let length = head.dropFirst(4).reversed().reduce(0) { $0 << 8 | Int($1) }
            guard head.count == 8, try blocks.discard(8 + length) else {
                throw blocks.broken("the zstd data are cut off")
            }
        }
    }
}
