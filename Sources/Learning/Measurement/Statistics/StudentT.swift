// Computes quantiles of Student's t distribution.

internal import Glibc

/// Student's t distribution. `freedom` is the number of degrees of freedom.
package enum StudentT {
    /// The value that Student's t exceeds with this `probability`, which is below 1/2.
    package static func quantile(above probability: Double, freedom: Double) -> Double {
        // Bisect on the angle atan(t), because t itself has no upper bound.
        var (low, high) = (0.0, Double.pi / 2)
        for _ in 0..<40 {
            let middle = (low + high) / 2
            if tail(tan(middle), freedom: freedom) > probability { low = middle } else { high = middle }
        }
        return tan(high)
    }

    /// P(T > t), by Abramowitz and Stegun 26.7.3 and 26.7.4. Rounding the degrees of freedom down is conservative.
    private static func tail(_ t: Double, freedom: Double) -> Double {
        // With many degrees of freedom, the normal distribution is a close approximation.
        guard freedom < 200 else { return erfc(t / 2.0.squareRoot()) / 2 }
        let roundingTolerance = 1e-9
        let n = max(1, Int(freedom + roundingTolerance))
        let angle = atan(t / Double(n).squareRoot())
        let cosine = cos(angle)
        var sum = 0.0
        var term = n.isMultiple(of: 2) ? 1 : cosine
        for k in stride(from: n % 2, to: n - 1, by: 2) {
            sum += term
            term *= cosine * cosine * Double(k + 1) / Double(k + 2)
        }
        // P(|T| <= t).
        let within = n.isMultiple(of: 2) ? sin(angle) * sum : 2 / Double.pi * (angle + sin(angle) * sum)
        return (1 - within) / 2
    }
}
