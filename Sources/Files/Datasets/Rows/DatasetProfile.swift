// Describes a data set, and how often its rows collide under Hogwild. One thread at a time uses this code.

package import Platform

/// The size and the labels of a data set, and the features that most updates change.
package struct DatasetProfile: Sendable {
    /// The number of rows that have a feature.
    package struct FeatureCount: Sendable, Equatable {
        /// The feature, counted from 0.
        package let feature: Int
        package let rows: Int
    }

    package let rowCount: Int
    package let featureCount: Int
    package let nonzeroCount: Int
    /// The fewest and the most nonzeros of a row.
    package let leastNonzeros: Int
    package let mostNonzeros: Int
    package let labels: LabelSummary
    /// The features that occur, by descending number of rows. Ties are sorted by feature index.
    package let features: [FeatureCount]
    /// The expected number of features that two random rows have in common: the sum over features of (share of rows
    /// with it)^2.
    ///
    /// It is an upper bound on the probability that two overlapping updates touch a common coordinate.
    package let expectedSharedFeatures: Double

    /// Throws if there is no memory for the counters.
    package init(_ dataset: SparseDataset) throws(InputError) {
        let rows = unsafe dataset.rows
        var least = Int.max
        var most = 0
        for row in 0..<dataset.rowCount {
            let begin = unsafe rows.rowOffsets[row]
            let end = unsafe rows.rowOffsets[row + 1]
            least = min(least, end - begin)
            most = max(most, end - begin)
        }
        // An array with a counter per feature is fastest, unless there are far more features than nonzeros.
        let usesCounters = dataset.featureCount / 16 <= dataset.nonzeroCount
        var features = usesCounters ? try Self.countWithCounters(dataset) : try Self.countBySorting(dataset)
        let shared = features.reduce(0.0) { sum, feature in
            let share = Double(feature.rows) / Double(dataset.rowCount)
            return sum + share * share
        }
        features.sort { a, b in a.rows == b.rows ? a.feature < b.feature : a.rows > b.rows }
        rowCount = dataset.rowCount
        featureCount = dataset.featureCount
        nonzeroCount = dataset.nonzeroCount
        leastNonzeros = least
        mostNonzeros = most
        labels = dataset.labelSummary()
        self.features = features
        expectedSharedFeatures = shared
        withExtendedLifetime(dataset) {}
    }

    /// The features that occur, ascending. Time and memory grow with the number of features.
    private static func countWithCounters(_ dataset: SparseDataset) throws(InputError) -> [FeatureCount] {
        let counters = try PageBuffer<UInt32>(count: dataset.featureCount)
        let counts = unsafe UnsafeMutableBufferPointer(start: counters.pointer, count: dataset.featureCount)
        let rows = unsafe dataset.rows
        for k in 0..<dataset.nonzeroCount { unsafe counts[Int(rows.indices[k])] += 1 }
        var features: [FeatureCount] = []
        for feature in counts.indices where unsafe counts[feature] > 0 {
            features.append(FeatureCount(feature: feature, rows: unsafe Int(counts[feature])))
        }
        withExtendedLifetime(dataset) {}
        return features
    }

    /// Like `countWithCounters`, but time and memory grow with the number of nonzeros instead.
    private static func countBySorting(_ dataset: SparseDataset) throws(InputError) -> [FeatureCount] {
        let copy = try PageBuffer<UInt32>(count: dataset.nonzeroCount)
        var indices = unsafe UnsafeMutableBufferPointer(start: copy.pointer, count: dataset.nonzeroCount)
        _ = unsafe indices.update(
            fromContentsOf: UnsafeBufferPointer(start: dataset.rows.indices, count: indices.count))
        unsafe indices.sort()
        var features: [FeatureCount] = []
        var begin = 0
        while begin < indices.count {
            let index = unsafe indices[begin]
            var end = begin + 1
            while unsafe end < indices.count && indices[end] == index { end += 1 }
            features.append(FeatureCount(feature: Int(index), rows: end - begin))
            begin = end
        }
        withExtendedLifetime(dataset) {}
        return features
    }

    /// The share of the cells of the matrix that are stored.
    package var density: Double {
        featureCount == 0 ? 0 : Double(nonzeroCount) / (Double(rowCount) * Double(featureCount))
    }

    /// The share of all coordinate updates that fall on the `count` most frequent features.
    package func shareOfUpdates(onTop count: Int) -> Double {
        let updates = features.prefix(count).reduce(0) { $0 + $1.rows }
        return nonzeroCount == 0 ? 0 : Double(updates) / Double(nonzeroCount)
    }
}
