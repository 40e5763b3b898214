// Turns estimated errors into confidence limits that are valid even for few measurements. Any thread may use these
// plain values.

import Glibc

/// The error of the logarithm of a time ratio, split into independent parts whose squares add up.
struct RatioError: Sendable {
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
        let widths = parts.map { $0.standardError * Self.quantile(above: probability, freedom: $0.freedom) }
        let width = widths.reduce(0) { $0 + $1 * $1 }.squareRoot()
        return (exp(min(width, 100)), zip(parts, widths).max { $0.1 < $1.1 }?.0.source)
    }

    /// The value that Student's t exceeds with this `probability`, which is below 1/2.
    static func quantile(above probability: Double, freedom: Double) -> Double {
        // Bisect on the angle atan(t), because t itself has no upper bound.
        var (low, high) = (0.0, Double.pi / 2)
        for _ in 0..<40 {
            let middle = (low + high) / 2
            if tail(tan(middle), freedom: freedom) > probability { low = middle } else { high = middle }
        }
        return tan(high)
    }

    /// P(T > t), by Abramowitz and Stegun 26.7.3 and 26.7.4. Rounding the degrees of freedom down errs on the safe side.
    private static func tail(_ t: Double, freedom: Double) -> Double {
        guard freedom < 200 else { return erfc(t / 2.0.squareRoot()) / 2 }
        let n = max(1, Int(freedom + 1e-9))
        let angle = atan(t / Double(n).squareRoot())
        let cosine = cos(angle)
        var (sum, term) = (0.0, n.isMultiple(of: 2) ? 1 : cosine)
        for k in stride(from: n % 2, to: n - 1, by: 2) {
            sum += term
            term *= cosine * cosine * Double(k + 1) / Double(k + 2)
        }
        let within = n.isMultiple(of: 2) ? sin(angle) * sum : 2 / Double.pi * (angle + sin(angle) * sum)
        return (1 - within) / 2
    }
}
