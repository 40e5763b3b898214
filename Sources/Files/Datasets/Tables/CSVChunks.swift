// Cuts CSV text into chunks of whole records. The reading thread calls it, and the workers count quotes and lines.

internal import Glibc
internal import Platform

/// Consecutive records of the text, and the rows that they fill. A record is one line, or several if a quoted field
/// contains newlines.
struct CSVChunk {
    /// The positions of the chunk's bytes in the text.
    var text = 0..<0
    /// The number of quote characters in the chunk before its boundaries are aligned to records.
    var quotes = 0
    /// The number of lines that end in the chunk, which is an upper bound on its rows. The bound is exact if no line is
    /// blank and no field contains a newline.
    var lines = 0
    var rows = 0..<0
    /// For each column: whether it has strings, and its distinct strings.
    var textColumns: [Bool] = []
    var tables: [CategoryTable] = []
    /// For each text column that may still be numeric, how many of its strings are numbers.
    var tallies: [FieldTally] = []
    /// For integer labels that a Double cannot hold exactly, their differences from the nearest Double.
    var remainders: [LabelRemainder] = []
    /// The bytes of each record whose label or rating is missing.
    var unlabelled: [Range<Int>] = []

    /// Moves the rows so that they begin at `first`.
    mutating func move(to first: Int) {
        for k in remainders.indices { remainders[k].row += first - rows.lowerBound }
        rows = first..<first + rows.count
    }

    /// Merges neighbouring chunks until at most `count` are left. There must be no gaps between their rows. Only
    /// `text`, `rows` and `remainders` are kept.
    static func joined(_ chunks: [CSVChunk], count: Int) -> [CSVChunk] {
        let count = min(count, chunks.count)
        return (0..<count).map { k in
            let group = chunks[chunks.count * k / count..<chunks.count * (k + 1) / count]
            let first = group.first!
            let last = group.last!
            return CSVChunk(
                text: first.text.lowerBound..<last.text.upperBound, rows: first.rows.lowerBound..<last.rows.upperBound,
                remainders: group.flatMap(\.remainders))
        }
    }

    /// Cuts the text from `start` on into chunks of about `chunkBytes`.
    ///
    /// Quoted fields may contain newlines, so a newline ends a record only if the number of quotes before it is even. A
    /// doubled quote counts as two.
    static func cut(
        _ text: UnsafeBufferPointer<UInt8>, from start: Int, chunkBytes: Int, team: WorkerTeam
    ) -> [CSVChunk] {
        let count = (text.count - start + chunkBytes - 1) / chunkBytes
        var chunks = (0..<count).map { k in
            let begin = start + k * chunkBytes
            return CSVChunk(text: begin..<min(begin + chunkBytes, text.count))
        }
        // The text is only read, and does not change before the team has finished.
        nonisolated(unsafe) let text = unsafe text
        team.share(&chunks) { _, chunk in
            chunk.quotes = unsafe occurrences(of: UInt8(ascii: "\""), in: text, chunk.text)
        }
        // Move the end of each chunk forward to the end of a record.
        var isQuoted = false
        var begin = start
        for k in chunks.indices {
            if !chunks[k].quotes.isMultiple(of: 2) { isQuoted.toggle() }
            // If the previous chunk's last record covers this whole chunk, this chunk becomes empty.
            let unalignedEnd = chunks[k].text.upperBound
            let end = begin >= unalignedEnd ? begin : unsafe endOfRecord(text, from: unalignedEnd, isQuoted: isQuoted)
            chunks[k].text = begin..<end
            begin = end
        }
        team.share(&chunks) { _, chunk in
            if chunk.text.isEmpty { return }
            chunk.lines = unsafe occurrences(of: UInt8(ascii: "\n"), in: text, chunk.text)
            if unsafe text[chunk.text.upperBound - 1] != UInt8(ascii: "\n") { chunk.lines += 1 }
        }
        return chunks
    }

    /// The position after the first newline outside quotes at or after `position`; the end of the text if there is
    /// none.
    private static func endOfRecord(
        _ text: UnsafeBufferPointer<UInt8>, from position: Int, isQuoted: Bool
    ) -> Int {
        var isQuoted = isQuoted
        for k in position..<text.count {
            let byte = unsafe text[k]
            if byte == UInt8(ascii: "\"") { isQuoted.toggle() }
            if byte == UInt8(ascii: "\n") && !isQuoted { return k + 1 }
        }
        return text.count
    }

    private static func occurrences(
        of byte: UInt8, in text: UnsafeBufferPointer<UInt8>, _ range: Range<Int>
    ) -> Int {
        guard let base = text.baseAddress else { return 0 }
        let end = unsafe base + range.upperBound
        var count = 0
        var p = unsafe base + range.lowerBound
        while let found = unsafe memchr(p, Int32(byte), end - p) {
            count += 1
            unsafe p = UnsafePointer(found.assumingMemoryBound(to: UInt8.self)) + 1
        }
        return count
    }
}
