// Computes the activation functions of a multi-layer perceptron and their derivatives, for many values at a time. Each
// worker thread runs these functions on its own memory.

/// target[i] = tanh(z[i]) for `count` elements; see ``hyperbolicTangent(_:)``. `target` may be `z`.
package func tanh(into target: UnsafeMutablePointer<Float>, _ z: UnsafePointer<Float>, count: Int) {
    unsafe mapLanes(into: target, z, z, count: count) { x, _ in hyperbolicTangent(x) }
}

/// delta[i] *= tanh'(z[i]) for `count` elements, given `values[i]` = tanh(z[i]).
package func tanhBackward(_ delta: UnsafeMutablePointer<Float>, values: UnsafePointer<Float>, count: Int) {
    unsafe mapLanes(into: delta, delta, values, count: count) { d, a in d * (1 - a * a) }
}

/// target[i] = GELU(z[i]) for `count` elements, in its tanh form: x (1 + tanh(sqrt(2/pi) (x + 0.044715 x^3))) / 2.
/// `target` may be `z`.
///
/// (1 + tanh(u)) / 2 is the sigmoid of 2u, which needs only one exp.
package func gelu(into target: UnsafeMutablePointer<Float>, _ z: UnsafePointer<Float>, count: Int) {
    unsafe mapLanes(into: target, z, z, count: count) { x, _ in x / (1 + exponential(-geluArgument(x))) }
}

/// delta[i] *= GELU'(z[i]) for `count` elements, tanh form.
package func geluBackward(_ delta: UnsafeMutablePointer<Float>, _ z: UnsafePointer<Float>, count: Int) {
    unsafe mapLanes(into: delta, delta, z, count: count) { d, x in
        // GELU(x) = x s with s = sigmoid(u) and u = `geluArgument(x)`. So GELU'(x) = s + x u' s (1 - s).
        let s = 1 / (1 + exponential(-geluArgument(x)))
        // Far from 0, s (1 - s) is exactly 0. Clamping x keeps x u' finite, because infinity times 0 is NaN.
        let clamped = x.clamped(lowerBound: SIMD8(repeating: -16), upperBound: SIMD8(repeating: 16))
        // u' = 2 sqrt(2/pi) (1 + 3 * 0.044715 x^2), multiplied out.
        let slope = SIMD8<Float>(repeating: 1.595_769_1).addingProduct(clamped * clamped, 0.214_064_43)
        return d * s.addingProduct(clamped * slope, s * (1 - s))
    }
}

/// 2 sqrt(2/pi) (x + 0.044715 x^3), multiplied out.
@inline(__always) private func geluArgument(_ x: SIMD8<Float>) -> SIMD8<Float> {
    x * SIMD8<Float>(repeating: 1.595_769_1).addingProduct(x * x, 0.071_354_81)
}
