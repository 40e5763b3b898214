// Turns estimated errors into confidence limits that are valid even for few measurements.

import Glibc
import Measurement

/// The error of the logarithm of a time ratio, split into independent parts whose squares add up.
struct RatioError: Sendable {
    /// The causes of noise, which `BenchNoise` describes.
    enum Source: Sendable { case rounds, scatter, outlier, drift, floor }

    struct Part: Sendable {
        let source: Source
        let standardError: Double
        /// The degrees of freedom of the estimate; infinite if the error is assumed, not estimated.
        var freedom = Double.infinity
    }

    var parts: [Part] = []

    var standardError: Double { parts.reduce(0) { $0 + $1.standardError * $1.standardError }.squareRoot() }

    /// Returns the time ratio that noise exceeds with at most this `probability`, and the largest source of that noise.
    ///
    /// An error estimated from five rounds can be far too small by chance. So each part is multiplied by its own
    /// quantile of Student's t before the parts are combined (Banerjee 1961).
    func limit(probability: Double) -> (ratio: Double, source: Source?) {
        let parts = parts.filter { $0.standardError > 0 }
        let widths = parts.map { $0.standardError * StudentT.quantile(above: probability, freedom: $0.freedom) }
        let width = widths.reduce(0) { $0 + $1 * $1 }.squareRoot()
        let widestPart = zip(parts, widths).max { $0.1 < $1.1 }?.0
        // The cap keeps the ratio finite.
        return (exp(min(width, 100)), widestPart?.source)
    }
}
