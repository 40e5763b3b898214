// Parses the weights of a model in LIBLINEAR's text format, on all cores. The reading thread uses this code.

internal import Datasets
internal import Platform

/// A fast parser for the lines of a model file that contain only ordinary numbers.
enum WeightLines {
    private static let chunkBytes = 256 << 10

    /// Reads lines of `columns` finite numbers from `start` on. Returns the numbers, and the offset of the first unread
    /// line.
    ///
    /// Reading stops at the first line of another kind, or before the total would exceed `most` numbers. `bytes` must
    /// end with a zero byte.
    static func read(_ bytes: [UInt8], from start: Int, columns: Int, most: Int) -> (weights: [Float], end: Int) {
        unsafe bytes.withUnsafeBufferPointer { bytes in
            let text = unsafe UnsafeBufferPointer(rebasing: bytes[start..<bytes.count - 1])
            // A chunk is the lines that begin in one block of `chunkBytes`. The first pass counts them, which gives the
            // number of each chunk's first line, and then the total. The second pass parses them.
            let firstLines = Blocks.starts(of: text.count, length: chunkBytes) { block in
                let lineBytes = unsafe wholeLines(in: text, beginningIn: block)
                return unsafe newlines(in: UnsafeBufferPointer(rebasing: text[lineBytes]))
            }
            let lineLimit = min(firstLines[firstLines.count - 1], most / columns)
            var end = 0
            let weights = unsafe [Float](uninitialised: most) { buffer, initialised in
                guard let target = buffer.baseAddress else { return }
                unsafe Page.adviseHuge(within: UnsafeMutableRawBufferPointer(buffer))
                let chunks = Blocks.map(of: text.count, length: chunkBytes) { block in
                    let lineBytes = unsafe wholeLines(in: text, beginningIn: block)
                    let chunk = block.lowerBound / chunkBytes
                    let wanted = min(lineLimit, firstLines[chunk])..<min(lineLimit, firstLines[chunk + 1])
                    var p = unsafe text.baseAddress! + lineBytes.lowerBound
                    let count = unsafe parse(
                        &p, lines: wanted.count, columns, into: target + wanted.lowerBound * columns)
                    return (lines: count, range: lineBytes, end: unsafe p - text.baseAddress!)
                }
                // Keep the weights up to the first chunk that stopped before its end.
                for chunk in chunks where !chunk.range.isEmpty {
                    initialised += chunk.lines * columns
                    end = chunk.end
                    if end < chunk.range.upperBound { break }
                }
            }
            return (weights, start + end)
        }
    }

    private static func newlines(in text: UnsafeBufferPointer<UInt8>) -> Int {
        let bytes = UnsafeRawBufferPointer(text)
        let lowBits: UInt64 = 0x7F7F_7F7F_7F7F_7F7F
        var count = unsafe text[(text.count / 8 * 8)...].count { $0 == UInt8(ascii: "\n") }
        for k in 0..<text.count / 8 {
            // Counts the newlines in eight bytes at once. The XOR makes them zero. Adding 0x7F to the low 7 bits of a
            // byte sets its high bit unless they are zero. So the ORs leave just one bit clear for each newline.
            let word = unsafe bytes.loadUnaligned(fromByteOffset: 8 &* k, as: UInt64.self) ^ 0x0A0A_0A0A_0A0A_0A0A
            count &+= (~(((word & lowBits) &+ lowBits) | word | lowBits)).nonzeroBitCount
        }
        return count
    }

    /// Parses up to `lines` lines, and moves `next` past them. Returns their number.
    private static func parse(
        _ next: inout UnsafePointer<UInt8>, lines: Int, _ columns: Int, into target: UnsafeMutablePointer<Float>
    ) -> Int {
        let powers = unsafe Decimal.powers
        var p = unsafe next
        for line in 0..<lines {
            for column in 0..<columns {
                while unsafe ModelText.isBlank(p[0]) { unsafe p += 1 }
                let weight = unsafe Decimal.parse(&p, powers: powers)
                guard weight.isFinite, unsafe ModelText.isBlank(p[0]) || p[0] == UInt8(ascii: "\n") else { return line }
                unsafe target[line &* columns &+ column] = weight
            }
            while unsafe ModelText.isBlank(p[0]) { unsafe p += 1 }
            guard unsafe p[0] == UInt8(ascii: "\n") else { return line }
            unsafe p += 1
            unsafe next = p
        }
        return lines
    }
}
