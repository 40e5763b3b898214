// Finds categories and classes under the spellings that other programs give them. Any thread may use it.

/// The places of some texts. No-break spaces count as spaces, and `true` and `false` may have any case.
struct Spellings {
    private var places: [String: Int] = [:]

    /// A text that is among `texts` finds itself, so a model that tells two spellings apart still does.
    init(_ texts: [String]) {
        for (place, text) in texts.enumerated().reversed() { places[Self.key(text)] = place }
        for (place, text) in texts.enumerated().reversed() { places[text] = place }
    }

    subscript(text: String) -> Int? { places[text] ?? places[Self.key(text)] }

    /// One spelling of each text, in the order of the first ones.
    static func distinct(_ texts: [String]) -> [String] {
        var seen: Set<String> = []
        return texts.filter { seen.insert(key($0)).inserted }.map(spaced)
    }

    /// False if these bytes are certainly the only spelling of their text.
    static func mayVary(_ bytes: some Collection<UInt8>) -> Bool {
        zip(bytes, bytes.dropFirst()).contains { $0 == (0xC2, 0xA0) || $0 == (0x80, 0xAF) }
            || bytes.count < 6 && ["true", "false"].contains { $0.utf8.elementsEqual(bytes) { $0 == $1 | 0x20 } }
    }

    /// Whether a text is a whole number as programs write it: `7` or `-7`, but not `007`.
    static func isWholeNumber(_ text: some Collection<UInt8>) -> Bool {
        let digits = text.dropFirst(text.first == UInt8(ascii: "-") ? 1 : 0)
        guard let first = digits.first, digits.allSatisfy({ $0 &- 48 < 10 }) else { return false }
        return first != UInt8(ascii: "0") || text.count == 1
    }

    private static func spaced(_ text: String) -> String {
        let words = text.split { $0 == "\u{A0}" || $0 == "\u{202F}" }
        return words.isEmpty ? text : words.joined(separator: " ")
    }

    /// The spelling that stands for all of a text. The hashes of saved models depend on it.
    static func key(_ text: String) -> String {
        guard mayVary(text.utf8) else { return text }
        let plain = spaced(text)
        return ["true", "false"].first { $0 == plain.lowercased() } ?? plain
    }
}
