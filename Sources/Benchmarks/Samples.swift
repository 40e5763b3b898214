// Summarises the times that a benchmark has measured. Any thread may use this code.

/// The mean and quantiles of the times of one operation, in seconds.
package struct Samples: Encodable, Sendable {
    package let meanSeconds: Double
    package let minimumSeconds: Double
    package let p50Seconds: Double
    package let p99Seconds: Double
    package let p999Seconds: Double
    package let maximumSeconds: Double

    package init(_ seconds: [Double]) {
        let sorted = seconds.sorted()
        func quantile(_ share: Double) -> Double {
            sorted.isEmpty ? .nan : sorted[max(0, Int((share * Double(sorted.count)).rounded(.up)) - 1)]
        }
        meanSeconds = seconds.reduce(0, +) / Double(seconds.count)
        minimumSeconds = quantile(0)
        p50Seconds = quantile(0.5)
        p99Seconds = quantile(0.99)
        p999Seconds = quantile(0.999)
        maximumSeconds = quantile(1)
    }
}
