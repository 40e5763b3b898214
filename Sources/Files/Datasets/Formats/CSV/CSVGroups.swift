// Groups the rows of a CSV file by the fields of one column. The reading thread uses it, and the workers parse the
// text.

internal import Platform

/// Reads a column as the names of groups. The column need not be a feature, and may have more distinct values than a
/// categorical feature can.
///
/// If all fields are numbers, they are compared as numbers, so `7` and `7.0` are one group. Otherwise, or if the column
/// is listed in `DenseReader.Options.categories`, they are compared as strings.
struct CSVGroups {
    let layout: CSVLayout
    /// The number of the column, from 0.
    let column: Int

    /// The distinct fields of a chunk.
    private struct Part {
        let bytes: Range<Int>
        /// The distinct fields; nil stands for a missing value.
        var fields: [Field?] = []
        /// For each row, its index in `fields`.
        var ofRow: [UInt32] = []
    }

    private struct Field {
        let text: String
        /// Nil if the text is not a number. A `Label` holds even 64-bit integers exactly.
        let number: Label?
    }

    /// - Precondition: `CSVParser.parse` has accepted the text.
    func read(
        _ text: UnsafeBufferPointer<UInt8>, _ chunks: [CSVChunk], name: String, team: WorkerTeam
    ) throws(InputError) -> RowGroups {
        var parts = chunks.map { Part(bytes: $0.text) }
        unsafe try team.parse(&parts, of: text, name: name) { base, part throws(CSVFault) in
            unsafe try parse(base, &part)
        }
        func hasOnlyNumbers(_ part: Part) -> Bool {
            part.fields.lazy.compactMap(\.self).allSatisfy { $0.number != nil }
        }
        return !layout.declaredCategorical.contains(column) && parts.allSatisfy(hasOnlyNumbers)
            ? try merge(parts, by: { $0.number! }, <)
            : try merge(parts, by: \.text) { $0.utf8.lexicographicallyPrecedes($1.utf8) }
    }

    private func parse(_ base: UnsafePointer<UInt8>, _ part: inout Part) throws(CSVFault) {
        var cursor = unsafe CSVCursor(
            base: base, end: base + part.bytes.upperBound, separator: layout.syntax.separator,
            p: base + part.bytes.lowerBound)
        var table = NameTable()
        while unsafe cursor.startRecord() {
            for k in layout.names.indices {
                let position = unsafe cursor.p - base
                let field = unsafe try cursor.field()
                _ = unsafe cursor.endRecord()
                if k != column { continue }
                let key = unsafe NameTable.key(field.text.baseAddress ?? base, field.text.count)
                // Validate each field the first time it is seen. A field that ends in a zero byte is always validated,
                // because its key equals that of the same field without the zero.
                let (number, isNew) = unsafe table.number(key, field.text)
                if unsafe isNew || field.text.last == 0, let found = unsafe field.fault {
                    throw unsafe CSVFault(
                        position: position, found: "\(quoted(Array(field.text))), \(found)", expected: CSVField.encoding
                    )
                }
                if isNew { unsafe part.fields.append(value(of: field)) }
                part.ofRow.append(number)
            }
        }
    }

    private func value(of field: CSVField) -> Field? {
        let syntax = layout.syntax
        if unsafe syntax.isMissing(field, in: column) { return nil }
        guard let value = unsafe syntax.number(field), value.isFinite,
            let remainder = unsafe Decimal.remainder(of: field.text, from: value)
        else { return unsafe Field(text: field.string, number: nil) }
        if syntax.missingNumbers.contains(value) { return nil }
        return unsafe Field(text: field.string, number: Label(value, remainder: remainder))
    }

    /// Makes one group for each key, named by its first field in the file. Missing values form a last, unnamed group.
    private func merge<Key: Hashable>(
        _ parts: [Part], by key: (Field) -> Key, _ precedes: (Key, Key) -> Bool
    ) throws(InputError) -> RowGroups {
        let name = layout.names[column]
        let missing: [String?] = parts.contains { $0.fields.contains { $0 == nil } } ? [nil] : []
        var texts: [Key: String] = [:]
        for part in parts {
            for case let field? in part.fields where texts[key(field)] == nil { texts[key(field)] = field.text }
            try RowGroups.check(texts.count + missing.count, in: name)
        }
        let sorted = texts.keys.sorted(by: precedes)
        let groupByKey = Dictionary(uniqueKeysWithValues: zip(sorted, UInt32(0)...))
        let groupsByPart = Blocks.elements(of: parts.count, length: 1) { k in
            let part = parts[k]
            let groups = part.fields.map { $0.flatMap { groupByKey[key($0)] } ?? UInt32(sorted.count) }
            return part.ofRow.map { groups[Int($0)] }
        }
        return RowGroups(
            column: name, values: sorted.map { texts[$0] } + missing, ofRow: Blocks.concatenated(groupsByPart))
    }
}
