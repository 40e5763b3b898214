// Writes the rows of all CSV files.

/// A line of a CSV file.
package enum CSVRow {
    /// The values, separated by commas and followed by a newline.
    package static func text(_ values: [any CSVValue]) -> String {
        var line = ""
        for (column, value) in values.enumerated() {
            if column > 0 { line += "," }
            line += value.csvField
        }
        line += "\n"
        return line
    }
}

/// A value that can fill a field of a `CSVRow`.
package protocol CSVValue {
    /// The field as it stands in the file.
    var csvField: String { get }
}

/// A field with another spelling than its Swift type would have.
package struct CSVCell: CSVValue {
    package let csvField: String

    /// A number that the caller has formatted.
    package init(number: String) { csvField = number }

    /// A text that is always in quotes.
    package init(quoting text: String) { csvField = text.withoutFormula.inQuotes }

    /// The name of a class, a column or a user. A text that looks like a formula normally gets a leading apostrophe.
    /// Numbers such as `-1` and single signs get none: they are common names, and no spreadsheet evaluates them.
    package init(name: String) {
        let isHarmlessCharacter = name.utf8.count == 1 && name != "="
        let isHarmless = isHarmlessCharacter || Double(name)?.isFinite == true
        csvField = isHarmless ? name.inQuotesIfNeeded : name.csvField
    }
}

extension String: CSVValue {
    /// The text in quotes if it needs them, and escaped so that no spreadsheet reads it as a formula.
    package var csvField: String { withoutFormula.inQuotesIfNeeded }

    fileprivate var inQuotes: String { "\"" + replacing(scalar: "\"", with: "\"\"") + "\"" }
    fileprivate var inQuotesIfNeeded: String { utf8.contains { ",\";\t\n\r".utf8.contains($0) } ? inQuotes : self }
}

extension Int: CSVValue {
    package var csvField: String { description }
}

extension UInt64: CSVValue {
    package var csvField: String { description }
}

extension Bool: CSVValue {
    package var csvField: String { description }
}

extension Optional: CSVValue where Wrapped: CSVValue {
    /// Nil is an empty field.
    package var csvField: String { self?.csvField ?? "" }
}
