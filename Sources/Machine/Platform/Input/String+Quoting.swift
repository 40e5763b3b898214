// Replaces and quotes text by Unicode scalars, as other programs do. Swift's `Character` would treat a quotation mark
// with a combining accent as a different character, and so fail to escape it.

extension String {
    /// The text with each occurrence of `scalar` replaced.
    package func replacing(scalar: Unicode.Scalar, with replacement: String) -> String {
        unicodeScalars.split(separator: scalar, omittingEmptySubsequences: false).map { String($0) }
            .joined(separator: replacement)
    }

    /// The text as one word for a shell, in quotes if it needs them.
    package var shellWord: String {
        let isPlain = allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "_./:=,+%@-".contains($0)) }
        return isPlain && !isEmpty ? self : "'" + replacing(scalar: "'", with: "'\\''") + "'"
    }

    /// The text, escaped for spreadsheets. A spreadsheet would evaluate a text such as `=1+1` even in quotes, so such a
    /// text gets a leading apostrophe.
    package var withoutFormula: String { isFormulaAfterApostrophes ? "'" + self : self }

    /// The inverse of `withoutFormula`.
    package var restoringFormula: String {
        utf8.first == UInt8(ascii: "'") && isFormulaAfterApostrophes ? String(unicodeScalars.dropFirst()) : self
    }

    /// Whether the text starts like a formula, ignoring leading apostrophes. So both `=1` and `'=1` get one more
    /// apostrophe, and stay distinct.
    private var isFormulaAfterApostrophes: Bool {
        guard let firstByte = utf8.first(where: { $0 != UInt8(ascii: "'") }) else { return false }
        return "=+-@\t\r".utf8.contains(firstByte)
    }
}
