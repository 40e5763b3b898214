// Converts records to CSV for other programs.

import FoundationEssentials
import Measurement
import Platform

/// Comma-separated values with one line per record.
package enum CSVText {
    /// Returns a header line, then one line for each record in `rows`.
    ///
    /// Columns have the names of the JSON keys, in alphabetical order. The key of a nested value is written with a dot,
    /// as in `settings.workers`. Lists are left out. Missing values, null, NaN and infinity become empty fields. Texts
    /// are in quotes.
    package static func text(of rows: [some Encodable]) throws -> String {
        let lines = try rows.map { row in
            var cells: [String: any CSVValue] = [:]
            let json = try JSONOutput.text(of: row)
            add(try JSONDecoder().decode(UntypedValue.self, from: Data(json.utf8)), named: "", to: &cells)
            return cells
        }
        let names = Set(lines.flatMap(\.keys)).sorted()
        return CSVRow.text(names) + lines.map { line in CSVRow.text(names.map { line[$0] ?? "" }) }.joined()
    }

    private static func add(_ value: UntypedValue, named name: String, to cells: inout [String: any CSVValue]) {
        switch value {
        case .object(let object):
            for (key, value) in object { add(value, named: name.isEmpty ? key : "\(name).\(key)", to: &cells) }
        case .text(let text): cells[name] = CSVCell(quoting: text)
        case .flag(let flag): cells[name] = flag
        case .integer(let number): cells[name] = number
        case .unsigned(let number): cells[name] = number
        case .number(let number): cells[name] = CSVCell(number: "\(number)")
        case .null: cells[name] = ""
        case .list: break
        }
    }
}
