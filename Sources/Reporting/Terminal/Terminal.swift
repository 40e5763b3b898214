// Finds the terminal's width, and fits text into it. Any thread may use it.

internal import Glibc

@_documentation(visibility: internal)
public enum Terminal {
    /// Columns of the terminal on standard output. Nil if standard output is not a terminal; lines may then have any
    /// length.
    public static var width: Int? {
        var size = winsize()
        guard unsafe ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0, size.ws_col > 0 else { return nil }
        return Int(size.ws_col)
    }

    /// The width of short output: 80 columns, or fewer on a narrow terminal.
    public static var shortWidth: Int { min(80, width ?? 80) }
    /// The default width of drawings.
    public static var drawingWidth: Int { min(90, width ?? 90) }
}

extension String {
    /// The text with lines broken at spaces, so that none is wider than `width`. Continuation lines are indented by two
    /// spaces. Words are never broken.
    public func wrapped(to width: Int = Terminal.shortWidth) -> String {
        split(separator: "\n", omittingEmptySubsequences: false).map { line in
            var text = ""
            var column = 0
            for (index, word) in line.split(separator: " ", omittingEmptySubsequences: false).enumerated() {
                let length = String(word).terminalWidth
                if column > 2 && column + 1 + length > width {
                    text += "\n  "
                    column = 2
                } else if index > 0 {
                    text += " "
                    column += 1
                }
                text += word
                column += length
            }
            return text
        }.joined(separator: "\n")
    }

    /// The text with spaces up to `width`. A wider text is not changed.
    func padded(to width: Int, _ alignment: TextTable.Alignment = .left) -> String {
        let padding = String(repeating: " ", count: max(0, width - terminalWidth))
        return alignment == .left ? self + padding : padding + self
    }

    /// The text without spaces at its end.
    var trimmedAtEnd: String { String(self[..<(lastIndex { $0 != " " }.map(index(after:)) ?? startIndex)]) }

    /// Columns that the string takes on a terminal: 0 for a combining mark, 2 for an East Asian wide character or an
    /// emoji, 1 for any other.
    var terminalWidth: Int { reduce(0) { $0 + $1.terminalWidth } }
}

extension Character {
    fileprivate var terminalWidth: Int {
        guard let first = unicodeScalars.first else { return 0 }
        switch first.properties.generalCategory {
        case .control, .format, .nonspacingMark, .enclosingMark: return 0
        default: break
        }
        if unicodeScalars.contains("\u{FE0F}") || first.properties.isEmojiPresentation { return 2 }
        switch first.value {
        case 0x1100...0x115F, 0x2E80...0x303E, 0x3041...0xA4CF, 0xAC00...0xD7A3, 0xF900...0xFAFF, 0xFE30...0xFE6F,
            0xFF00...0xFF60, 0xFFE0...0xFFE6, 0x20000...0x3FFFD:
            return 2
        default: return 1
        }
    }
}
