// Computes means of repeated measurements, with their errors.

internal import Glibc

/// The mean of independent measurements.
package struct SampleMean: Sendable {
    package let count: Int
    package let value: Double
    /// Nil for a single measurement.
    package let standardError: Double?

    /// Nil if there are no values, or if one is not finite.
    package init?(_ values: [Double]) {
        guard !values.isEmpty, values.allSatisfy(\.isFinite) else { return nil }
        // Equal values must get an error of exactly 0, which rounding in their sum could prevent.
        let mean = values[0] + Double.mean(of: values.map { $0 - values[0] })
        let squares = values.reduce(0) { $0 + ($1 - mean) * ($1 - mean) }
        guard squares.isFinite else { return nil }
        count = values.count
        value = mean
        standardError = count > 1 ? (squares / Double(count - 1) / Double(count)).squareRoot() : nil
    }

    /// The 95% confidence interval, by Student's t. Nil for a single measurement.
    package var interval: ClosedRange<Double>? {
        guard let standardError else { return nil }
        let margin = standardError * StudentT.quantile(above: 0.025, freedom: Double(count - 1))
        return value - margin...value + margin
    }
}

/// The geometric mean of independent ratios.
package struct MeanRatio: Sendable {
    package let logarithm: SampleMean

    /// Nil if there are no ratios, or if one is not positive and finite.
    package init?(_ ratios: [Double]) {
        guard let mean = SampleMean(ratios.map { log($0) }) else { return nil }
        logarithm = mean
    }

    package var value: Double { exp(logarithm.value) }
    package var standardError: Double? { logarithm.standardError.map { $0 * value } }
    /// The 95% confidence interval. Nil for a single ratio.
    package var interval: ClosedRange<Double>? { logarithm.interval.map { exp($0.lowerBound)...exp($0.upperBound) } }
}
