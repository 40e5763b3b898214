// Computes the mean, the standard deviation and the range of each column of a dense data set. One thread calls it,
// and all cores make two passes over the rows.

internal import Platform

/// Statistics of the values of a column; missing values are left out.
package struct ColumnStatistics: Sendable, Equatable {
    /// The number of missing values.
    package let missing: Int
    /// The mean, or 0 if all values are missing. The deviation, the minimum and the maximum are then 0 too.
    package let mean: Double
    /// The standard deviation, with the number of values as the divisor; exactly 0 if all values are equal.
    package let deviation: Double
    /// The smallest value, as in the file. A 32-bit float is converted through its shortest decimal form, so that 0.1
    /// stays 0.1.
    package let minimum: Double
    package let maximum: Double

    package init(missing: Int, mean: Double, deviation: Double, minimum: Double, maximum: Double) {
        self.missing = missing
        self.mean = mean
        self.deviation = deviation
        self.minimum = minimum
        self.maximum = maximum
    }
}

extension ColumnStatistics {
    /// The statistics of a column with few distinct values, from each value and the number of rows that have it.
    fileprivate init(_ counts: [(rows: Int, value: Double)], rowCount: Int) {
        let present = counts.filter { !$0.value.isNaN }
        let rows = present.reduce(0) { $0 + $1.rows }
        guard rows > 0 else {
            self.init(missing: rowCount, mean: 0, deviation: 0, minimum: 0, maximum: 0)
            return
        }
        let mean = present.reduce(0.0) { $0 + Double($1.rows) * $1.value } / Double(rows)
        let squares = present.reduce(0.0) { $0 + Double($1.rows) * ($1.value - mean) * ($1.value - mean) }
        self.init(
            missing: rowCount - rows, mean: mean,
            deviation: present.count == 1 ? 0 : (squares / Double(rows)).squareRoot(),
            minimum: present.map(\.value).min()!, maximum: present.map(\.value).max()!)
    }
}

extension DenseDataset {
    /// The statistics of each column; sums are in `Double`.
    package func columnStatistics() -> [ColumnStatistics] {
        defer { withExtendedLifetime(self) {} }
        if let packing { return statistics(of: packing) }
        return storedStatistics()
    }

    /// The statistics of the numbers as stored: one entry for each column, or for each field of `packing`.
    private func storedStatistics() -> [ColumnStatistics] {
        switch values {
        case .bytes(let pages, let divisor):
            precondition(divisor == 1, "the pixels are already scaled")
            return unsafe Self.statistics(pages.buffer.pointer, rowCount, width: storedWidth)
        case .floats(let pages): return unsafe Self.statistics(pages.buffer.pointer, rowCount, width: storedWidth)
        case .doubles(let pages): return unsafe Self.statistics(pages.buffer.pointer, rowCount, width: storedWidth)
        }
    }

    /// The statistics of packed rows, in which one stored number (a field) stands for all one-hot indicators of a
    /// categorical column. That number is the category, or -1 for an unknown one, or NaN if it is missing.
    private func statistics(of packing: PackedColumns) -> [ColumnStatistics] {
        let stored = storedStatistics()
        // Count the rows of each category.
        let values = unsafe values.numbers
        let fields = packing.fields
        let categoricalFields = fields.indices.filter { fields[$0].categories != nil }
        let blocks = Blocks.map(of: rowCount, length: Blocks.usualLength / 2) { rows in
            var counts = [Int](repeating: 0, count: packing.width)
            for row in rows {
                for k in categoricalFields {
                    let value = unsafe values[row * fields.count + k]
                    if value >= 0 { counts[fields[k].first + Int(value)] += 1 }
                }
            }
            return counts
        }
        let counts = (0..<packing.width).map { column in blocks.reduce(0) { $0 + $1[column] } }
        return zip(packing.fields, stored).flatMap { field, stored -> [ColumnStatistics] in
            if field.categories == nil { return [stored] }
            return field.indicators.map { column in
                let category = column - field.first
                let rowsInCategory = counts[column]
                // An indicator has three values: for rows with its category, with another one, and with none.
                let parts = [
                    (rowsInCategory, packing.indicator(column, category, of: Double(category))),
                    (rowCount - rowsInCategory - stored.missing, packing.indicator(column, category, of: -1)),
                    (stored.missing, packing.indicator(column, category, of: .nan)),
                ]
                return ColumnStatistics(parts.filter { $0.0 > 0 }, rowCount: rowCount)
            }
        }
    }

