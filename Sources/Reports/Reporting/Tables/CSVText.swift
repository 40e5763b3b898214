// Converts records to CSV for other programs.

import FoundationEssentials
import Platform

/// Comma-separated values with one line per record.
@_documentation(visibility: internal)
public enum CSVText {
    /// Returns a header line, then one line for each record in `rows`.
    ///
    /// Columns have the names of the JSON keys, in alphabetical order. The key of a nested value is written with a dot,
    /// as in `settings.workers`. Lists are left out. Missing values, null, NaN and infinity become empty fields. Texts
    /// are in quotes.
    public static func text(of rows: [some Encodable]) throws -> String {
        let lines = try rows.map { row in
            var fields: [String: String] = [:]
            try JSONDecoder().decode(Field.self, from: Data(JSONOutput.text(of: row).utf8)).add(to: &fields, named: "")
            return fields
        }
        let names = Set(lines.flatMap(\.keys)).sorted()
        return names.joined(separator: ",") + "\n"
            + lines.map { line in names.map { line[$0] ?? "" }.joined(separator: ",") + "\n" }.joined()
    }

    /// A JSON value.
    private enum Field: Decodable {
        case object([String: Field])
        case text(String)
        /// A number or a truth value, as text.
        case number(String)
        case none
        case list

        init(from decoder: any Decoder) throws {
            let value = try decoder.singleValueContainer()
            if let object = try? value.decode([String: Field].self) {
                self = .object(object)
            } else if let text = try? value.decode(String.self) {
                self = .text(text)
            } else if let truth = try? value.decode(Bool.self) {
                self = .number("\(truth)")
            } else if let whole = try? value.decode(Int.self) {
                self = .number("\(whole)")
            } else if let seed = try? value.decode(UInt64.self) {
                self = .number("\(seed)")
            } else if let number = try? value.decode(Double.self) {
                self = .number("\(number)")
            } else {
                self = value.decodeNil() ? .none : .list
            }
        }

        func add(to fields: inout [String: String], named name: String) {
            switch self {
            case .object(let object):
                for (key, value) in object { value.add(to: &fields, named: name.isEmpty ? key : "\(name).\(key)") }
            case .text(let text):
                fields[name] = "\"" + text.withoutFormula.replacing(scalar: "\"", with: "\"\"") + "\""
            case .number(let text): fields[name] = text
            case .none: fields[name] = ""
            case .list: break
            }
        }
    }
}
