// Defines rounding modes and their errors.

/// How a codec chooses between the two representable values on either side of a float.
package enum Rounding: String, Sendable, CaseIterable {
    /// The upper value, with the probability that makes the mean exact; otherwise the lower one.
    case stochastic
    /// The nearer value.
    case nearest

    /// The mean squared error, in squared steps, of a float that is `above` steps (0 ... 1) above the lower value.
    func squaredError(above: Double) -> Double {
        switch self {
        case .stochastic: above * (1 - above)
        case .nearest: min(above, 1 - above) * min(above, 1 - above)
        }
    }
}
