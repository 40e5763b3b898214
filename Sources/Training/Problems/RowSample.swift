// Estimates the largest curvature of a linear model from a sample of its rows. The coordinator's thread uses this code.

internal import Kernels
internal import Objectives
internal import Platform

/// An evenly spaced sample of the rows. Each row includes a 1 for the intercept. Only the columns that occur in the
/// sample are stored, so the cost does not depend on the number of features.
struct RowSample {
    /// The approximate number of nonzeros in the sample. The sample has between 256 and 4,096 rows.
    private static let values = 1 << 16
    private static let iterations = 16

    private var starts = [0]
    private var entries: [(column: Int, value: Double)] = []
    private var columnCount = 0
    /// The share of the rows that have the most frequent label.
    let largestClassShare: Double

    init(_ rows: LinearRows) throws(InputError) {
        let reader = try RowReader(rows)
        let perRow = (0..<16).reduce(1) { $0 + reader.load($1 * rows.count / 16).count } / 16
        let count = min(rows.count, max(256, min(4_096, Self.values / max(1, perRow))))
        var numbers: [Int: Int] = [:]
        var labels: [Float: Int] = [:]
        for index in (0..<count).lazy.map({ $0 * rows.count / count }) {
            let row = reader.load(index)
            for n in 0..<row.count where row.value(n) != 0 {
                let column = numbers[row.column(n)] ?? numbers.count
                if column == numbers.count { numbers[row.column(n)] = column }
                entries.append((column, row.value(n)))
            }
            starts.append(entries.count)
            labels[reader.label(index), default: 0] += 1
        }
        columnCount = numbers.count
        largestClassShare = Double(labels.values.max() ?? 0) / Double(count)
    }

    var meanNormSquared: Double { entries.reduce(0) { $0 + $1.value * $1.value } / Double(starts.count - 1) }

    /// Scales each column so that the mean of its squares is 1.
    mutating func normaliseColumns() {
        var squares = [Double](repeating: 0, count: columnCount)
        for (column, value) in entries { squares[column] += value * value / Double(starts.count - 1) }
        for index in entries.indices { entries[index].value /= squares[entries[index].column].squareRoot() }
    }

    /// The largest eigenvalue of the mean of x x^T, by power iteration. The iteration starts from a random vector. The
    /// mean row would be a bad start, because in centred data it is an eigenvector of a smaller eigenvalue.
    var largestEigenvalue: Double {
        var stream = RandomStream(seed: 0, for: .theory)
        var vector = (0..<columnCount).map { _ in stream.nextUnitDouble() }
        var eigenvalue = 0.0
        for _ in 0...Self.iterations {
            var sum = [Double](repeating: 0, count: columnCount)
            for (start, end) in zip(starts, starts.dropFirst()) {
                var product = 0.0
                for k in start..<end { product += entries[k].value * vector[entries[k].column] }
                for k in start..<end { sum[entries[k].column] += product * entries[k].value }
            }
            let length = sum.reduce(0) { $0 + $1 * $1 }.squareRoot()
            guard length > 0 else { return 0 }
            eigenvalue = length / Double(starts.count - 1)
            vector = sum.map { $0 / length }
        }
        return eigenvalue
    }
}

extension LinearRows {
    /// An estimate of the largest eigenvalue of the objective's Hessian.
    ///
    /// The curvature of softmax along the scores is about the share of the most frequent class. The hinge loss is
    /// treated as the logistic loss, which has a similar shape.
    func largestCurvature() throws(InputError) -> Double {
        let sample = try RowSample(self)
        let alongScores = loss == nil ? min(0.5, sample.largestClassShare) : loss == .squared ? 1 : 0.25
        return alongScores * sample.largestEigenvalue + l2
    }
}
