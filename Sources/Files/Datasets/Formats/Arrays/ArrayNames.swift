// Reads the names that a program gives to the columns of its array. The reading thread uses this code.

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

    /// Returns `rows` with the names in `json`, and the format of the CSV table that they stand for.
    static func naming(_ rows: DenseDataset, json: NumberArray) throws(InputError) -> (DenseDataset, TableDialect) {
        guard let names = try? JSONDecoder().decode(Self.self, from: json.bytes), names.fit(rows) else {
            throw InputError(at: json.name, found: "unusable names", expected: "a distinct name for each column")
        }
        let all = names.columns + [names.label]
        let named = DenseDataset(
            name: rows.name, columns: zip(names.columns, rows.columns).map { DenseColumn(name: $0, kind: $1.kind) },
            labelName: names.label, classNames: names.classes, values: rows.values, labels: rows.labels,
            fileColumns: all, groups: rows.groups)
        let spelling = TableDialect(
            separator: UInt8(ascii: ","), isSeparatorGiven: false, columns: all, hasNames: true, hasDecimalComma: false)
        return (named, spelling)
    }

    private func fit(_ rows: DenseDataset) -> Bool {
        guard columns.count == rows.columnCount, Set(columns + [label]).count == columns.count + 1,
            let labels = rows.labelSummary()
        else { return false }
        guard let classes else { return true }
        return Set(classes).count == classes.count && labels.areIndices(of: classes)
    }
}

extension LabelSummary {
    /// Whether each label is the index of one of the classes.
    package func areIndices(of classes: [String]) -> Bool {
        guard case .distinct(let counts) = self else { return false }
        return counts.allSatisfy {
            guard let index = Int(exactly: $0.label.value) else { return false }
            return classes.indices.contains(index)
        }
    }
}

extension DeclaredLabels {
    /// Reads the type of a program's labels, which is JSON in the array named `key`. Nil if there is no such array.
    static func read(_ arrays: LentArrays) throws(InputError) -> DeclaredLabels? {
        var json: Data?
        try arrays.forEachArray { array throws(InputError) in
            if array.key == key { json = try array.numbers().bytes }
        }
        guard let json else { return nil }
        if let declared = DeclaredLabels(json: json) { return declared }
        throw InputError(at: arrays.name, found: "unusable classes", expected: "a distinct name for each class")
    }
}

extension NumberArray {
    fileprivate var bytes: Data { Data((0..<rowCount * columnCount).map { UInt8(exactly: values[$0]) ?? 0 }) }
}
