// Writes a table as LaTeX or as Markdown.

import Platform

/// A table with a caption. Its first column has names, and the others have numbers. All cells stay plain text.
package struct PaperTable {
    let head: [String]
    let rows: [[String]]
    var caption: String
    /// The first columns, which tell the rows apart. Each part of a divided table repeats them.
    var keyColumns = 1

    /// The characters of a small font, with the gaps between columns, that fit into the 345 points of LaTeX's narrowest
    /// text. A digit takes 4.25 points, and a gap as much as two.
    private static let mostCharacters = 74
    /// Longer names are broken into lines.
    private static let longestName = 30
    /// The lines of one table that fit on a page.
    private static let mostLines = 42

    /// The same table, with `title` at the start of its caption.
    package func titled(_ title: String?) -> PaperTable {
        PaperTable(head: head, rows: rows, caption: (title.map { $0 + ". " } ?? "") + caption, keyColumns: keyColumns)
    }

    /// LaTeX that needs no package. Columns that do not fit go into a further block, and rows into a further table.
    package var latex: String {
        let widths = head.indices.map { column in ([head] + rows).map { $0[column].count }.max() ?? 0 }
        let bands = bands(of: widths)
        let linesOfRow = (widths[0] - 1) / (Self.longestName - 8) + 1
        let rowsOfPage = max(1, (Self.mostLines / bands.count - 2) / (widths[0] > Self.longestName ? linesOfRow : 1))
        return stride(from: 0, to: max(1, rows.count), by: rowsOfPage).map { start in
            let blocks = bands.map {
                block(rows.dropFirst(start).prefix(rowsOfPage), $0, wraps: widths[0] > Self.longestName)
            }
            // LaTeX can hold back only a few tables.
            return (start > 0 ? "\\clearpage\n" : "") + #"""
                \begin{table*}
                \caption{\#(start == 0 ? caption.asBreakableLaTeX : "Continued.")}
                \centering\footnotesize\setlength{\tabcolsep}{4pt}
                \#(blocks.joined(separator: "\n\\par\\medskip\n"))
                \end{table*}

                """#
        }.joined()
    }

    /// Divides the columns into blocks that fit into the text.
    private func bands(of widths: [Int]) -> [[Int]] {
        func width(_ columns: [Int]) -> Int {
            columns.reduce(0) { $0 + 2 + ($1 == 0 ? min(widths[0], Self.longestName) : widths[$1]) }
        }
        let keys = Array(0..<keyColumns)
        var bands = [keys]
        for column in widths.indices.dropFirst(keyColumns) {
            let last = bands[bands.count - 1]
            if last != keys && width(last + [column]) > Self.mostCharacters { bands.append(keys) }
            bands[bands.count - 1].append(column)
        }
        return bands
    }

    private func block(_ rows: ArraySlice<[String]>, _ columns: [Int], wraps: Bool) -> String {
        func line(_ cells: [String]) -> String {
            let name =
                wraps ? #"\parbox[t]{125pt}{\raggedright \#(cells[0].asBreakableLaTeX)\strut}"# : cells[0].asLaTeX
            return ([name] + columns.dropFirst().map { cells[$0].asLaTeX }).joined(separator: " & ") + #" \\"#
        }
        return #"""
            \begin{tabular}{l\#(String(repeating: "r", count: columns.count - 1))}
            \#(line(head))
            \hline
            \#(rows.map(line).joined(separator: "\n"))
            \end{tabular}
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

    /// LaTeX that may break within long words, such as paths and the settings of a codec.
    fileprivate var asBreakableLaTeX: String {
        var length = 0
        return map { character in
            length = character == " " ? 0 : length + 1
            guard length >= 20 || length > 8 && ",:+/".contains(character) else { return String(character).asLaTeX }
            length = 0
            return String(character).asLaTeX + #"\allowbreak{}"#
        }.joined()
    }

    fileprivate var asMarkdown: String {
        printable.unicodeScalars.map { ##"\`*_[]<>|~#&$!@"##.unicodeScalars.contains($0) ? "\\\($0)" : "\($0)" }
            .joined()
    }
}
