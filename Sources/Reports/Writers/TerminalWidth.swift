// Measures text for terminals.

extension String {
    /// The text without spaces at its end.
    package var trimmedAtEnd: String { String(self[..<(lastIndex { $0 != " " }.map(index(after:)) ?? startIndex)]) }

    /// Columns that the string takes on a terminal: 0 for a combining mark, 2 for an East Asian wide character or an
    /// emoji, 1 for any other.
    package var terminalWidth: Int { reduce(0) { $0 + $1.terminalWidth } }
}

extension Character {
    fileprivate var terminalWidth: Int {
        guard let first = unicodeScalars.first else { return 0 }
        switch first.properties.generalCategory {
        case .control, .format, .nonspacingMark, .enclosingMark: return 0
        default: break
        }
        // U+FE0F is the variation selector that asks for the emoji form.
        if unicodeScalars.contains("\u{FE0F}") || first.properties.isEmojiPresentation { return 2 }
        switch first.value {
        // Hangul, CJK ideographs and symbols, kana, and fullwidth forms.
        case 0x1100...0x115F, 0x2E80...0x303E, 0x3041...0xA4CF, 0xAC00...0xD7A3, 0xF900...0xFAFF, 0xFE30...0xFE6F,
            0xFF00...0xFF60, 0xFFE0...0xFFE6, 0x20000...0x3FFFD:
            return 2
        default: return 1
        }
    }
}
