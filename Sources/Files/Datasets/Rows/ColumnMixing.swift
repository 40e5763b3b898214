// Counts how `--partition column:NAME` mixes the values of its column. One thread does this before a run.

package import Platform

/// Measures how well partitions of about equal size separate the values of a column. Ideally, each value has exactly
/// one worker.
package struct ColumnMixing: Equatable {
    /// The number of distinct values.
    package private(set) var values = 0
    /// The number of workers that have several values.
    package private(set) var mixedWorkers = 0
    /// The number of values that are split among several workers.
    package private(set) var splitValues = 0

    /// `column` has the value of each row. Throws if there are fewer rows than workers.
    package init(_ column: [Float], workers: Int) throws(InputError) {
        let partitions = try RowPartitions(
            .sorted, rowCount: column.count, values: column, workers: workers, seed: 0, name: "the column")
        var workerCounts: [Float: Int] = [:]
        for worker in 0..<workers {
            let workerValues = Set(partitions.rows(of: worker).lazy.map { column[Int($0)] })
            if workerValues.count > 1 { mixedWorkers += 1 }
            for value in workerValues { workerCounts[value, default: 0] += 1 }
        }
        values = workerCounts.count
        splitValues = workerCounts.values.count { $0 > 1 }
    }
}