    fileprivate static func statistics<Value: DenseElement>(
        _ values: UnsafePointer<Value>, _ rowCount: Int, width: Int
    ) -> [ColumnStatistics] {
        // Sum the differences from the first row, so that a column far from 0 loses no precision.
        let origins = (0..<width).map { c in unsafe values[c].number.isNaN ? 0 : values[c].number }
        let totals = tiles(rowCount, width) { unsafe Self.totals(values, $0, $1, width: width, origins) }
        let counts = totals.map { blocks in blocks.reduce(0) { $0 + $1.count } }
        let means = (0..<width).map { c -> Double in
            if counts[c] == 0 { return 0 }
            let sum: Double = totals[c].reduce(0) { $0 + $1.sum }
            return origins[c] + sum / Double(counts[c])
        }
        let squares = tiles(rowCount, width) { unsafe sumSquares(values, $0, $1, width: width, means) }
        return (0..<width).map { c in
            if counts[c] == 0 {
                return ColumnStatistics(missing: rowCount, mean: 0, deviation: 0, minimum: 0, maximum: 0)
            }
            let least = totals[c].map(\.least).min()!
            let greatest = totals[c].map(\.greatest).max()!
            // Detect a constant column from its range, because its rounded mean may differ from its value.
            let isConstant = least == greatest
            return ColumnStatistics(
                missing: rowCount - counts[c], mean: isConstant ? least.number : means[c],
                deviation: isConstant ? 0 : (squares[c].reduce(0, +) / Double(counts[c])).squareRoot(),
                minimum: Double("\(least)")!, maximum: Double("\(greatest)")!)
        }
    }

    /// Runs `body` on tiles of rows and columns, and returns for each column one result per block of rows.
    ///
    /// The columns are divided too, so that all cores have work even if there are only a few long rows.
    private static func tiles<Result>(
        _ rowCount: Int, _ width: Int, _ body: (_ rows: Range<Int>, _ columns: Range<Int>) -> [Result]
    ) -> [[Result]] {
        let tileRows = Blocks.usualLength
        let tileColumns = 64
        let tilesDown = (rowCount + tileRows - 1) / tileRows
        let tilesAcross = (width + tileColumns - 1) / tileColumns
        let tilesPerTask = Blocks.length(forRowsOf: min(rowCount, tileRows) * min(width, tileColumns))
        let results = Blocks.elements(of: tilesDown * tilesAcross, length: tilesPerTask) { tile in
            let row = tile / tilesAcross * tileRows
            let column = tile % tilesAcross * tileColumns
            return body(row..<min(rowCount, row + tileRows), column..<min(width, column + tileColumns))
        }
        return (0..<width).map { column in
            let (across, columnInTile) = column.quotientAndRemainder(dividingBy: tileColumns)
            return (0..<tilesDown).map { down in results[down * tilesAcross + across][columnInTile] }
        }
    }

    // Both loops use spans without checks: checking each access to an array would cost more than the sum.
    // `value == value` is false only for NaN, which marks a missing value.

    private static func totals<Value: DenseElement>(
        _ values: UnsafePointer<Value>, _ rows: Range<Int>, _ columns: Range<Int>, width: Int, _ origins: [Double]
    ) -> [(count: Int, sum: Double, least: Value, greatest: Value)] {
        var counts = [Int](repeating: 0, count: columns.count)
        var sums = [Double](repeating: 0, count: columns.count)
        var least = [Value](repeating: .highest, count: columns.count)
        var greatest = [Value](repeating: .lowest, count: columns.count)
        unsafe sum(values + columns.lowerBound, rows, width, Array(origins[columns]), &counts, &sums, &least, &greatest)
        return counts.indices.map { (counts[$0], sums[$0], least[$0], greatest[$0]) }
    }

    private static func sum<Value: DenseElement>(
        _ values: UnsafePointer<Value>, _ rows: Range<Int>, _ width: Int, _ origins: [Double], _ counts: inout [Int],
        _ sums: inout [Double], _ least: inout [Value], _ greatest: inout [Value]
    ) {
        let origins = origins.span
        var counts = counts.mutableSpan
        var sums = sums.mutableSpan
        var least = least.mutableSpan
        var greatest = greatest.mutableSpan
        for row in rows {
            let rowValues = unsafe values + row * width
            for c in 0..<origins.count {
                let value = unsafe rowValues[c]
                let isPresent = value == value
                unsafe counts[unchecked: c] &+= isPresent ? 1 : 0
                unsafe sums[unchecked: c] += isPresent ? value.number - origins[unchecked: c] : 0
                let low = unsafe least[unchecked: c]
                let high = unsafe greatest[unchecked: c]
                unsafe least[unchecked: c] = value < low ? value : low
                unsafe greatest[unchecked: c] = value > high ? value : high
            }
        }
    }

    private static func sumSquares<Value: DenseElement>(
        _ values: UnsafePointer<Value>, _ rows: Range<Int>, _ columns: Range<Int>, width: Int, _ allMeans: [Double]
    ) -> [Double] {
        let ownMeans = Array(allMeans[columns])
        let means = ownMeans.span
        var sums = [Double](repeating: 0, count: columns.count)
        var squares = sums.mutableSpan
        for row in rows {
            let rowValues = unsafe values + row * width + columns.lowerBound
            for c in 0..<means.count {
                let value = unsafe rowValues[c]
                let difference = unsafe value == value ? value.number - means[unchecked: c] : 0
                unsafe squares[unchecked: c] += difference * difference
            }
        }
        return sums
    }
}

extension LabelPages {
    var statistics: ColumnStatistics {
        defer { withExtendedLifetime(self) {} }
        if let doubles = unsafe doubles { return unsafe DenseDataset.statistics(doubles, count, width: 1)[0] }
        return unsafe DenseDataset.statistics(buffer.pointer, count, width: 1)[0]
    }
}
