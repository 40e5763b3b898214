// Estimates the largest curvature of a linear model from a sample of its rows. The coordinator's thread uses this code.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform

/// An evenly spaced sample of the rows. Each row includes a 1 for the intercept. Only the columns that occur in the
/// sample are stored, so the cost does not depend on the number of features.
struct RowSample {
    /// The approximate number of nonzeros in the sample. The sample has between 256 and 4,096 rows.
    private static let targetNonzeros = 1 << 16
    private static let powerIterations = 17
    /// The approximate number of nonzeros that a thread takes at a time.
    private static let nonzerosPerBlock = 4_096

    /// Where each row begins in `entries`, and where the last one ends.
    private var starts = [0]
    private var entries: [(column: Int, value: Double)] = []
    private var columnCount = 0
    private var rowCount: Int { starts.count - 1 }
    /// The share of the rows that have the most frequent label.
    let largestClassShare: Double

    init(_ rows: LinearRows) throws(InputError) {
        let reader = try RowReader(rows)
        // Estimate the length of a row from 16 of them.
        let rowLength = (0..<16).reduce(1) { $0 + reader.load($1 * rows.count / 16).count } / 16
        let count = min(rows.count, max(256, min(4_096, Self.targetNonzeros / max(1, rowLength))))
        var numbers = ColumnNumbers()
        var labels: [Float: Int] = [:]
        for index in (0..<count).lazy.map({ $0 * rows.count / count }) {
            let row = reader.load(index)
            for n in 0..<row.count where row.value(n) != 0 {
                entries.append((numbers.number(of: row.column(n)), row.value(n)))
            }
            starts.append(entries.count)
            labels[reader.label(index), default: 0] += 1
        }
        columnCount = numbers.count
        largestClassShare = Double(labels.values.max() ?? 0) / Double(count)
    }

    var meanNormSquared: Double { entries.reduce(0) { $0 + $1.value * $1.value } / Double(rowCount) }

    /// Scales each column so that the mean of its squares is 1.
    mutating func normaliseColumns() {
        var squares = [Double](repeating: 0, count: columnCount)
        for (column, value) in entries { squares[column] += value * value / Double(rowCount) }
        for index in entries.indices { entries[index].value /= squares[entries[index].column].squareRoot() }
    }

    /// The largest eigenvalue of the mean of x x^T, by power iteration. The iteration starts from a random vector. The
    /// mean row would be a bad start, because in centred data it is an eigenvector of a smaller eigenvalue.
    var largestEigenvalue: Double {
        var stream = RandomStream(seed: 0, for: .theory)
        var vector = (0..<columnCount).map { _ in stream.nextUnitDouble() }
        var eigenvalue = 0.0
        let (columnStarts, byColumn) = transposed
        let rowsPerBlock = 1 + Self.nonzerosPerBlock * starts.count / (entries.count + 1)
        let columnsPerBlock = 1 + Self.nonzerosPerBlock * columnCount / (entries.count + 1)
        for _ in 0..<Self.powerIterations {
            // With the rows as a matrix X, `products` is X vector, and `next` is X^T X vector.
            let products = Blocks.elements(of: rowCount, length: rowsPerBlock) { row in
                var product = 0.0
                for k in starts[row]..<starts[row + 1] { product += entries[k].value * vector[entries[k].column] }
                return product
            }
            let next = Blocks.elements(of: columnCount, length: columnsPerBlock) { column in
                var sum = 0.0
                for k in columnStarts[column]..<columnStarts[column + 1] {
                    sum += products[byColumn[k].row] * byColumn[k].value
                }
                return sum
            }
            let length = next.reduce(0) { $0 + $1 * $1 }.squareRoot()
            guard length > 0 else { return 0 }
            eigenvalue = length / Double(rowCount)
            vector = next.map { $0 / length }
        }
        return eigenvalue
    }

    /// The entries column by column, and where each column begins.
    private var transposed: (starts: [Int], entries: [(row: Int, value: Double)]) {
        var columnStarts = [Int](repeating: 0, count: columnCount + 1)
        for entry in entries { columnStarts[entry.column + 1] += 1 }
        for column in 0..<columnCount { columnStarts[column + 1] += columnStarts[column] }
        var next = columnStarts
        var byColumn = Array(repeating: (row: 0, value: 0.0), count: entries.count)
        for row in 0..<rowCount {
            for (column, value) in entries[starts[row]..<starts[row + 1]] {
                byColumn[next[column]] = (row, value)
                next[column] += 1
            }
        }
        return (columnStarts, byColumn)
    }
}

/// Numbers columns in the order in which they first occur. A `Dictionary` takes ten times as long, for its strong hash.
private struct ColumnNumbers {
    private(set) var count = 0
    /// A table with linear probing. Free slots have the column -1.
    private var slots = Array(repeating: (column: -1, number: 0), count: 1 << 16)

    mutating func number(of column: Int) -> Int {
        let place = place(of: column)
        if slots[place].column == column { return slots[place].number }
        slots[place] = (column, count)
        count += 1
        let isCrowded = 4 * count > 3 * slots.count
        if isCrowded {
            let old = slots
            slots = Array(repeating: (column: -1, number: 0), count: 4 * old.count)
            for slot in old where slot.column >= 0 { slots[self.place(of: slot.column)] = slot }
        }
        return count - 1
    }

    /// The slot that has `column`, or else the free slot for it.
    private func place(of column: Int) -> Int {
        // Fibonacci hashing.
        var place = Int((UInt64(column) &* 0x9E37_79B9_7F4A_7C15) >> 32) & (slots.count - 1)
        while slots[place].column != column && slots[place].column >= 0 { place = (place + 1) & (slots.count - 1) }
        return place
    }
}

extension LinearRows {
    /// An estimate of the largest eigenvalue of the objective's Hessian.
    ///
    /// The curvature of softmax along the scores is about the share of the most frequent class. The hinge loss is
    /// treated as the logistic loss, which has a similar shape.
    func largestCurvature() throws(InputError) -> Double {
        let sample = try RowSample(self)
        let lossCurvature: Double =
            if isSoftmax { min(0.5, sample.largestClassShare) } else if loss == .squared { 1 } else { 0.25 }
        return lossCurvature * sample.largestEigenvalue + l2
    }
}
