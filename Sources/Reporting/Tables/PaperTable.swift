// Writes a table as LaTeX or as Markdown.

import Platform

/// A table with a caption. Its first column has names, and the others have numbers. All cells stay plain text.
package struct PaperTable {
    let head: [String]
    let rows: [[String]]
    var caption: String

    /// The same table, with `title` at the start of its caption.
    package func titled(_ title: String?) -> PaperTable {
        PaperTable(head: head, rows: rows, caption: (title.map { $0 + ". " } ?? "") + caption)
    }

    /// LaTeX that needs no package.
    package var latex: String {
        func line(_ cells: [String]) -> String { cells.map(\.asLaTeX).joined(separator: " & ") + #" \\"# }
        return #"""
            \begin{table}
            \caption{\#(caption.asLaTeX)}
            \begin{tabular}{l\#(String(repeating: "r", count: head.count - 1))}
            \#(line(head))
            \hline
            \#(rows.map(line).joined(separator: "\n"))
            \end{tabular}
            \end{table}

            """#
    }

    /// A table in GitHub's Markdown, with the caption below it.
    package var markdown: String {
        func line(_ cells: [String]) -> String { "| " + cells.joined(separator: " | ") + " |\n" }
        let rule = [":--"] + head.dropFirst().map { _ in "--:" }
        return line(head.map(\.asMarkdown)) + line(rule) + rows.map { line($0.map(\.asMarkdown)) }.joined() + "\n"
            + caption.asMarkdown + "\n"
    }
}

extension String {
    fileprivate var asLaTeX: String {
        let names: [Unicode.Scalar: String] = [
            "\\": "backslash", "~": "asciitilde", "^": "asciicircum", "<": "less", ">": "greater", "|": "bar",
            "±": "pm",
        ]
        return printable.unicodeScalars.map { letter in
            if let name = names[letter] { return "\\text\(name){}" }
            // Put brackets and stars in braces. At the start of a row, LaTeX would read them as arguments of the
            // preceding line break.
            if "#$%&_{}".unicodeScalars.contains(letter) { return "\\\(letter)" }
            return "[*".unicodeScalars.contains(letter) ? "{\(letter)}" : "\(letter)"
        }.joined()
    }

    fileprivate var asMarkdown: String {
        printable.unicodeScalars.map { ##"\`*_[]<>|~#&$!@"##.unicodeScalars.contains($0) ? "\\\($0)" : "\($0)" }
            .joined()
    }
}
