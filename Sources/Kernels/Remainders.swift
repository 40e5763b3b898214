// Computes floats modulo a period, for messages that carry only this remainder. Any thread may call these functions.

/// target[i] = source[i] / period minus the nearest integer. This is the phase, from -1/2 to 1/2.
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

/// target[i] += factor * r, where x[i] + r is the number nearest to x[i] whose phase is phases[i].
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
