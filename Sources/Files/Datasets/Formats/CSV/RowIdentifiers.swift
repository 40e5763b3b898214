// Finds columns that only identify the rows of a table. The reading thread calls it, and all cores compare.

internal import Platform

extension TableFields {
    /// The minimum number of rows for detecting a row-number column. Fewer values may be consecutive by chance.
    private static let leastRowsToCount = 10

    /// From this value on, a Double cannot hold every integer, so different IDs may round to the same number.
    private static let exactIntegerLimit = 0x1p53

    /// Drops a feature that is just the row number, because it would reveal the class in a file sorted by class.
    /// `leftOut` is the number of rows that were dropped earlier and have left gaps in the numbering.
    func removeRowNumbers(leftOut: Int) throws(InputError) {
        for k in possibleRowNumbers where try isRowNumber(k, fileRows: Double(rowCount + leftOut)) {
            let verb = column(k).range.greatest >= Self.exactIntegerLimit ? "identifies" : "counts"
            return remove(
                feature: k, because: "only \(verb) the rows and is left out; rename it to use it as a feature")
        }
    }

    /// Drops each column of strings in which no string repeats, provided that most rows have a value.
    func removeUniqueTexts() {
        for k in (0..<width).reversed() where width > 1 && rowCount >= Self.leastRowsToCount {
            guard let counts = texts(ofFeature: k)?.table.counts, !isDeclaredCategorical(k) else { continue }
            guard 2 * counts.count > rowCount, counts.max() == 1 else { continue }
            remove(
                feature: k, because: "has a different text in each row and is left out; \(Setting.category) keeps it")
        }
    }

    /// Leaves out a column `id` with a different whole number in each row, as in a sample of a log.
    func removeUniqueNumbers() throws(InputError) {
        for k in possibleRowNumbers.filter(isCalledID) where try column(k).hasDistinctIntegers() {
            return remove(
                feature: k,
                because: "has a different number in each row and is left out; rename it to use it as a feature")
        }
    }

    private var possibleRowNumbers: [Int] {
        if rowCount < Self.leastRowsToCount || width < 2 { return [] }
        return (0..<width).filter {
            layout.possibleRowNumbers.contains(layout.features[$0]) && texts(ofFeature: $0) == nil
        }
    }

    private func isCalledID(_ k: Int) -> Bool { name(ofFeature: k).lowercased() == "id" }

    private func column(_ k: Int) -> NumberColumn {
        unsafe NumberColumn(first: values.pointer + k, width: width, rowCount: rowCount)
    }

    /// Whether feature k only numbers the rows. `fileRows` is the number of rows, including those that were dropped.
    private func isRowNumber(_ k: Int, fileRows: Double) throws(InputError) -> Bool {
        let numbers = column(k)
        let (least, greatest) = numbers.range
        let hasNarrowRange = greatest - least < fileRows
        let isCounting = hasNarrowRange && numbers.risesInWholeSteps
        // The index of a shuffled or filtered data frame is not consecutive, but its numbers are still distinct.
        if layout.features[k] == 0 && layout.hasIndexColumn {
            return isCounting ? true : try numbers.hasDistinctIntegers()
        }
        let areRowIndices = least >= 0 && least == least.rounded() && greatest <= fileRows
        guard isCalledID(k) else { return isCounting && areRowIndices }
        // An `id` column may start at any number. Very large IDs may round to the same Double, so allow some repeats.
        if greatest >= Self.exactIntegerLimit { return try 2 * numbers.repeats() < rowCount }
        if isCounting { return true }
        return hasNarrowRange ? try numbers.hasDistinctIntegers() : false
    }
}

/// A view of one numeric column. The table's fields must outlive it.
@safe private struct NumberColumn {
    let first: UnsafeMutablePointer<Double>
    let width: Int
    let rowCount: Int

    private subscript(row: Int) -> Double { unsafe first[row * width] }

    /// The least and the greatest number, without missing values.
    var range: (least: Double, greatest: Double) {
        let ranges = Blocks.map(of: rowCount, length: Blocks.shortLength) { rows in
            rows.reduce((least: Double.infinity, greatest: -Double.infinity)) { range, row in
                (.minimum(range.least, self[row]), .maximum(range.greatest, self[row]))
            }
        }
        return (ranges.map(\.least).min()!, ranges.map(\.greatest).max()!)
    }

    var risesInWholeSteps: Bool {
        let firstException = Blocks.firstIndex(of: rowCount - 1, length: Blocks.shortLength) { row in
            let step = self[row + 1] - self[row]
            return !(step >= 1 && step == step.rounded())
        }
        return firstException == nil
    }

    /// The number of rows whose value also occurs in an earlier row.
    func repeats() throws(InputError) -> Int {
        // Adding 0 turns -0 into 0, so that both have the same bit pattern.
        try KeySet(count: rowCount) { self[$0].isNaN ? nil : (self[$0] + 0).bitPattern }.repeats
    }

    func hasDistinctIntegers() throws(InputError) -> Bool {
        let firstFraction = Blocks.firstIndex(of: rowCount, length: Blocks.shortLength) {
            self[$0] != self[$0].rounded()
        }
        return firstFraction == nil ? try repeats() == 0 : false
    }
}
