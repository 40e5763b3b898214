// Detects the format of a file with delays.

/// The format of a file with delays.
enum DelayFile {
    /// JSON: a record, or a file of `--staleness-out`.
    case json
    /// The CSV of `--staleness-out`.
    case histograms
    /// Anything else, which should be a log of updates or a table of delays.
    case table

    init(_ bytes: ArraySlice<UInt8>) {
        let head = bytes.prefix(1 << 16).drop { " \t\r\n".utf8.contains($0) }
        let isArrayOfObjects = head.starts(with: "[".utf8) && head.contains(UInt8(ascii: "{"))
        if head.starts(with: "{".utf8) || isArrayOfObjects {
            self = .json
        } else if head.starts(with: StoredDelays.columns.utf8) {
            self = .histograms
        } else {
            self = .table
        }
    }
}
