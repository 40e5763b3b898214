// Formats tables as text.

internal import Platform
import Writers

/// A text table with a header, a rule under it, and rows. The caller formats the cells, for example with `Quantity`.
/// Units belong in the headers.
///
/// Control characters in cells are escaped. A table that is too wide for the terminal is split into blocks of columns.
package struct TextTable: Sendable {
    /// How the cells of a column are aligned.
    package enum Alignment: Sendable {
        case left, right
    }

    /// The header and alignment of a column.
    package struct Column: Sendable {
        package let header: String
        let alignment: Alignment
        /// The expected width of its cells. `RunningTable` needs it, because it fixes the widths before it has any
        /// cells.
        let width: Int

        /// A column of text.
        package static func text(_ header: String, width: Int = 0) -> Column {
            Column(header: header, alignment: .left, width: width)
        }
        /// A column of numbers. `unit` is added to the header, as in `time (ms)`.
        package static func number(_ header: String, unit: String? = nil, width: Int = 0) -> Column {
            Column(header: unit.map { "\(header) (\($0))" } ?? header, alignment: .right, width: width)
        }
    }

    let columns: [Column]
    private var rows: [[String]] = []

    package init(_ columns: [Column]) {
        self.columns = columns
    }

    /// Appends a row with one cell per column.
    package mutating func append(_ cells: [String]) {
        precondition(cells.count == columns.count, "\(cells.count) cells for \(columns.count) columns")
        rows.append(cells.map(\.printable))
    }

    /// The lines of the table, without trailing spaces. Each ends with a newline.
    ///
    /// If the table is wider than `width`, it is split into blocks of columns, one below the other. Each block repeats
    /// the leading columns that tell the rows apart. Default: the terminal's width, or no limit if standard output is not
    /// a terminal.
    package func rendered(width: Int? = Terminal.width) -> String {
        let headers = columns.map(\.header)
        let widths = columns.indices.map { column in
            ([headers] + rows).map { $0[column].terminalWidth }.max() ?? 0
        }
        let rule = columns.indices.map { String(repeating: "-", count: headers[$0].isEmpty ? 0 : widths[$0]) }
        let isSplit = Self.blocks(of: widths, within: width ?? .max).count > 1
        let keys = isSplit ? keyCount : 1
        return Self.blocks(of: widths, keys: keys, within: width ?? .max).map { block in
            ([headers, rule] + rows).map { Self.line($0, columns, widths, block) }.joined()
        }.joined(separator: "\n")
    }

    /// The number of leading columns that tell the rows apart, at least 1.
    var keyCount: Int {
        let distinctRows = Set(rows).count
        return (1..<max(1, columns.count)).first { count in Set(rows.map { $0[..<count] }).count == distinctRows } ?? 1
    }

    /// Divides the columns into blocks that fit into `width`. Every block begins with the first `keys` columns.
    ///
    /// A block has at least one more column, even if it is then too wide, unless the table has no other.
    static func blocks(of widths: [Int], keys: Int = 1, within width: Int) -> [[Int]] {
        let gap = 2
        var blocks: [[Int]] = [[]]
        var blockWidth = 0
        for column in widths.indices {
            let hasNonKeyColumn = blocks[blocks.count - 1].count > keys
            if hasNonKeyColumn, blockWidth + gap + widths[column] > width {
                blocks.append(Array(0..<keys))
                blockWidth = widths[..<keys].reduce(0, +) + gap * (keys - 1)
            }
            blockWidth += blocks[blocks.count - 1].isEmpty ? widths[column] : gap + widths[column]
            blocks[blocks.count - 1].append(column)
        }
        return blocks
    }

    /// The line with the cells of a block. A cell that is too wide shifts the rest of the line to the right, until
    /// later columns have room to spare.
    static func line(_ cells: [String], _ columns: [Column], _ widths: [Int], _ block: some Sequence<Int>) -> String {
        var excess = 0
        return block.map { column in
            let room = widths[column] - excess
            let cell = cells[column].padded(to: room, columns[column].alignment)
            excess = cell.terminalWidth - room
            return cell
        }.joined(separator: "  ").trimmedAtEnd + "\n"
    }
}
