// Formats tables whose lines all have the same type.

internal import Platform

/// A column of a table, and the function that formats its cell for a row.
package struct TableField<Row>: Sendable {
    let column: TextTable.Column
    let cell: @Sendable (Row) -> String

    /// A column of text.
    package static func text(_ header: String, width: Int = 0, _ cell: @escaping @Sendable (Row) -> String) -> Self {
        Self(column: .text(header, width: width), cell: cell)
    }

    /// A column of numbers. `unit` is added to the header, as in `time (ms)`.
    package static func number(
        _ header: String, unit: String? = nil, width: Int = 0, _ cell: @escaping @Sendable (Row) -> String
    ) -> Self { Self(column: .number(header, unit: unit, width: width), cell: cell) }

    /// Adapts the column to another row type. `part` extracts the `Row` to format.
    package func of<Other>(_ part: @escaping @Sendable (Other) -> Row) -> TableField<Other> {
        TableField<Other>(column: column) { cell(part($0)) }
    }
}

extension TextTable {
    /// A table with one line for each of `rows`.
    package init<Row>(_ rows: some Sequence<Row>, _ fields: [TableField<Row>]) {
        self.init(fields.map(\.column))
        for row in rows { append(fields.map { $0.cell(row) }) }
    }

    /// Lines such as `rows:    20`, in which the values begin at column `indent`.
    package static func lines(_ lines: [(name: String, value: String)], indent: Int) -> String {
        lines.map { name, value in
            "\(name):" + String(repeating: " ", count: indent - 1 - name.count) + value.printable + "\n"
        }.joined()
    }
}

extension Quantity {
    /// A number of things, such as `1 worker` or `3 workers`.
    package static func plural(_ count: Int, _ noun: String) -> String { "\(count) \(noun)\(count == 1 ? "" : "s")" }

    /// The last things of a list, such as `the last feature` or `the last 3 features`.
    package static func last(_ count: Int, _ noun: String) -> String {
        "the last " + (count == 1 ? noun : plural(count, noun))
    }
}
