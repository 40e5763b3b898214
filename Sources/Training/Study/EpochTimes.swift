// Holds estimates of how long an epoch takes, for planning a staleness study.

/// The real time of one epoch of a run, and of the same run with one worker.
package struct EpochTimes: Sendable {
    package let own: Double
    let alone: Double

    /// The time of an epoch in the run and in its `pairs`. Each pair repeats the run, times one worker for a fifth of
    /// the epochs, and trains its twins side by side.
    package func withPairs(_ pairs: Int) -> Double { Double(max(1, pairs)) * own + 1.2 * Double(pairs) * alone }
}

extension EpochTimes {
    /// Times that hardly any machine exceeds: 2 microseconds for each row, and a nanosecond for each operation.
    package init(slowestFor problem: any MinibatchProblem, batchSize: Int) {
        let operations = problem.operationsPerRow + Double(problem.parameterCount) / Double(batchSize)
        own = Double(problem.rowCount) * (2e-6 + 1e-9 * operations)
        alone = own
    }
}
