// Detects the format of a file with delays.

internal import Platform

/// The format of a file with delays.
enum DelayFile {
    /// JSON: a record, or a file of `--staleness-out`.
    case json
    /// The CSV of `--staleness-out`.
    case histograms
    /// Lines `worker,readVersion,writeVersion`, with a header.
    case log
    /// Three columns without a header: a log, or the delays of three workers.
    case threeColumns
    /// Anything else, which should be a column of delays, or one for each worker.
    case columns

    /// Detects the format from the first lines, up to the first line that contains a number.
    init(_ bytes: ArraySlice<UInt8>) {
        let head = bytes.prefix(1 << 16).drop { " \t\r\n".utf8.contains($0) }
        if head.starts(with: "{".utf8) || head.starts(with: "[".utf8) && head.contains(UInt8(ascii: "{")) {
            self = .json
        } else if head.starts(with: StoredDelays.columns.utf8) {
            self = .histograms
        } else {
            self = Self.table(head)
        }
    }

    private static func table(_ head: ArraySlice<UInt8>) -> DelayFile {
        var hasHeader = false
        for line in LogLine.all(in: head) {
            let fields = line.fields(separator: line.separator)
            if UpdateLogReader.places(in: fields) != nil { return .log }
            if line.isComment { continue }
            let numbers = fields.compactMap(LogLine.number)
            if !numbers.isEmpty {
                return fields.count == 3 && numbers.count == 3 && !hasHeader ? .threeColumns : .columns
            } else if !fields.allSatisfy(LogLine.isMissing) {
                // A log with misspelt names must be refused, not read as delays.
                let words = fields.map(LogLine.word)
                if words.count > 2, words.contains(where: { $0.hasPrefix("write") || $0.hasSuffix("version") }) {
                    return .log
                }
                hasHeader = true
            }
        }
        return .columns
    }
}
