// Makes copies of a text with records left out or added. The reading thread uses this code.

internal import Platform

/// A changed copy of a text. Positions and line numbers are those of the original, so errors name the right line.
@safe final class EditedText {
    private let buffer: PageBuffer<UInt8>
    private let count: Int

    /// The number of zero bytes after the end of the text, for parsers that read ahead.
    private static let readAhead = 64

    /// The edited text, which is valid as long as `self` exists.
    var text: UnsafeBufferPointer<UInt8> { unsafe UnsafeBufferPointer(start: buffer.pointer, count: count) }

    /// Copies the text and appends `more`. The bytes in `records` are replaced with spaces, so that parsers skip these
    /// lines. Newlines are kept.
    init(
        _ text: UnsafeBufferPointer<UInt8>, blanking records: [Range<Int>] = [], appending more: [UInt8] = []
    ) throws(InputError) {
        let buffer = try PageBuffer<UInt8>(count: text.count + more.count + Self.readAhead)
        let target = unsafe buffer.pointer
        Blocks.forEach(of: text.count, length: 1 << 20) { block in
            unsafe (target + block.lowerBound).update(from: text.baseAddress! + block.lowerBound, count: block.count)
        }
        for k in more.indices { unsafe target[text.count + k] = more[k] }
        for k in records.joined() where unsafe target[k] != UInt8(ascii: "\n") { unsafe target[k] = UInt8(ascii: " ") }
        self.buffer = buffer
        count = text.count + more.count
    }

    /// Describes records that lack something, such as `2 rows have no label (first in line 7)`.
    static func describe(_ records: [Range<Int>], lacking what: String, in text: UnsafeBufferPointer<UInt8>) -> String {
        let line = 1 + Blocks.matches(of: records.first?.lowerBound ?? 0) { unsafe text[$0] == UInt8(ascii: "\n") }
        return records.count == 1
            ? "1 row has no \(what) (line \(line))" : "\(records.count) rows have no \(what) (first in line \(line))"
    }
}
