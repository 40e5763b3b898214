// Formats a command of `relaxed` so that a shell can run it.

import Platform

/// A command for a shell. Words are quoted where necessary.
package struct ShellCommand: CustomStringConvertible {
    /// The words before the options, then each option with its value.
    private let parts: [String]

    /// `texts` has the values of the options by their names.
    package init(_ words: [String], _ texts: [String: String]) {
        parts =
            [words.map(\.shellWord).joined(separator: " ")]
            + Options.all.map(\.facts).compactMap { option in
                texts[option.name].map { option.isFlag ? "\(option)" : "\(option) \($0.shellWord)" }
            }
    }

    package var description: String { parts.joined(separator: " ") }

    /// The command, broken into lines of at most `width` columns. Each line but the last ends with a backslash, so that
    /// a shell joins them.
    package func wrapped(to width: Int) -> String {
        var lines = ["  " + parts[0]]
        for part in parts.dropFirst() {
            // The space before the part, and the space and backslash after it, take 3 columns.
            if lines[lines.count - 1].count + 3 + part.count <= width {
                lines[lines.count - 1] += " " + part
            } else {
                lines.append("    " + part)
            }
        }
        return lines.joined(separator: " \\\n")
    }
}
