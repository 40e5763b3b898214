// Computes floats modulo a period, for messages that carry only this remainder.

/// Computes the phase of each element, from -1/2 to 1/2: target[i] = source[i] / period, minus the nearest integer.
package func takePhases(
    into target: UnsafeMutablePointer<Float>, of source: UnsafePointer<Float>, period: Float, count: Int
) {
    let inverse = 1 / period
    for i in 0..<count {
        let turns = unsafe source[i] * inverse
        unsafe target[i] = turns - turns.rounded(.toNearestOrEven)
    }
}

/// target[i] += factor * r, where r is the smallest shift for which x[i] + r has the phase phases[i]. See `takePhases`
/// for the definition of a phase.
package func addRemainders(
    into target: UnsafeMutablePointer<Float>, of phases: UnsafePointer<Float>, from x: UnsafePointer<Float>,
    period: Float, scaledBy factor: Float, count: Int
) {
    let inverse = 1 / period
    for i in 0..<count {
        let turns = unsafe phases[i] - x[i] * inverse
        unsafe target[i] = target[i].addingProduct(factor, period * (turns - turns.rounded(.toNearestOrEven)))
    }
}
