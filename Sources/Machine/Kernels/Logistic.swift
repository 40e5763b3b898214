// Computes the logistic function and its losses in double precision, for evaluation.

public import Glibc

/// log(1 + exp(x)) without overflow, in double precision.
@inlinable package func softplus(_ x: Double) -> Double { max(x, 0) + log1p(exp(-abs(x))) }

/// The sum over rows of log(1 + exp(-y z)) for scores z. y is 1 for a label above 0, and otherwise -1. Not finite if a
/// score is NaN.
///
/// Multiplies the factors 1 + exp(-|z|) first, so that hundreds of rows share one logarithm. Where exp(-|z|) is so
/// small that adding it to 1 would lose precision, a series is used, with a relative error below 3e-13.
package func sumOfLogisticLosses(
    _ scores: UnsafePointer<Float>, labels: UnsafePointer<Float>, count: Int
) -> Double {
    var sum = 0.0
    var product = 1.0
    for i in 0..<count {
        let x = unsafe Double(scores[i]) * (labels[i] > 0 ? -1 : 1)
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

/// The derivative of log(1 + exp(-y z)) by the score z. y is 1 for a label above 0, and otherwise -1.
@inlinable @inline(__always) package func logisticDerivative(_ score: Float, label: Float) -> Float {
    let y: Float = label > 0 ? 1 : -1
    return -y * sigmoid(-y * score)
}

/// Replaces the score of each row by its `logisticDerivative`, and returns the sum of the losses.
package func logisticGradient(_ scores: UnsafeMutablePointer<Float>, labels: UnsafePointer<Float>, count: Int) -> Double
{
    let loss = unsafe sumOfLogisticLosses(scores, labels: labels, count: count)
    for i in 0..<count { unsafe scores[i] = logisticDerivative(scores[i], label: labels[i]) }
    return loss
}

/// The sum of the logistic losses, and the number of rows whose class the score predicts. A score of 0 predicts the
/// first class, and a NaN counts as wrong.
package func logisticLoss(_ scores: UnsafePointer<Float>, labels: UnsafePointer<Float>, count: Int)
    -> (loss: Double, right: Int)
{
    let right = (0..<count).count { unsafe labels[$0] > 0 ? scores[$0] > 0 : scores[$0] <= 0 }
    return (unsafe sumOfLogisticLosses(scores, labels: labels, count: count), right)
}

/// 1 / (1 + exp(-x)) in double precision.
@inlinable package func sigmoid(_ x: Double) -> Double { 1 / (1 + exp(-x)) }
