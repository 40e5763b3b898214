// Splits the lines of logs into fields. It works on bytes, because a log can have a hundred million lines.

internal import Platform

/// A line of a log, without its line break.
struct LogLine {
    typealias Field = ArraySlice<UInt8>
    static let blank = UInt8(ascii: " ")
    /// An upper limit on the fields of a line. It bounds the memory for a file without line breaks.
    private static let mostFields = 1 << 17

    let bytes: ArraySlice<UInt8>
    /// The line number, counted from 1.
    let number: Int

    static func all(in text: ArraySlice<UInt8>) -> some Sequence<LogLine> {
        sequence(state: (rest: text, count: 0)) { state -> LogLine? in
            if state.rest.isEmpty { return nil }
            let line = state.rest.prefix { $0 != 10 && $0 != 13 }
            let rest = state.rest[line.endIndex...]
            state = (rest.dropFirst(rest.starts(with: "\r\n".utf8) ? 2 : 1), state.count + 1)
            return LogLine(bytes: line, number: state.count)
        }
    }

    /// Whether the line begins with `#`, but not with a spreadsheet's missing value such as `#N/A`.
    var isComment: Bool {
        bytes.first == UInt8(ascii: "#") && !Self.isMissing(bytes.prefix(16).prefix { !"\t;, ".utf8.contains($0) })
    }

    /// The separator that this line seems to have.
    var separator: UInt8 { "\t;,".utf8.first { bytes.contains($0) } ?? Self.blank }

    /// The fields without surrounding blanks and quotes, and without the `#` of a comment.
    func fields(separator: UInt8) -> [Field] {
        bytes.dropFirst(isComment ? 1 : 0)
            .split(separator: separator, maxSplits: Self.mostFields, omittingEmptySubsequences: separator == Self.blank)
            .map(Self.trimmed)
    }

    private static func trimmed(_ field: Field) -> Field {
        func isFrame(_ byte: UInt8) -> Bool { byte == blank || byte == UInt8(ascii: "\"") }
        var field = field.drop(while: isFrame)
        while let last = field.last, isFrame(last) { field = field.dropLast() }
        return field
    }

    /// Reads `12`, and also `12.0` and `1.2e+01`, as NumPy writes it. `12.000` is refused: it could mean 12000.
    static func number(_ field: Field) -> Int? {
        if field.contains(0) || field.suffix(4).elementsEqual(".000".utf8) { return nil }
        return Int(whole: text(field)).flatMap { $0 >= 0 ? $0 : nil }
    }

    /// Whether a field is empty, or says that its number is missing. An infinite delay is not a missing one.
    static func isMissing(_ field: Field) -> Bool {
        guard let first = field.first else { return true }
        return (first == UInt8(ascii: "#") || first | 0x20 == UInt8(ascii: "n"))
            && TextLines.isMissingNumber(text(field))
    }

    /// The field as a string. A very long field is cut off, but no name or number is that long.
    static func text(_ field: Field) -> String { String(decoding: field.prefix(1 << 10), as: UTF8.self) }
    /// The name of a column in lower case, with only its letters.
    static func word(_ field: Field) -> String { text(field).lowercased().filter(\.isLetter) }
    static func shown(_ field: Field) -> String { TextLines.shown(text(field)) }
}
