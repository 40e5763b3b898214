// Matches categories and classes despite the different spellings that other programs give them.

/// Looks up the index of a string in a list, ignoring differences of spelling. No-break spaces count as spaces, and
/// `true` and `false` may have any case. In a list of truth values, they also match 1 and 0.
package struct Spellings {
    private var indices: [String: Int] = [:]
    /// The indices of false and true, by 0 and 1. Empty if the list has other strings.
    private var truthIndices: [Int: Int] = [:]

    /// An exact match takes priority, so a model that distinguishes two spellings keeps doing so.
    init(_ texts: [String]) {
        // The loops run backwards, so that the first of several matching strings wins.
        for (index, text) in texts.enumerated().reversed() { indices[Self.key(text)] = index }
        for (index, text) in texts.enumerated().reversed() { indices[text] = index }
        guard Self.areTruthValues(texts) else { return }
        for (index, value) in texts.compactMap(Self.truthValue).enumerated().reversed() { truthIndices[value] = index }
    }

    subscript(text: String) -> Int? {
        indices[text] ?? indices[Self.key(text)] ?? Self.truthValue(text).flatMap { truthIndices[$0] }
    }

    /// 1 for a spelling of true, 0 for one of false, and nil for any other string.
    static func truthValue(_ text: String) -> Int? {
        switch key(text) {
        case "true", "1", "1.0", "1,0": 1
        case "false", "0", "0.0", "0,0": 0
        default: nil
        }
    }

    static func areTruthValues(_ texts: some Collection<String>) -> Bool {
        !texts.isEmpty && texts.allSatisfy { truthValue($0) != nil }
    }

    /// The string in Unicode's composed form (NFC), in which a letter and its accent are one character. Swift compares
    /// strings in that form, but hashes and tables of bytes do not.
    static func composed(_ text: String) -> String { String(decoding: text._nfcCodeUnits, as: UTF8.self) }

    /// Whether `composed` changes the bytes. It changes no character below U+0300, whose first byte is 0xCC.
    static func isDecomposed(_ bytes: some Collection<UInt8>) -> Bool {
        bytes.contains { $0 >= 0xCC } && !composed(String(decoding: bytes, as: UTF8.self)).utf8.elementsEqual(bytes)
    }

    /// Removes the strings that are only another spelling of an earlier one.
    static func distinct(_ texts: [String]) -> [String] {
        var seen: Set<String> = []
        return texts.filter { seen.insert(key($0)).inserted }.map(spaced)
    }

    /// A quick test of whether the string might have other spellings. If it returns false, the string certainly has
    /// none.
    static func mayVary(_ bytes: some Collection<UInt8>) -> Bool {
        // The two pairs are the last bytes of the no-break spaces U+00A0 and U+202F in UTF-8.
        if zip(bytes, bytes.dropFirst()).contains(where: { $0 == (0xC2, 0xA0) || $0 == (0x80, 0xAF) }) { return true }
        let lowerCaseBit: UInt8 = 0x20
        return bytes.count < 6
            && ["true", "false"].contains { word in word.utf8.elementsEqual(bytes) { $0 == $1 | lowerCaseBit } }
    }

    /// Whether a text is a whole number as programs write it: `7` or `-7`, but not `007`.
    static func isWholeNumber(_ text: some Collection<UInt8>) -> Bool {
        let digits = text.dropFirst(text.first == UInt8(ascii: "-") ? 1 : 0)
        guard let first = digits.first, digits.allSatisfy({ $0 &- UInt8(ascii: "0") < 10 }) else { return false }
        return first != UInt8(ascii: "0") || text.count == 1
    }

    /// Normalises another spelling of a whole number, such as `1005.0`, to `1005`. Returns nil for any other text.
    ///
    /// Programs write `1005.0`, `1005.00` or `1005,0` if the column has a missing value, and spreadsheets may write
    /// `1,005` or `1 005`. `007.0` is not normalised. Nor is `1.005`, which is more likely a version number than 1005.
    package static func wholeNumber(_ text: some BidirectionalCollection<UInt8>) -> [UInt8]? {
        let isDecimalMark = { (byte: UInt8) in byte == UInt8(ascii: ".") || byte == UInt8(ascii: ",") }
        let isThousandsMark = { (byte: UInt8) in byte == UInt8(ascii: ",") || byte == UInt8(ascii: " ") }
        // Such a spelling has a mark in its last four bytes. This rejects most strings without allocating memory.
        let lastBytes = text.reversed().prefix(4)
        guard lastBytes.contains(where: { isDecimalMark($0) || isThousandsMark($0) }) else { return nil }
        var whole = Array(text)
        let zeros = whole.reversed().prefix { $0 == UInt8(ascii: "0") }.count
        let hasZeroFraction = (1...2).contains(zeros) && whole.dropLast(zeros).suffix(1).contains(where: isDecimalMark)
        if hasZeroFraction { whole.removeLast(zeros + 1) }
        let groups = whole.split(omittingEmptySubsequences: false, whereSeparator: isThousandsMark)
        let firstDigits = groups[0].count { $0 != UInt8(ascii: "-") }
        let isInThousands = (1...3).contains(firstDigits) && groups.dropFirst().allSatisfy { $0.count == 3 }
        guard groups.count == 1 || isInThousands else { return nil }
        let digits = Array(groups.joined())
        return isWholeNumber(digits) ? digits : nil
    }

    /// The normalised spelling of a category, which all its spellings share; nil if `bytes` is already normalised.
    static func joined(_ bytes: some BidirectionalCollection<UInt8>) -> [UInt8]? {
        if let digits = wholeNumber(bytes) { return digits }
        guard mayVary(bytes) || isDecomposed(bytes) else { return nil }
        let plain = key(composed(String(decoding: bytes, as: UTF8.self))).utf8
        return plain.elementsEqual(bytes) ? nil : Array(plain)
    }

    /// Replaces no-break spaces between words with one plain space, and drops those at the ends.
    private static func spaced(_ text: String) -> String {
        let words = text.split { $0 == "\u{A0}" || $0 == "\u{202F}" }
        return words.isEmpty ? text : words.joined(separator: " ")
    }

    /// The canonical spelling of a string. It must not change, because the hashes in saved models depend on it.
    static func key(_ text: String) -> String {
        guard mayVary(text.utf8) else { return text }
        let plain = spaced(text)
        return ["true", "false"].first { $0 == plain.lowercased() } ?? plain
    }
}
