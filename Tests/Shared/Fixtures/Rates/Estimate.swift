// Estimates slopes on log-log axes with standard errors. Any thread may use it.

internal import Glibc

/// A mean over seeds and its standard error.
package struct Estimate: Sendable {
    package let mean: Double
    package let standardError: Double

    /// - Precondition: at least two values.
    package init(_ values: [Double]) {
        precondition(values.count >= 2, "an estimate from \(values.count) values")
        let count = Double(values.count)
        let mean = values.reduce(0, +) / count
        let squares = values.reduce(0) { $0 + ($1 - mean) * ($1 - mean) }
        self.mean = mean
        standardError = (squares / (count - 1) / count).squareRoot()
    }
}

/// The slope of log y against log x by least squares.
///
/// - Parameters:
///   - x: positive values, at least two of them different.
///   - runs: for each seed, the positive y of every x. Each seed gives one slope, and the estimate is over the seeds.
package func logLogSlope(_ x: [Double], runs: [[Double]]) -> Estimate {
    let logs = x.map(log)
    let center = logs.reduce(0, +) / Double(logs.count)
    let spread = logs.reduce(0) { $0 + ($1 - center) * ($1 - center) }
    return Estimate(
        runs.map { run in zip(logs, run).reduce(0) { $0 + ($1.0 - center) * log($1.1) } / spread })
}
