// Reads logs and small tables line by line. It works on bytes, because a log can have a hundred million lines.

/// A line of a log or of a small table, without its line break.
package struct TableLine {
    package static let blank = UInt8(ascii: " ")
    package static let comma = UInt8(ascii: ",")
    private static let quote = UInt8(ascii: "\"")
    private static let hash = UInt8(ascii: "#")
    private static let lineFeed = UInt8(ascii: "\n")
    private static let carriageReturn = UInt8(ascii: "\r")
    /// An upper limit on the fields of a line. It bounds the memory for a file without line breaks.
    private static let mostFields = 1 << 17

    package let bytes: ArraySlice<UInt8>
    /// The line number, counted from 1.
    package let number: Int

    package init(bytes: ArraySlice<UInt8>, number: Int = 1) {
        self.bytes = bytes
        self.number = number
    }

    /// The lines of a text. A line ends with a line feed, a carriage return, or both.
    package static func all(in text: ArraySlice<UInt8>) -> some Sequence<TableLine> {
        sequence(state: (rest: text, count: 0)) { state -> TableLine? in
            if state.rest.isEmpty { return nil }
            let line = state.rest.prefix { $0 != Self.lineFeed && $0 != Self.carriageReturn }
            let rest = state.rest[line.endIndex...]
            state = (rest.dropFirst(rest.starts(with: "\r\n".utf8) ? 2 : 1), state.count + 1)
            return TableLine(bytes: line, number: state.count)
        }
    }

    /// The line in quotes, for errors.
    package var shown: String { TextLines.shown(String(decoding: bytes.prefix(1 << 10), as: UTF8.self)) }

    /// Whether the whole line is a comment.
    package var isComment: Bool { !bytes.isEmpty && beginsComment(bytes.startIndex) }

    /// The line up to the `#` of a comment.
    package var withoutComment: TableLine {
        guard let mark = firstOutsideQuotes(Self.hash), beginsComment(mark) else { return self }
        return TableLine(bytes: bytes[..<mark], number: number)
    }

    /// The separator that this line seems to have: a tab, a semicolon, a comma or a blank.
    package var separator: UInt8 { "\t;,".utf8.first { firstOutsideQuotes($0) != nil } ?? Self.blank }

    /// The fields without surrounding blanks and quotes, and without the `#` of a comment. A run of blanks is one
    /// separator. A field with stray quotes, such as `3.5" disk`, is returned as it is written.
    package func fields(separator: UInt8) -> [String] {
        var text = Array(bytes.dropFirst(isComment ? 1 : 0))
        // The cursor needs a readable byte at its `end`.
        text.append(Self.lineFeed)
        return unsafe text.withUnsafeBufferPointer { text in
            let base = text.baseAddress!
            var cursor = unsafe CSVCursor(base: base, end: base + text.count - 1, separator: separator, p: base)
            var fields: [String] = []
            repeat {
                let start = unsafe cursor.p
                var field = unsafe try? cursor.field()
                if unsafe field == nil {
                    // The field is malformed, so take it as it is written.
                    unsafe cursor.p = unsafe start
                    while unsafe !CSVCursor.endsField(&cursor.p, cursor.end, separator) { unsafe cursor.p += 1 }
                    unsafe field = unsafe CSVField(text: UnsafeBufferPointer(start: start, count: cursor.p - start))
                }
                if unsafe separator != Self.blank || cursor.p > start {
                    unsafe fields.append(Self.trimmed(field!.string))
                }
            } while unsafe !cursor.endRecord() && fields.count < Self.mostFields
            return fields
        }
    }

    /// Removes white space at both ends: blanks that were inside quotes, and no-break spaces from a web page.
    private static func trimmed(_ field: String) -> String {
        let lastByteOfNoBreakSpace: UInt8 = 0xA0
        guard field.utf8.contains(where: { $0 == blank || $0 == lastByteOfNoBreakSpace }) else { return field }
        return String(field.drop(while: \.isWhitespace).reversed().drop(while: \.isWhitespace).reversed())
    }

    /// A `#` begins a comment, except in a spreadsheet's error value such as `#N/A`.
    private func beginsComment(_ index: Int) -> Bool {
        guard bytes[index] == Self.hash else { return false }
        // 16 bytes are more than the longest error value.
        let word = bytes[index...].prefix(16).prefix { !"\t;, ".utf8.contains($0) }
        return !TextLines.isMissingNumber(String(decoding: word, as: UTF8.self))
    }

    private func firstOutsideQuotes(_ wanted: UInt8) -> Int? {
        var isQuoted = false
        return bytes.firstIndex { byte in
            if byte == Self.quote { isQuoted.toggle() }
            return byte == wanted && !isQuoted
        }
    }
}
