// Counts the labels of a data set.

internal import Platform

/// The labels of a data set: the distinct ones with their counts, or only their range if there are too many to be
/// classes.
package enum LabelSummary: Sendable, Equatable {
    /// A distinct label and the number of rows that have it.
    package struct Count: Sendable, Equatable {
        package let label: Label
        package let rows: Int

        package init(label: Label, rows: Int) {
            self.label = label
            self.rows = rows
        }
    }

    /// At most `limit` distinct labels, ascending.
    case distinct([Count])
    /// More than `limit` distinct labels.
    case real(minimum: Label, maximum: Label, mean: Double)

    /// The largest number of distinct labels that can be classes. With more, the labels count as real numbers.
    package static let limit = 1_000
}

extension LabelSummary {
    private static let blockRows = 1 << 15
    /// Labels in this range are counted in an array. That is much faster than hashing, and covers most classes.
    private static let tabulated = -1..<255

    /// Counts the labels, which must be finite.
    package init(of labels: LabelPages) {
        defer { withExtendedLifetime(labels) {} }
        let view = unsafe labels.view
        var counts: [Label: Int] = [:]
        for block in Blocks.map(of: labels.count, length: Self.blockRows, { unsafe Self.counts(view, $0) }) {
            counts.merge(block, uniquingKeysWith: +)
            if counts.count > Self.limit {
                unsafe self = Self.realSummary(view, count: labels.count)
                return
            }
        }
        self = .distinct(counts.map { Count(label: $0.key, rows: $0.value) }.sorted { $0.label < $1.label })
    }

    /// How many of these rows have each label. Stops early once there are more than `limit` labels.
    private static func counts(_ labels: LabelView, _ rows: Range<Int>) -> [Label: Int] {
        let first = tabulated.lowerBound
        let end = tabulated.upperBound
        var table = [Int](repeating: 0, count: tabulated.count)
        var counts: [Label: Int] = [:]
        for row in rows {
            let label = unsafe labels[row]
            if label.value >= Double(first), label.value < Double(end), label.isWhole {
                table[Int(label.value) &- first] &+= 1
            } else {
                counts[label, default: 0] += 1
                if counts.count > limit { break }
            }
        }
        for (whole, rows) in zip(tabulated, table) where rows > 0 { counts[Label(Double(whole))] = rows }
        return counts
    }

    /// The `.real` summary of `count` labels: their minimum, maximum and mean.
    private static func realSummary(_ labels: LabelView, count: Int) -> LabelSummary {
        let blocks = Blocks.map(of: count) { rows in
            let first = unsafe labels[rows.lowerBound]
            var running = (least: first, greatest: first, sum: 0.0)
            for row in rows {
                let label = unsafe labels[row]
                running.least = min(running.least, label)
                running.greatest = max(running.greatest, label)
                running.sum += label.value
            }
            return running
        }
        return .real(
            minimum: blocks.map(\.least).min()!, maximum: blocks.map(\.greatest).max()!,
            mean: blocks.reduce(0) { $0 + $1.sum } / Double(count))
    }
}

extension LabelSummary {
    /// Whether all rows have the same label, and it looks like a quantity. The values -1, 0 and 1 look like a class
    /// instead.
    package var isOneMeasurement: Bool {
        guard case .distinct(let counts) = self, counts.count == 1 else { return false }
        return ![-1, 0, 1].contains(counts[0].label.value)
    }

    /// Whether the labels are classes, by the rule for tables and arrays.
    package func areClassesOfTable(rowCount: Int) -> Bool {
        !isOneMeasurement && areClasses(few: 2, first: 0...1, rowCount: rowCount)
    }

    /// Whether the labels are classes rather than counts, years or measurements.
    ///
    /// With up to `few` distinct labels, they always are. With more, all of these must hold:
    ///
    /// - The labels are integers, and at most 100 are distinct.
    /// - The smallest label is in `first`.
    /// - At least 90% of the integers between the smallest and the largest label occur.
    /// - There are at least two rows per label on average.
    package func areClasses(few: Int, first: ClosedRange<Double>, rowCount: Int) -> Bool {
        guard case .distinct(let counts) = self, let least = counts.first?.label, let greatest = counts.last?.label
        else { return false }
        if counts.count <= few { return true }
        let range = greatest.value - least.value + 1
        let hasFewGaps = 10 * Double(counts.count) >= 9 * range
        let labelsRepeat = 2 * counts.count <= rowCount
        return counts.count <= 100 && first.contains(least.value) && hasFewGaps && labelsRepeat
            && counts.allSatisfy { $0.label.isWhole }
    }
}

extension SparseDataset {
    /// Counts the labels in one pass.
    package func labelSummary() -> LabelSummary { labels.summary }
}
