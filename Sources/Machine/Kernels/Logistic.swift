// Computes the logistic function and its losses in double precision, for evaluation.

public import Glibc

/// log(1 + exp(x)) without overflow, in double precision.
@inlinable package func softplus(_ x: Double) -> Double { max(x, 0) + log1p(exp(-abs(x))) }

/// The sum over rows of log(1 + exp(-y z)) for scores z and labels y = -1 or +1. Not finite if a score is NaN.
///
/// Multiplies the factors 1 + exp(-|z|) first, so that hundreds of rows share one logarithm. Where exp(-|z|) is so
/// small that adding it to 1 would lose precision, a series is used, with a relative error below 3e-13.
package func sumOfLogisticLosses(
    _ scores: UnsafePointer<Float>, labels: UnsafePointer<Float>, count: Int
) -> Double {
    var sum = 0.0
    var product = 1.0
    for i in 0..<count {
        let x = unsafe -Double(labels[i]) * Double(scores[i])
        // As in `softplus`, the loss is max(x, 0) + log(1 + e).
        let e = exp(-abs(x))
        sum += max(x, 0)
        if e < 1e-4 {
            // log(1 + e) is about e - e^2 / 2 + e^3 / 3.
            sum += e * (1 - e * (0.5 - e / 3))
        } else {
            product *= 1 + e
            // Takes the logarithm before the product can overflow.
            if product > 1e300 {
                sum += log(product)
                product = 1
            }
        }
    }
    return sum + log(product)
}

/// 1 / (1 + exp(-x)) in double precision.
@inlinable package func sigmoid(_ x: Double) -> Double { 1 / (1 + exp(-x)) }
