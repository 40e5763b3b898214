// Finds, escapes and decodes the strings of a long JSON text. One thread calls it, and all cores work.

internal import FoundationEssentials
internal import Platform

/// Handles long strings and long lists of strings in JSON on all cores. Foundation would use only one thread.
enum JSONStrings {
    static var quote: UInt8 { UInt8(ascii: "\"") }
    private static var backslash: UInt8 { UInt8(ascii: "\\") }

    /// The offsets of the opening and the closing quote of each string.
    static func quotes(in json: [UInt8]) -> [Int] {
        Blocks.indices(of: json.count) { place in
            guard json[place] == quote else { return false }
            var first = place
            while first > 0 && json[first - 1] == backslash { first -= 1 }
            return (place - first).isMultiple(of: 2)
        }
    }

    /// The bytes between the quotes of each string.
    static func contents(in json: [UInt8]) -> [Range<Int>] {
        let quotes = quotes(in: json)
        return (0..<quotes.count / 2).map { quotes[2 * $0] + 1..<quotes[2 * $0 + 1] }
    }

    /// Returns the JSON with each of the ascending `ranges` replaced. Each replacement is given as a list of pieces.
    static func replacing(_ ranges: [Range<Int>], in json: [UInt8], with replacements: [[[UInt8]]]) -> [UInt8] {
        var parts: [[UInt8]] = []
        var copied = 0
        for (range, pieces) in zip(ranges, replacements) {
            parts.append(Array(json[copied..<range.lowerBound]))
            parts += pieces
            copied = range.upperBound
        }
        return Blocks.concatenated(parts + [Array(json[copied...])])
    }

    // MARK: Writing

    static func needsEscape(_ byte: UInt8) -> Bool { byte < 0x20 || byte == quote || byte == backslash }

    /// Appends a string, escaped as Foundation would escape it, without the quotes.
    static func append(_ text: UnsafeBufferPointer<UInt8>, to bytes: inout [UInt8]) {
        guard unsafe text.contains(where: needsEscape) else { return unsafe bytes.append(contentsOf: text) }
        for k in text.indices {
            let byte = unsafe text[k]
            if needsEscape(byte) { bytes += escape(byte).utf8 } else { bytes.append(byte) }
        }
    }

    /// Escapes a long string in parallel, and returns the result in pieces.
    static func escaped(_ string: String) -> [[UInt8]] {
        var string = string
        return string.withUTF8 { text in
            Blocks.map(of: text.count) { block in
                var bytes: [UInt8] = []
                unsafe append(UnsafeBufferPointer(rebasing: text[block]), to: &bytes)
                return bytes
            }
        }
    }

    private static func escape(_ byte: UInt8) -> String {
        switch byte {
        case quote: #"\""#
        case backslash: #"\\"#
        case 8: #"\b"#
        case 9: #"\t"#
        case 10: #"\n"#
        case 12: #"\f"#
        case 13: #"\r"#
        default: #"\u00"# + String(byte / 16) + String(byte % 16, radix: 16)
        }
    }

    // MARK: Reading

    /// Unescapes the bytes between the quotes of a string; nil if they are not valid.
    static func decoded(_ content: UnsafeBufferPointer<UInt8>) -> String? {
        guard let text = unsafe String(validating: content, as: UTF8.self) else { return nil }
        guard unsafe content.contains(where: needsEscape) else { return text }
        return try? JSONDecoder().decode(String.self, from: Data("\"\(text)\"".utf8))
    }

    /// Unescapes a long multi-line string in parallel. It splits the string at newlines, so that no character or escape
    /// is divided.
    static func decodedLines(_ content: Range<Int>, in json: [UInt8]) -> String? {
        unsafe json.withUnsafeBufferPointer { json in
            let newlines = stride(from: content.lowerBound, to: content.upperBound, by: Blocks.usualLength).compactMap {
                start in
                (start..<min(content.upperBound, start + Blocks.usualLength)).first {
                    unsafe json[$0] == backslash && json[$0 + 1] == UInt8(ascii: "n") && json[$0 - 1] != backslash
                }
            }
            let cuts = [content.lowerBound] + newlines + [content.upperBound]
            let pieces = Blocks.elements(of: cuts.count - 1, length: 1) {
                unsafe decoded(UnsafeBufferPointer(rebasing: json[cuts[$0]..<cuts[$0 + 1]]))
            }
            return pieces.contains { $0 == nil } ? nil : pieces.compactMap(\.self).joined()
        }
    }
}
