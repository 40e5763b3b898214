// Summarises the times that a benchmark has measured.

/// The mean and quantiles of the times of one operation, in seconds.
package struct Samples: Encodable, Sendable {
    package let meanSeconds: Double
    package let minimumSeconds: Double
    package let p50Seconds: Double
    package let p99Seconds: Double
    package let p999Seconds: Double
    package let maximumSeconds: Double
    private let count: Int

    private enum CodingKeys: CodingKey {
        case meanSeconds, minimumSeconds, p50Seconds, p99Seconds, p999Seconds, maximumSeconds
    }

    /// The percentiles to print; nil if there are so few samples that they would only repeat the maximum.
    package var supportedP99Seconds: Double? { count >= 100 ? p99Seconds : nil }
    package var supportedP999Seconds: Double? { count >= 1_000 ? p999Seconds : nil }

    package init(_ seconds: [Double]) {
        let sorted = seconds.sorted()
        func quantile(_ share: Double) -> Double {
            sorted.isEmpty ? .nan : sorted[max(0, Int((share * Double(sorted.count)).rounded(.up)) - 1)]
        }
        count = seconds.count
        meanSeconds = seconds.reduce(0, +) / Double(seconds.count)
        minimumSeconds = quantile(0)
        p50Seconds = quantile(0.5)
        p99Seconds = quantile(0.99)
        p999Seconds = quantile(0.999)
        maximumSeconds = quantile(1)
    }
}
