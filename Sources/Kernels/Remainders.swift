// Computes floats modulo a period, for messages that carry only this remainder. Any thread may call these functions.

/// Computes the phase of each element, from -1/2 to 1/2: target[i] = source[i] / period, minus the nearest integer.
@_documentation(visibility: internal)
public func takePhases(
    into target: UnsafeMutablePointer<Float>, of source: UnsafePointer<Float>, period: Float, count: Int
) {
    let inverse = 1 / period
    for i in 0..<count {
        let turns = unsafe source[i] * inverse
        unsafe target[i] = turns - turns.rounded(.toNearestOrEven)
    }
}

/// Finds the smallest shift r that gives x[i] + r the phase phases[i], and adds factor * r to target[i].
@_documentation(visibility: internal)
public func addRemainders(
    into target: UnsafeMutablePointer<Float>, of phases: UnsafePointer<Float>, from x: UnsafePointer<Float>,
    period: Float, scaledBy factor: Float, count: Int
) {
    let inverse = 1 / period
    for i in 0..<count {
        let turns = unsafe phases[i] - x[i] * inverse
        unsafe target[i] = target[i].addingProduct(factor, period * (turns - turns.rounded(.toNearestOrEven)))
    }
}
