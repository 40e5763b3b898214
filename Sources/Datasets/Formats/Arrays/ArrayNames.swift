// Reads the names that an NPZ file gives to its columns. The reading thread uses this code.

internal import FoundationEssentials
internal import Platform

/// The names of a data frame of numbers. The Python package passes such a frame as arrays, which is much faster than
/// text.
struct ArrayNames: Decodable {
    /// The array whose bytes are these names as JSON.
    static let key = "relaxed-frame"

    let columns: [String]
    let label: String
    /// The classes that the labels index; nil if the labels are numbers.
    let classes: [String]?

    /// Returns `rows` with the names in `json`, and the spelling of the table that they stand for.
    static func naming(_ rows: DenseDataset, json: NumberArray) throws(InputError) -> (DenseDataset, TableSpelling) {
        let bytes = (0..<json.rowCount * json.columnCount).map { UInt8(exactly: json.values[$0]) ?? 0 }
        guard let names = try? JSONDecoder().decode(Self.self, from: Data(bytes)), names.fit(rows) else {
            throw InputError(at: json.name, found: "unusable names", expected: "a distinct name for each column")
        }
        let all = names.columns + [names.label]
        let named = DenseDataset(
            name: rows.name, columns: zip(names.columns, rows.columns).map { DenseColumn(name: $0, kind: $1.kind) },
            labelName: names.label, classNames: names.classes, values: rows.values, labels: rows.labels,
            fileColumns: all, groups: rows.groups)
        let spelling = TableSpelling(
            separator: UInt8(ascii: ","), isSeparatorGiven: false, columns: all, hasNames: true, hasDecimalComma: false)
        return (named, spelling)
    }

    private func fit(_ rows: DenseDataset) -> Bool {
        guard columns.count == rows.columnCount, Set(columns + [label]).count == columns.count + 1,
            let labels = rows.labelSummary()
        else { return false }
        guard let classes else { return true }
        guard case .distinct(let counts) = labels, Set(classes).count == classes.count else { return false }
        return counts.allSatisfy { Int(exactly: $0.label.value).map(classes.indices.contains) == true }
    }
}
