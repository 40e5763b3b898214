// Estimates a ratio from samples of its numerator and denominator.

/// The ratio of two sums over samples. Its standard error follows from how much the samples differ.
package struct RatioEstimate: Sendable {
    private var count = 0.0
    /// Sums over the samples of x, y, x^2, x y and y^2, where x is a numerator and y its denominator.
    private var x = 0.0
    private var y = 0.0
    private var xx = 0.0
    private var xy = 0.0
    private var yy = 0.0

    package init() {}

    package mutating func add(_ numerator: Double, over denominator: Double) {
        count += 1
        x += numerator
        y += denominator
        xx += numerator * numerator
        xy += numerator * denominator
        yy += denominator * denominator
    }

    /// Nil until the denominators add up to more than 0.
    package var value: Double? { y > 0 ? x / y : nil }

    /// sqrt(sum (x_k - r y_k)^2 n / (n - 1)) / sum y_k, where r is the ratio. With fewer than two samples, the ratio is
    /// hardly known. Its standard error is then 0.5, which suits a share between 0 and 1.
    package var standardError: Double {
        guard let ratio = value, count > 1 else { return 0.5 }
        let squares = max(0, xx - 2 * ratio * xy + ratio * ratio * yy)
        return (squares * count / (count - 1)).squareRoot() / y
    }
}
