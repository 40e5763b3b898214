// Prints a table row by row, while a command runs.

internal import Platform
import Writers

/// A table whose columns know how to format a row, such as a run or an evaluation. It can be printed row by row, or as
/// a whole.
///
/// When it is printed row by row, a column is as wide as its header or its `width`, whichever is larger. A cell that is
/// too wide shifts the rest of its line to the right, until later columns have room to spare. Columns that do not fit
/// on the terminal are printed after the last row: see `rest`.
package struct RowTable<Row> {
    package typealias Field = TableField<Row>

    private let fields: [Field]
    private let widths: [Int]
    /// The terminal's width in characters; nil for no limit.
    private let width: Int?
    /// How many columns `line` prints.
    private let fittingColumns: Int
    /// The rows so far, for `rest`. Empty if `line` prints all columns.
    private var rows: [Row] = []

    package init(_ fields: [Field], width: Int? = Terminal.width) {
        self.fields = fields
        self.width = width
        widths = fields.map { max($0.column.header.terminalWidth, $0.column.width) }
        fittingColumns = TextTable.blocks(of: widths, within: width ?? .max)[0].count
    }

    package var columns: [TextTable.Column] { fields.map(\.column) }
    /// The cells of a row, one per column.
    package func cells(_ row: Row) -> [String] { fields.map { $0.cell(row) } }

    /// The headers and the rule under them: two lines, each with a newline.
    package var header: String {
        text(columns.map(\.header)) + text(widths.map { String(repeating: "-", count: $0) })
    }

    /// Formats a row. The line ends with a newline and has no trailing spaces.
    package mutating func line(_ row: Row) -> String {
        if fittingColumns < fields.count { rows.append(row) }
        return text(cells(row))
    }

    /// The columns that did not fit on the terminal, to print after the last row. As in `TextTable`, each block repeats
    /// the columns that tell the rows apart. Empty if all columns fit.
    package var rest: String {
        if rows.isEmpty { return "" }
        let keys = fields[..<min(fittingColumns, TextTable(rows, fields).keyCount)]
        return "\n" + RowTable(Array(keys + fields[fittingColumns...]), width: width).rendered(rows)
    }

    /// The table of all `rows`, in columns as wide as their widest cells.
    package func rendered(_ rows: [Row]) -> String { TextTable(rows, fields).rendered(width: width) }

    private func text(_ cells: [String]) -> String {
        TextTable.line(cells.map(\.printable), columns, widths, 0..<fittingColumns)
    }
}

extension RowTable: Sendable where Row: Sendable {}

/// A table whose rows are lists with one cell per column.
package typealias RunningTable = RowTable<[String]>

extension RowTable where Row == [String] {
    package init(_ columns: [TextTable.Column], width: Int? = Terminal.width) {
        let fields = columns.enumerated().map { place, column in
            Field(column: column) { cells in
                precondition(cells.count == columns.count, "\(cells.count) cells for \(columns.count) columns")
                return cells[place]
            }
        }
        self.init(fields, width: width)
    }
}
