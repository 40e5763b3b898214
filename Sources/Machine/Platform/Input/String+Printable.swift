// Escapes characters from files that would control the terminal instead of being shown on it.

extension String {
    /// The text with every control character, line break, invisible character and mark of writing direction escaped as
    /// `\x1b` or `\u{202e}`. The result is a single line that cannot move the cursor, change colours or reorder
    /// letters.
    package var printable: String {
        if unicodeScalars.allSatisfy(\.isPrintable) { return self }
        var text = ""
        for scalar in unicodeScalars {
            if scalar.isPrintable {
                text.unicodeScalars.append(scalar)
            } else {
                let digits = String(scalar.value, radix: 16)
                let padding = digits.count < 2 ? "0" : ""
                text += scalar.value < 0x100 ? "\\x\(padding)\(digits)" : "\\u{\(digits)}"
            }
        }
        return text
    }
}

extension Unicode.Scalar {
    fileprivate var isPrintable: Bool {
        switch value {
        // The control characters: C0, DEL and C1.
        case 0..<0x20, 0x7F..<0xA0: false
        // The Arabic letter mark, the other marks of direction, line and paragraph separators, embeddings, overrides,
        // isolates.
        case 0x61C, 0x200E, 0x200F, 0x2028...0x202E, 0x2066...0x2069: false
        // Invisible characters, which make two different names look the same.
        case 0xAD, 0x200B, 0x2060, 0xFEFF: false
        // XML forbids these two.
        case 0xFFFE, 0xFFFF: false
        default: true
        }
    }
}
