// Writes a table as LaTeX or as Markdown.

import Platform

/// A table with a caption. Its first column has names, and the others have numbers. All cells stay plain text.
package struct PaperTable {
    let head: [String]
    let rows: [[String]]
    var caption: String
    /// The number of leading columns that tell the rows apart. Each part of a divided table repeats them.
    var keyColumns = 1

    /// Widths in points: that of LaTeX's narrowest text area, with a small margin, and the gap between two columns.
    private static let textWidth = 338.0
    private static let gap = 8.0
    /// Names are broken into lines to make room for the numbers, but their column is never narrower than this.
    private static let narrowestName = 100.0
    /// The lines of one table that fit on a page.
    private static let mostLines = 42

    /// The same table, with `title` at the start of its caption.
    package func titled(_ title: String?) -> PaperTable {
        PaperTable(head: head, rows: rows, caption: (title.map { $0 + ". " } ?? "") + caption, keyColumns: keyColumns)
    }

    /// LaTeX that needs no package. To keep the table in one piece, names, then headers and then cells are broken into
    /// lines. Columns that still do not fit go into a further block, and rows into a further table.
    package var latex: String {
        let layout = chosenLayout
        return pages(layout).enumerated().map { number, rows in
            let blocks = layout.blocks.map { tabular(rows, $0, layout) }
            // LaTeX can queue only a few floating tables, and `\clearpage` empties that queue.
            return (number > 0 ? "\\clearpage\n" : "") + #"""
                \begin{table*}
                \caption{\#(number == 0 ? caption.asBreakableLaTeX : "Continued.")}
                \centering\footnotesize\setlength{\tabcolsep}{4pt}
                \#(blocks.joined(separator: "\n\\par\\medskip\n"))
                \end{table*}

                """#
        }.joined()
    }

    /// How the table is broken into lines and into blocks of columns.
    private struct Layout {
        /// The lines of each column's header.
        let headLines: [[String]]
        /// The width in points at which names are broken; nil if no name needs to be broken.
        let nameWidth: Double?
        /// The columns of each block.
        let blocks: [[Int]]
        /// Whether cells are broken after commas, and names after each word if necessary.
        let isTight: Bool
    }

    /// The layout with the fewest line breaks that needs only one block. If none does, the one with stacked headers.
    private var chosenLayout: Layout {
        let plain = layout(headLines: head.map { [$0] })
        if plain.blocks.count == 1 { return plain }
        let stacked = layout(headLines: stackedHead)
        if stacked.blocks.count == 1 { return stacked }
        let tight = layout(headLines: stackedHead, isTight: true)
        return tight.blocks.count == 1 ? tight : stacked
    }

    private func cellWidth(of column: Int, isTight: Bool = false) -> Double {
        rows.flatMap { $0[column].lines(isTight: isTight) }.map(\.printedWidth).max() ?? 0
    }

    /// The headers, with a line for each word where they are wider than their cells.
    private var stackedHead: [[String]] {
        head.indices.map { column in
            head[column].printedWidth > cellWidth(of: column)
                ? head[column].split(separator: " ").map(String.init) : [head[column]]
        }
    }

    private func layout(headLines: [[String]], isTight: Bool = false) -> Layout {
        var widths = head.indices.map { column in
            max(cellWidth(of: column, isTight: isTight && column > 0), headLines[column].map(\.printedWidth).max() ?? 0)
        }
        let wordWidths = ([head] + rows).flatMap { $0[0].split(separator: " ") }.map {
            String($0).printedWidth.rounded(.up)
        }
        let narrowest = isTight ? min(Self.narrowestName, wordWidths.max() ?? 0) : Self.narrowestName
        let widthWithoutNames = widths.dropFirst().reduce(Self.gap) { $0 + Self.gap + $1 }
        let roomForNames = max(narrowest, Self.textWidth - widthWithoutNames)
        let nameWidth = widths[0] > roomForNames ? roomForNames.rounded(.down) : nil
        widths[0] = nameWidth ?? widths[0]
        return Layout(headLines: headLines, nameWidth: nameWidth, blocks: columnBlocks(of: widths), isTight: isTight)
    }

    /// Divides columns of these widths into blocks that fit the text area. Each block begins with the key columns.
    private func columnBlocks(of widths: [Double]) -> [[Int]] {
        let keys = Array(0..<keyColumns)
        var blocks = [keys]
        for column in widths.indices.dropFirst(keyColumns) {
            let currentBlock = blocks[blocks.count - 1]
            let width = (currentBlock + [column]).reduce(0) { $0 + Self.gap + widths[$1] }
            if currentBlock != keys && width > Self.textWidth { blocks.append(keys) }
            blocks[blocks.count - 1].append(column)
        }
        return blocks
    }

    /// The rows of each page.
    private func pages(_ layout: Layout) -> [[[String]]] {
        // The blocks share a page, and each has its own header.
        let headerHeight = 1 + (layout.headLines.map(\.count).max() ?? 1)
        let room = Self.mostLines / layout.blocks.count - headerHeight
        var pages: [[[String]]] = [[]]
        var usedLines = 0
        for row in rows {
            // Lines break between words, so allow for lines that are only two thirds full.
            let width = row[0].printedWidth
            let nameWidth = layout.nameWidth ?? .infinity
            let nameLines = width > nameWidth ? Int((1.5 * width / nameWidth).rounded(.up)) : 1
            let lines = row.dropFirst().map { $0.lines(isTight: layout.isTight).count }.reduce(nameLines, max)
            if usedLines > 0 && usedLines + lines > room {
                pages.append([])
                usedLines = 0
            }
            pages[pages.count - 1].append(row)
            usedLines += lines
        }
        return pages
    }

    /// One `tabular` environment with these rows and columns.
    private func tabular(_ rows: [[String]], _ columns: [Int], _ layout: Layout) -> String {
        func name(_ text: String) -> String {
            guard let width = layout.nameWidth, text.printedWidth > width else { return text.asLaTeX }
            return #"\parbox[t]{\#(Int(width))pt}{\raggedright \#(text.asBreakableLaTeX)\strut}"#
        }
        func line(_ cells: [String]) -> String { cells.joined(separator: " & ") + #" \\"# }
        let headers = columns.map { layout.headLines[$0].map(\.asLaTeX) }.map {
            $0.count > 1 ? #"\shortstack[r]{\#($0.joined(separator: #"\strut\\"#))}"# : $0.joined()
        }
        func cell(_ text: String) -> String {
            let width = text.lines(isTight: layout.isTight).map(\.printedWidth).max() ?? 0
            let lines = text.lines(isTight: layout.isTight).map(\.asLaTeX)
            guard lines.count > 1 else { return text.asLaTeX }
            return #"\parbox[t]{\#(Int(width.rounded(.up)))pt}{\raggedleft \#(lines.joined(separator: #"\\"#))\strut}"#
        }
        let lines = rows.map { row in line([name(row[0])] + columns.dropFirst().map { cell(row[$0]) }) }
        return #"""
            \begin{tabular}{l\#(String(repeating: "r", count: columns.count - 1))}
            \#(line(headers))
            \hline
            \#(lines.joined(separator: "\n"))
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
    /// The lines of a cell. In a tight table, a remark after a comma gets a line of its own.
    fileprivate func lines(isTight: Bool) -> [String] {
        isTight ? replacing(", ", with: ",\n").split(separator: "\n").map(String.init) : [self]
    }

    /// An upper bound on the text's width in points, in LaTeX's default font, at the size of a table.
    fileprivate var printedWidth: Double {
        reduce(0) { width, character in
            switch character {
            case " ", ".", ",", ":", ";", "-", "i", "l", "j", "f": width + 2.9
            case "t", "r", "s", "(", ")": width + 3.4
            case "0"..."9", "a", "c", "e", "g", "o", "z", "/", "*": width + 4.3
            case "m", "w": width + 7.1
            case "a"..."z": width + 4.8
            case "M", "W": width + 8.8
            default: width + 7.1
            }
        }
    }

    /// The text with LaTeX's special characters escaped.
    fileprivate var asLaTeX: String {
        let names: [Unicode.Scalar: String] = [
            "\\": "backslash", "~": "asciitilde", "^": "asciicircum", "<": "less", ">": "greater", "|": "bar",
            "±": "pm",
        ]
        return printable.unicodeScalars.map { letter in
            if let name = names[letter] { return "\\text\(name){}" }
            if "#$%&_{}".unicodeScalars.contains(letter) { return "\\\(letter)" }
            // Put brackets and stars in braces. At the start of a row, LaTeX would read them as arguments of the
            // preceding line break.
            return "[*".unicodeScalars.contains(letter) ? "{\(letter)}" : "\(letter)"
        }.joined()
    }

    /// LaTeX that may break within long words, such as paths and the settings of a codec.
    fileprivate var asBreakableLaTeX: String {
        var unbrokenLength = 0
        return map { character in
            unbrokenLength = character == " " ? 0 : unbrokenLength + 1
            let mayBreak = unbrokenLength >= 20 || (unbrokenLength > 8 && ",:+/".contains(character))
            guard mayBreak else { return String(character).asLaTeX }
            unbrokenLength = 0
            return String(character).asLaTeX + #"\allowbreak{}"#
        }.joined()
    }

    fileprivate var asMarkdown: String {
        printable.unicodeScalars.map { ##"\`*_[]<>|~#&$!@"##.unicodeScalars.contains($0) ? "\\\($0)" : "\($0)" }
            .joined()
    }
}
