// Finds the terminal's width, and fits text into it.

internal import Glibc
import Writers

/// The size of the terminal, and the widths of output that follow from it.
package enum Terminal {
    /// Columns of the terminal on standard output. Nil if standard output is not a terminal; lines may then have any
    /// length.
    package static var width: Int? { size(of: STDOUT_FILENO, \.ws_col) }

    /// Lines of the terminal behind `descriptor`; nil if that is no terminal.
    static func height(of descriptor: Int32) -> Int? { size(of: descriptor, \.ws_row) }

    /// Whether `descriptor` is a terminal that understands escape sequences.
    static func takesEscapes(_ descriptor: Int32) -> Bool {
        let isDumb = unsafe getenv("TERM").map { unsafe String(cString: $0) == "dumb" } ?? true
        return !isDumb && isatty(descriptor) == 1
    }

    private static func size(of descriptor: Int32, _ side: (winsize) -> UInt16) -> Int? {
        var size = winsize()
        guard unsafe ioctl(descriptor, UInt(TIOCGWINSZ), &size) == 0, side(size) > 0 else { return nil }
        return Int(side(size))
    }

    /// The width of short output: 80 columns, or fewer on a narrow terminal.
    package static var shortWidth: Int { min(80, width ?? 80) }
    /// The lines of a terminal of 80 by 24, without the prompt.
    package static let smallHeight = 23
    /// The default width of drawings.
    static var drawingWidth: Int { min(90, width ?? 90) }
}

extension String {
    /// The text with lines broken at spaces, so that none is wider than `width`. Continuation lines are indented by two
    /// spaces. Words are never broken.
    package func wrapped(to width: Int = Terminal.shortWidth) -> String {
        split(separator: "\n", omittingEmptySubsequences: false).map { line in
            var text = ""
            var column = 0
            for (index, word) in line.split(separator: " ", omittingEmptySubsequences: false).enumerated() {
                let length = String(word).terminalWidth
                // A line that has no more than its indentation takes the word even if it is too long.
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

    /// The number of lines, each of which ends with a newline.
    package var lineCount: Int { utf8.count { $0 == UInt8(ascii: "\n") } }

    /// The text with spaces up to `width`. A wider text is not changed.
    func padded(to width: Int, _ alignment: TextTable.Alignment = .left) -> String {
        let padding = String(repeating: " ", count: max(0, width - terminalWidth))
        return alignment == .left ? self + padding : padding + self
    }
}
