import Foundation
import Testing

/// Expects each of `lines` in `text`. A bar stands for the spaces between two columns.
func expectLines(_ text: String, _ lines: [String], at location: SourceLocation = #_sourceLocation) {
    let found = text.split(separator: "\n").map { line in
        line.split(separator: "  ").map { $0.drop { $0 == " " } }.filter { !$0.isEmpty }.joined(separator: "|")
    }
    #expect(lines.filter { !found.contains($0) } == [], "\(text)", sourceLocation: location)
}

/// Expects these numbers in a JSON text, to five digits. A key is a path such as `rows.0.bytes`.
func expectNumbers(_ json: String, _ expected: [String: Double], at location: SourceLocation = #_sourceLocation) throws
{
    let numbers = try decode(JSONNumbers.self, json).values
    for (path, value) in expected {
        let found = numbers[path] ?? .nan
        #expect(abs(found - value) <= 1e-5 * abs(value), "\(path) is \(found), not \(value)", sourceLocation: location)
    }
}

/// All numbers of a JSON value, by their paths.
struct JSONNumbers: Decodable {
    private(set) var values: [String: Double] = [:]

    init(from decoder: any Decoder) throws {
        let container = try decoder.singleValueContainer()
        var parts = (try? container.decode([String: JSONNumbers].self)) ?? [:]
        for (index, part) in ((try? container.decode([JSONNumbers].self)) ?? []).enumerated() {
            parts["\(index)"] = part
        }
        values[""] = try? container.decode(Double.self)
        for (key, part) in parts {
            for (path, value) in part.values { values[path.isEmpty ? key : "\(key).\(path)"] = value }
        }
    }
}
