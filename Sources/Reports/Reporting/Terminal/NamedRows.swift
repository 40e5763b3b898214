// Lays out a table whose rows begin with a name of any length.

import Platform
import Writers

/// A table for a terminal. A name is shown only if it differs from the one above it. If it is too long for the first
/// column, it gets a line of its own.
struct NamedRows {
    private static let gap = "  "

    private let columns: [TextTable.Column]
    private let rows: [(name: String, cells: [String])]
    private let widths: [Int]
    private let nameWidth: Int
    private let room: Int

    /// The lines will take at most `room` characters, unless the cells alone need more.
    init(_ columns: [TextTable.Column], _ rows: [(name: String, cells: [String])], room: Int) {
        let widths = columns.indices.map { column in
            ([columns[column].header] + rows.map { $0.cells[column] }).map(\.terminalWidth).max() ?? 0
        }
        let roomForNames = room - widths.reduce(0) { $0 + Self.gap.count + $1 }
        self.columns = columns
        self.rows = rows
        self.widths = widths
        self.room = room
        nameWidth = rows.map(\.name.terminalWidth).filter { $0 <= roomForNames }.max() ?? 0
    }

    /// The characters of the header, and of the last line of each row.
    var width: Int { header.terminalWidth }

    var header: String { line(name: "", columns.map(\.header)) }

    /// The one or more lines of a row, without a newline at the end.
    func text(ofRow index: Int) -> String {
        let (name, cells) = rows[index]
        if index > 0 && rows[index - 1].name == name { return line(name: "", cells) }
        if name.terminalWidth <= nameWidth { return line(name: name, cells) }
        return name.wrapped(to: room) + "\n" + line(name: "", cells)
    }

    var text: String { ([header] + rows.indices.map(text)).map { $0.trimmedAtEnd + "\n" }.joined() }

    private func line(name: String, _ cells: [String]) -> String {
        let padded = cells.indices.map { cells[$0].padded(to: widths[$0], columns[$0].alignment) }
        return ([name.padded(to: nameWidth)] + padded).joined(separator: Self.gap)
    }
}
