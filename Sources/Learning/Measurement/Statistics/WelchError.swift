// Estimates the error of a difference between samples whose variances may differ.

/// The error of a difference of independent estimates, as in Welch's test.
package struct WelchError: Sendable {
    package let standardError: Double
    /// The degrees of freedom for `StudentT`; infinite if there is no error.
    package let freedom: Double

    /// Takes the squared standard error of each estimate, and the size of its sample, which is at least 2.
    package init(_ estimates: [(variance: Double, count: Int)]) {
        let sum = estimates.reduce(0) { $0 + $1.variance }
        // The Welch-Satterthwaite equation.
        let inverseFreedom = estimates.reduce(0.0) { total, estimate in
            let share = estimate.variance / sum
            return total + share * share / Double(estimate.count - 1)
        }
        standardError = sum.squareRoot()
        freedom = sum > 0 ? 1 / inverseFreedom : .infinity
    }
}
