// Puts a JSON record into an HTML page, and finds it there again.

/// A record as an element of a page. Browsers neither show nor run it.
package enum EmbeddedRecord {
    private static let opening = #"<script type="application/json" id="relaxed-record">"#
    private static let closing = "</script>"

    /// The element that holds `json`, without its indentation.
    ///
    /// In JSON, `<` occurs only within strings, where an escape can stand for it. So no string can end the element.
    package static func element(_ json: [UInt8]) -> String {
        var text = Array(opening.utf8)
        var isIndentation = false
        for byte in json {
            isIndentation = byte == UInt8(ascii: "\n") || (isIndentation && byte == UInt8(ascii: " "))
            if byte == UInt8(ascii: "<") {
                text += #"\u003c"#.utf8
            } else if !isIndentation {
                text.append(byte)
            }
        }
        return String(decoding: text, as: UTF8.self) + closing + "\n"
    }

    /// Whether `file` begins with a tag, perhaps after a byte order mark. A record begins with a brace.
    package static func isPage(_ file: [UInt8]) -> Bool {
        // Find the first visible ASCII character. The bytes of a byte order mark are not ASCII.
        file.first { $0 > UInt8(ascii: " ") && $0 < 0x80 } == UInt8(ascii: "<")
    }

    /// The record in a page; nil if it has none, or was cut off within it.
    package static func record(in page: [UInt8]) -> [UInt8]? {
        guard let start = page.firstRange(of: opening.utf8)?.upperBound,
            let end = page[start...].firstIndex(of: UInt8(ascii: "<"))
        else { return nil }
        return Array(page[start..<end])
    }
}
