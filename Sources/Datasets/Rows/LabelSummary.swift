// Counts the labels of a data set. Any thread may use it.

/// The labels of a data set: the distinct ones with their counts, or only their range if there are too many to be classes.
@_documentation(visibility: internal)
public enum LabelSummary: Sendable, Equatable {
    /// A distinct label and the number of rows that have it.
    public struct Count: Sendable, Equatable {
        public let label: Label
        public let rows: Int

        public init(label: Label, rows: Int) {
            self.label = label
            self.rows = rows
        }
    }

    /// At most `limit` distinct labels, ascending.
    case distinct([Count])
    /// More than `limit` distinct labels.
    case real(minimum: Label, maximum: Label, mean: Double)

    /// With more distinct labels than this, labels are real numbers rather than classes.
    public static let limit = 1_000
}

extension LabelSummary {
    /// Counts the labels, which must be finite.
    init(of labels: LabelPages) {
        var counts: [Label: Int] = [:]
        // The first four distinct labels go in an array, where a linear search is faster than hashing.
        var first: [(label: Label, rows: Int)] = []
        var run: (label: Label, rows: Int) = (0, 0)
        func count(_ run: (label: Label, rows: Int)) {
            if run.rows == 0 { return }
            if let place = first.firstIndex(where: { $0.label == run.label }) {
                first[place].rows += run.rows
            } else if first.count < 4 {
                first.append(run)
            } else {
                counts[run.label, default: 0] += run.rows
            }
        }
        for row in 0..<labels.count {
            let label = labels[row]
            if label == run.label {
                run.rows += 1
                continue
            }
            count(run)
            if counts.count > Self.limit { break }
            run = (label, 1)
        }
        count(run)
        for (label, rows) in first { counts[label] = rows }
        if counts.count > Self.limit {
            var (least, greatest, sum) = (labels[0], labels[0], 0.0)
            for row in 0..<labels.count {
                let label = labels[row]
                least = min(least, label)
                greatest = max(greatest, label)
                sum += label.value
            }
            self = .real(minimum: least, maximum: greatest, mean: sum / Double(labels.count))
        } else {
            self = .distinct(counts.map { Count(label: $0.key, rows: $0.value) }.sorted { $0.label < $1.label })
        }
    }
}

extension LabelSummary {
    /// Whether all rows have the same label, and it is not -1, 0 or 1, which look like a class.
    package var isOneMeasurement: Bool {
        guard case .distinct(let counts) = self, counts.count == 1 else { return false }
        return ![-1, 0, 1].contains(counts[0].label.value)
    }

    /// Whether these numbers in a table or an array are classes.
    package func areClassesOfTable(rowCount: Int) -> Bool {
        !isOneMeasurement && areClasses(few: 2, first: 0...1, rowCount: rowCount)
    }

    /// Whether the labels are classes rather than counts, years or measurements.
    ///
    /// Up to `few` distinct labels are always classes. More labels are classes if they are at most 100 integers, the
    /// smallest is in `first`, they cover at least 90% of their range, and there are at least two rows per label on
    /// average.
    func areClasses(few: Int, first: ClosedRange<Double>, rowCount: Int) -> Bool {
        guard case .distinct(let counts) = self, let least = counts.first?.label, let greatest = counts.last?.label
        else {
            return false
        }
        if counts.count <= few { return true }
        let range = greatest.value - least.value + 1
        return counts.count <= 100 && first.contains(least.value) && 10 * Double(counts.count) >= 9 * range
            && 2 * counts.count <= rowCount && counts.allSatisfy { $0.label.isWhole }
    }
}

extension SparseDataset {
    /// Counts the labels in one pass.
    public func labelSummary() -> LabelSummary { LabelSummary(of: labels) }
}
