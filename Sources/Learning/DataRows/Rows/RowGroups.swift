// Groups rows by their value in a column, for `--partition by:COLUMN`.

package import Platform

/// The distinct values of a column, and which of them each row has. Every value has at least one row.
package struct RowGroups: Sendable {
    /// The maximum number of groups, each of which becomes a worker.
    package static let limit = 65_536

    /// The column, as the user has named it.
    package let column: String
    /// The values in ascending order. Rows without a value form the last group, whose value is nil.
    package let values: [String?]
    /// For each row, the index of its value.
    package let ofRow: [UInt32]
    /// The number of additional values that occur only in held-out rows.
    package private(set) var heldOutValues = 0

    package var count: Int { values.count }

    package init(column: String, values: [String?], ofRow: [UInt32]) {
        self.column = column
        self.values = values
        self.ofRow = ofRow
    }

    /// Groups rows by a numeric column, in which NaN means a missing value. Throws if there are more than `limit`
    /// distinct values.
    package init(column: String, rowCount: Int, number: (_ row: Int) -> Label) throws(InputError) {
        var distinct: Set<Label> = []
        var hasMissing = false
        for row in 0..<rowCount {
            let number = number(row)
            if number.value.isNaN { hasMissing = true } else { distinct.insert(number) }
            try Self.check(distinct.count + (hasMissing ? 1 : 0), in: column)
        }
        let sorted = distinct.sorted()
        let groupOfValue = Dictionary(uniqueKeysWithValues: zip(sorted, UInt32(0)...))
        // Print a value as a Float if it is one. Otherwise 0.1 would appear as 0.10000000149011612.
        let texts = sorted.map { number -> String in
            guard !number.isWhole, let float = Float(exactly: number.value) else { return number.text }
            return "\(float)"
        }
        let missingGroup = UInt32(sorted.count)
        self.init(
            column: column, values: texts + (hasMissing ? [nil] : []),
            ofRow: (0..<rowCount).map { groupOfValue[number($0)] ?? missingGroup })
    }

    /// Groups rows by a column of floats. Throws if there are more than `limit` distinct values, or if they are so
    /// large that different integers may have been rounded to the same float.
    package init(column: String, floats: [Float]) throws(InputError) {
        if let large = floats.first(where: { $0.magnitude >= 0x1p24 }) {
            throw InputError(
                at: .partition, found: "the value \(Label(Double(large)).text) in column \(TextLines.shown(column))",
                expected: "numbers below 16777216, because 32-bit floats merge larger ones")
        }
        try self.init(column: column, rowCount: floats.count) { Label(Double(floats[$0])) }
    }

    /// Throws if `count` values are more than `limit`.
    package static func check(_ count: Int, in column: String) throws(InputError) {
        guard count > limit else { return }
        throw InputError(
            at: .partition, found: "more than \(limit) different values in column \(TextLines.shown(column))",
            expected: "at most \(limit), because each value gets a worker")
    }

    /// Throws unless there is one worker for each value.
    package func require(workers: Int) throws(InputError) {
        guard workers != count else { return }
        throw InputError(
            at: .workers, found: "\(workers)",
            expected: "\(count), one for each value of column \(TextLines.shown(column)) in the training rows, "
                + "or no \(Setting.workers)")
    }

    /// A checksum of the group of each row.
    package var checksum: UInt64 { unsafe ofRow.withUnsafeBytes { unsafe Checksum.of($0) } }

    /// Returns the groups for a selection of `count` rows, whose row k is row `row(k)` of the original. Groups that
    /// become empty are dropped.
    func copy(_ count: Int, row: (Int) -> Int) -> RowGroups {
        let oldGroupOfRow = (0..<count).map { Int(ofRow[row($0)]) }
        var hasRows = [Bool](repeating: false, count: values.count)
        for group in oldGroupOfRow { hasRows[group] = true }
        let kept = values.indices.filter { hasRows[$0] }
        var newGroups = [UInt32](repeating: 0, count: values.count)
        for (place, group) in kept.enumerated() { newGroups[group] = UInt32(place) }
        var copy = RowGroups(
            column: column, values: kept.map { values[$0] }, ofRow: oldGroupOfRow.map { newGroups[$0] })
        copy.heldOutValues = values.count - kept.count
        return copy
    }
}
