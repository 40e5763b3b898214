// Computes softmax and squared losses for a block of rows, together with their derivatives. Each worker thread runs
// these functions on its own memory.

internal import Glibc

/// Replaces scores z (`rows` x `classes`, contiguous) by scale * (softmax(z) - one-hot label), and returns the sum of
/// the losses log(sum_k exp(z_k)) - z_label.
///
/// The largest score of a row is subtracted first, so that nothing overflows. Probabilities have a relative error of
/// 3e-7, down to 1e-38. Labels are integers in 0..<classes.
package func softmaxGradient(
    _ scores: UnsafeMutablePointer<Float>, labels: UnsafePointer<Float>, rows: Int, classes: Int, scale: Float
) -> Double {
    let loss = unsafe subtractMaxima(scores, labels: labels, rows: rows, classes: classes)
    unsafe exponentiate(scores, count: rows * classes)
    var logarithms = SumOfLogarithms()
    for row in 0..<rows {
        let z = unsafe scores + row * classes
        let sum = unsafe sumOfLanes(z, classes)
        logarithms.add(sum)
        let normaliser = scale / sum
        for k in 0..<classes { unsafe z[k] *= normaliser }
        unsafe z[Int(labels[row])] -= scale
    }
    return loss + logarithms.total
}

/// Replaces the scores z of one row by softmax(z) - one-hot label. Returns false if a score is not finite; the results
/// are then not finite either.
package func softmaxDerivatives(_ scores: UnsafeMutablePointer<Float>, label: Int, classes: Int) -> Bool {
    precondition(label >= 0 && label < classes, "label \(label) of \(classes) classes")
    let largest = unsafe maximum(scores, classes)
    for k in 0..<classes { unsafe scores[k] -= largest }
    unsafe exponentiate(scores, count: classes)
    let normaliser = unsafe 1 / sumOfLanes(scores, classes)
    for k in 0..<classes { unsafe scores[k] *= normaliser }
    unsafe scores[label] -= 1
    return normaliser.isFinite
}

/// The sum of the losses as in ``softmaxGradient(_:labels:rows:classes:scale:)``, and the number of rows whose label
/// has the largest score. Ties go to the first class, and a row with a NaN counts as wrong. Overwrites the scores.
package func softmaxLoss(
    _ scores: UnsafeMutablePointer<Float>, labels: UnsafePointer<Float>, rows: Int, classes: Int
) -> (loss: Double, right: Int) {
    // Two classes get their own inlined copy, in which the compiler unrolls the loops over the classes.
    unsafe classes == 2
        ? lossAndCorrectCount(scores, labels, rows: rows, classes: 2)
        : lossAndCorrectCount(scores, labels, rows: rows, classes: classes)
}

@inline(__always) private func lossAndCorrectCount(
    _ scores: UnsafeMutablePointer<Float>, _ labels: UnsafePointer<Float>, rows: Int, classes: Int
) -> (loss: Double, right: Int) {
    var right = 0
    for row in 0..<rows {
        let z = unsafe scores + row * classes
        let label = unsafe Int(labels[row])
        let labelScore = unsafe z[label]
        // The row is right if the label beats every class. It wins a tie with itself and with later classes, and never
        // beats a NaN. Counting avoids a branch that the processor could not predict.
        var beaten = 0
        for k in 0..<classes {
            let isBelow = unsafe z[k] < labelScore ? 1 : 0
            let isEqual = unsafe z[k] == labelScore ? 1 : 0
            let winsTie = k >= label ? 1 : 0
            beaten &+= isBelow | (isEqual & winsTie)
        }
        right &+= beaten == classes ? 1 : 0
    }
    let loss = unsafe subtractMaxima(scores, labels: labels, rows: rows, classes: classes)
    unsafe exponentiate(scores, count: rows * classes)
    var logarithms = SumOfLogarithms()
    for row in 0..<rows { unsafe logarithms.add(sumOfLanes(scores + row * classes, classes)) }
    return (loss + logarithms.total, right)
}

/// Sums the logarithms of numbers that are at least 1. It multiplies them first, so that hundreds share one logarithm.
private struct SumOfLogarithms {
    var sum = 0.0
    var product = 1.0

    var total: Double { sum + log(product) }

    @inline(__always) mutating func add(_ number: Float) {
        product *= Double(number)
        // A Float is below 1e39, so the next product cannot overflow a Double, which ends at 1e308.
        if product > 1e250 { self = SumOfLogarithms(sum: total, product: 1) }
    }
}

/// z -= max(z) for each row. Returns the sum of max(z) - z_label.
@inline(__always) private func subtractMaxima(
    _ scores: UnsafeMutablePointer<Float>, labels: UnsafePointer<Float>, rows: Int, classes: Int
) -> Double {
    var sum = 0.0
    for row in 0..<rows {
        let z = unsafe scores + row * classes
        let largest = unsafe maximum(z, classes)
        for k in 0..<classes { unsafe z[k] -= largest }
        let label = unsafe Int(labels[row])
        precondition(label >= 0 && label < classes, "label \(label) of \(classes) classes")
        unsafe sum -= Double(z[label])
    }
    return sum
}

/// The largest of `count` > 0 values. If one is a NaN, the result may be any of them, but the differences from the
/// result still contain a NaN.
@inline(__always) private func maximum(_ values: UnsafePointer<Float>, _ count: Int) -> Float {
    var largest = unsafe values[0]
    if count < 8 {
        for k in 1..<count { unsafe largest = values[k] > largest ? values[k] : largest }
        return largest
    }
    // The last vector overlaps the one before it, which does not affect a maximum.
    let bytes = unsafe UnsafeRawPointer(values)
    var lanes = unsafe bytes.loadUnaligned(fromByteOffset: 4 &* (count &- 8), as: SIMD8<Float>.self)
    var at = 0
    while at &+ 8 < count {
        let next = unsafe bytes.loadUnaligned(fromByteOffset: 4 &* at, as: SIMD8<Float>.self)
        lanes.replace(with: next, where: next .> lanes)
        at &+= 8
    }
    for k in 0..<8 { largest = lanes[k] > largest ? lanes[k] : largest }
    return largest
}

/// The sum of `count` values in eight partial sums. The order of additions depends only on `count`.
@inline(__always) private func sumOfLanes(_ values: UnsafePointer<Float>, _ count: Int) -> Float {
    let bytes = unsafe UnsafeRawPointer(values)
    var lanes = SIMD8<Float>.zero
    var at = 0
    while at &+ 8 <= count {
        unsafe lanes += bytes.loadUnaligned(fromByteOffset: 4 &* at, as: SIMD8<Float>.self)
        at &+= 8
    }
    var sum = lanes.sum()
    while at < count {
        unsafe sum += values[at]
        at &+= 1
    }
    return sum
}

/// Replaces predictions z by scale * (z - y) for `count` elements, and returns the sum of (z - y)^2 / 2.
package func squaredGradient(
    _ predictions: UnsafeMutablePointer<Float>, targets: UnsafePointer<Float>, count: Int, scale: Float
) -> Double {
    var sum = 0.0
    for i in 0..<count {
        let residual = unsafe predictions[i] - targets[i]
        sum += Double(residual) * Double(residual)
        unsafe predictions[i] = scale * residual
    }
    return sum / 2
}
