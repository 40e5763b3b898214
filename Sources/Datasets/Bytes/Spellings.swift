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

    /// `1005` for its other spellings; nil for any other text.
    ///
    /// Programs write `1005.0`, `1005.00` or `1005,0` once the column has a gap, and spreadsheets may write `1,005` or
    /// `1 005`. `007.0` is not such a number, and `1.005` is more likely a version than a thousand.
    static func wholeNumber(_ text: some BidirectionalCollection<UInt8>) -> [UInt8]? {
        let isMark = { (byte: UInt8) in byte == UInt8(ascii: ".") || byte == UInt8(ascii: ",") }
        let isGap = { (byte: UInt8) in byte == UInt8(ascii: ",") || byte == UInt8(ascii: " ") }
        // Most codes are rejected here, without an allocation.
        guard text.reversed().prefix(4).contains(where: { isMark($0) || isGap($0) }) else { return nil }
        var whole = Array(text)
        let zeros = whole.reversed().prefix { $0 == UInt8(ascii: "0") }.count
        if (1...2).contains(zeros), whole.dropLast(zeros).last.map(isMark) == true { whole.removeLast(zeros + 1) }
        let groups = whole.split(omittingEmptySubsequences: false, whereSeparator: isGap)
        let firstDigits = groups[0].count { $0 != UInt8(ascii: "-") }
        guard groups.count == 1 || (1...3).contains(firstDigits) && groups.dropFirst().allSatisfy({ $0.count == 3 })
        else { return nil }
        let digits = Array(groups.joined())
        return isWholeNumber(digits) ? digits : nil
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
